import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeAll, describe, expect, it } from '@jest/globals';
import { parseAllDocuments } from 'yaml';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { generateTypeScript } from '@metad/metactl/kinds/typescript.js';
import { nodeNext } from './nest-projects.js';
import { applyGuideDiffs } from '../../../fixtures/cli/guide-diffs.js';
import type { TestCluster } from '../../../fixtures/cluster/test-cluster.js';
import { repository, runIn } from '../../../fixtures/packages.js';
import { README_KINDS } from '../../../fixtures/readme-kinds.js';
import type { PackedClient } from './packed-client.js';

// Compiles the TypeScript snippets of the client's pages against the packed client, with the
// compiler options of `nest new`, and runs those that need no database. The files of the Nest reference
// have their own suite, package-application.long.spec.ts.

const read = (page: string) => readFileSync(join(repository, page), 'utf8');

/** A snippet that begins with `// name.ts` is that file. The others, in order, form `main.ts`. */
export function filesOf(page: string): Record<string, string> {
  const files: Record<string, string> = {};
  for (const [, code = ''] of read(page).matchAll(/^```ts\n(.*?)^```$/gms)) {
    const [, name = 'main.ts'] = /^\/\/ (\S+\.ts)\n/.exec(code) ?? [];
    files[name] = (files[name] ?? '') + code;
  }
  return files;
}

/** The declaration of the kind of the custom kinds guide. */
export function gpuPoolYaml(): string {
  const guide = read('docs/guides/kinds.md');
  return /gpu-pool\.yaml <<'END'\n(.*?)^END$/ms.exec(guide)?.[1] ?? '';
}

export const parseKinds = (yaml: string) =>
  parseAllDocuments(yaml).reduce(
    (kinds, one) => [...kinds, parseKindDeclaration(one.toJS(), kinds)],
    [],
  );

/** The output of `metactl kind types` for a file of declarations. */
export const generatedKinds = (yaml = gpuPoolYaml()) => generateTypeScript(parseKinds(yaml));

/** Writes the files into a project and compiles them to `dist`. Throws on a compiler error. */
export function build(
  folder: string,
  type: 'module' | 'commonjs',
  files: Record<string, string>,
): void {
  const compilerOptions = { ...nodeNext, strict: true, skipLibCheck: true };
  const sources = { 'metad-kinds.ts': generatedKinds(), ...files };
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ type }));
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
  for (const [name, code] of Object.entries(sources)) {
    const path = join(folder, 'src', name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, code);
  }
  runIn(folder, process.execPath, [join(repository, 'node_modules/typescript/bin/tsc')]);
}

const readmeKinds = readFileSync(README_KINDS, 'utf8');

/** Returns the YAML of the kinds that a page declares for its snippets, or else the README's. */
function declarationsOf(page: string): string {
  if (page !== 'docs/guides/changing-kinds.md')
    return /^```yaml\n(# kinds\/.*?)^```$/ms.exec(read(page))?.[1] ?? readmeKinds;
  const files = ['catalog', 'customers'].map((name) =>
    read(`examples/managed-databases/kinds/${name}.yaml`),
  );
  return applyGuideDiffs(files.join('---\n'), read(page), 'Expand');
}

/** Pages declare different kinds of one name, which cannot all extend the client's types. */
const kindsOf = (page: string) =>
  generatedKinds(declarationsOf(page)).replace(/^declare module .*/ms, '');

const PAGES = [
  'docs/guides/node-client.md',
  'libs/client/README.md',
  'docs/guides/locks-and-elections.md',
  'docs/guides/built-in-kinds.md',
  'docs/guides/reconcilers.md',
  'docs/guides/capacity.md',
  'docs/guides/transactions.md',
  'docs/guides/changing-kinds.md',
  'docs/guides/caches.md',
];

export function guideSnippetsChapter(packed: () => PackedClient, cluster: () => TestCluster): void {
  describe('the TypeScript snippets', () => {
    let folder: string;

    // The pages are folders of one project, so that the compiler loads the libraries once.
    beforeAll(async () => {
      folder = packed().newFolder('@types/node', '@nestjs/testing', 'cel-1', '@bufbuild/protobuf');
      const files = filesOf('docs/guides/testing.md');
      // This test needs Nest and a database, and read-model/guide.long.spec.ts runs it.
      delete files['moves.spec.ts'];
      files['metad-kinds.ts'] = kindsOf('docs/guides/testing.md');
      for (const [at, page] of PAGES.entries()) {
        for (const [name, code] of Object.entries(filesOf(page))) files[`${at}/${name}`] = code;
        files[`${at}/metad-kinds.ts`] = kindsOf(page);
      }
      build(folder, 'module', files);
      for (const kind of parseAllDocuments(readmeKinds)) {
        const reply = await cluster().admin('_any', 'kind.apply', { written: kind.toJS() });
        expect(reply).not.toHaveProperty('error');
      }
    });

    // Every `console.log` of a page is followed by a comment with its output.
    it.each(PAGES)('of %s compile, and print what the page shows', (page) => {
      const main = filesOf(page)['main.ts'] ?? '';
      const shown = [...main.matchAll(/console\.log\(.*\); \/\/ (.*)$/gm)];
      const program = `dist/${PAGES.indexOf(page)}/main.js`;
      const env = { NATS_URL: cluster().broker.url };
      const printed = runIn(folder, process.execPath, [program], env);
      expect(printed.trimEnd().split('\n')).toEqual(shown.map(([, output]) => output));
    });

    it.each(['capacity', 'lease'])('of the testing guide pass the %s test', (name) => {
      const report = runIn(folder, process.execPath, ['--test', `dist/${name}.test.js`]);
      expect(report).toMatch(/^. pass 1$/m);
    });
  });
}
