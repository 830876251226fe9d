// Finds the names that a release has taught: those in its manual and in the modules that it generates.
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Build } from '../../fixtures/releases.js';

export interface DocumentedNames {
  /** Every identifier in code, except those that its page imports from other packages. */
  readonly identifiers: ReadonlySet<string>;
  /** The identifiers that follow a dot or are called, which is how a member of a class is shown. */
  readonly accessed: ReadonlySet<string>;
}

const KIND = { kind: 'site', about: 'A site', key: ['name'], fields: { zone: { type: 'text' } } };

export function findDocumentedNames(release: Build): DocumentedNames {
  const texts = [...readManual(release).map(codeOf), ...generateModules(release)];
  return {
    identifiers: new Set(texts.flatMap(ownIdentifiersOf)),
    accessed: new Set(texts.flatMap((code) => code.match(/(?<=[\w)\]?]\.)\w+|\w+(?=\()/g) ?? [])),
  };
}

function readManual({ root }: Build): string[] {
  const pages = readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.md'))
    .map((path) => join('docs', path));
  return ['README.md', 'libs/client/README.md', ...pages].map((path) =>
    readFileSync(join(root, path), 'utf8'),
  );
}

/** Returns the fenced blocks and the inline code of a page. */
const codeOf = (page: string): string => (page.match(/```[^]*?```|`[^`\n]+`/g) ?? []).join('\n');

/** Returns the output of `metactl kind types` with each option that adds an import or an interface. */
const generateModules = ({ metactl }: Build): string[] =>
  [['--check-names'], ['--cqrs']].map((flags) =>
    execFileSync(process.execPath, [metactl, 'kind', 'types', '-f', '-', ...flags], {
      input: JSON.stringify(KIND),
      encoding: 'utf8',
    }),
  );

function ownIdentifiersOf(code: string): string[] {
  const identifiersOf = (text: string): string[] => text.match(/\w+/g) ?? [];
  const foreignImports = code.match(/import (type )?\{[^}]*\}(?= from '(?!@metad\/))/g) ?? [];
  const foreign = new Set(foreignImports.flatMap(identifiersOf));
  return identifiersOf(code).filter((name) => !foreign.has(name));
}
