import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';

const root = join(import.meta.dirname, '../..');
const folder = mkdtempSync(join(tmpdir(), 'metad-typed-lint-'));
afterAll(() => rmSync(folder, { recursive: true }));

const SETTINGS = [
  'package.json',
  '.oxlintrc.jsonc',
  'tsconfig.json',
  'tsconfig.check.json',
  'tsconfig.test.json',
];

function write(path, text) {
  mkdirSync(dirname(join(folder, path)), { recursive: true });
  writeFileSync(join(folder, path), text);
}

it('rejects a floating promise in sources and in tests, whose type comes through an alias', () => {
  for (const name of SETTINGS) cpSync(join(root, name), join(folder, name));
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'));
  write('libs/foundation/src/index.ts', 'export async function save() {}');
  const planted = ['src/planted.spec.ts', 'src/planted.ts', 'test/planted.ts'];
  for (const path of planted) write(path, "import { save } from '@metad/foundation';\nsave();");

  const linter = join(root, 'node_modules/.bin/oxlint');
  const { stdout } = spawnSync(linter, ['--format=json', ...planted], {
    cwd: folder,
    encoding: 'utf8',
  });
  const findings = JSON.parse(stdout).diagnostics.map(
    ({ filename, code }) => `${filename} ${code}`,
  );
  expect(findings.sort()).toEqual(
    planted.map((path) => `${path} typescript(no-floating-promises)`),
  );
});
