import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { parse } from 'yaml';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { generateTypeScript } from '../../../src/cli/metactl/kinds/typescript.js';
import { nodeNext } from './nest-projects.js';
import { repository, runIn } from '../../fixtures/packages.js';
import type { PackedClient } from './packed-client.js';

// Compiles the TypeScript snippets of the client's pages against the packed client, with the
// compiler options of `nest new`, and runs those that need no database. The Nest guide has its own
// suite, client-package-application.spec.ts.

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
  const guide = read('docs/guides/custom-kinds.md');
  return /gpu-pool\.yaml <<'END'\n(.*?)^END$/ms.exec(guide)?.[1] ?? '';
}

/** The output of `metactl kind types` for that kind. */
const generatedKinds = () => generateTypeScript([parseKindDeclaration(parse(gpuPoolYaml()), [])]);

/** Writes the files into a project and compiles them to `dist`. Throws on a compiler error. */
export function build(
  folder: string,
  type: 'module' | 'commonjs',
  files: Record<string, string>,
): void {
  const compilerOptions = { ...nodeNext, strict: true, skipLibCheck: true };
  const sources = { ...files, 'metad-kinds.ts': generatedKinds() };
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ type }));
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
  mkdirSync(join(folder, 'src'));
  for (const [name, code] of Object.entries(sources))
    writeFileSync(join(folder, 'src', name), code);
  runIn(folder, process.execPath, [join(repository, 'node_modules/typescript/bin/tsc')]);
}

export function guideSnippetsChapter(packed: () => PackedClient, natsUrl: () => string): void {
  const runMain = (folder: string) =>
    runIn(folder, process.execPath, ['dist/main.js'], { NATS_URL: natsUrl() });

  /** Every `console.log` of a page is followed by a comment with its output. */
  function expectOutputAsShown(page: string): string {
    const folder = packed().newFolder('@types/node');
    const files = filesOf(page);
    build(folder, 'module', files);
    const shown = [...(files['main.ts'] ?? '').matchAll(/console\.log\(.*\); \/\/ (.*)$/gm)];
    expect(runMain(folder).trimEnd().split('\n')).toEqual(shown.map(([, output]) => output));
    return folder;
  }

  describe('the TypeScript snippets', () => {
    it('of the Node client guide compile and print what the guide shows', () => {
      const folder = expectOutputAsShown('docs/guides/node-client.md');
      const report = runIn(folder, process.execPath, ['--test', 'dist/lease.test.js']);
      expect(report).toMatch(/^. pass 1$/m);
    });

    it("of the package's README compile and print what it shows", () => {
      expectOutputAsShown('libs/client/README.md');
    });

    it.each(['locks-and-elections', 'discovery'])(
      'of the guide %s compile and print what the guide shows',
      (name) => void expectOutputAsShown(`docs/guides/${name}.md`),
    );
  });
}
