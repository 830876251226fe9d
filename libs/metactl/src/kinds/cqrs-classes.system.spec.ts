import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { repository } from '../../../../test/fixtures/packages.js';
import { Printer } from '../output/printer.js';
import { generateCqrsClasses } from './cqrs-classes.js';
import { generateKindTypes } from './types.js';

let folder: string;
beforeEach(() => void (folder = mkdtempSync(join(tmpdir(), 'metad-cqrs-'))));
afterEach(() => {
  jest.restoreAllMocks();
  rmSync(folder, { recursive: true });
});

const about = 'Ends */ export const x = 1; /* @internal\u2028 @ts-expect-error';
const awkward = [
  {
    kind: 'list',
    about,
    key: ['name'],
    fields: { size: { type: 'integer' } },
    commands: {
      ListKind: { about, set: { size: 1 }, event: 'InstanceType' },
      Grow: { set: { size: 2 }, event: 'Error' },
    },
  },
  { kind: 'gpu-2', about: 'A name with a dash', key: ['name'] },
  { kind: 'record', about: 'The name of a global type', key: ['name'] },
];

async function generate(flags) {
  const file = join(folder, 'kinds.yaml');
  writeFileSync(file, awkward.map((kind) => JSON.stringify(kind)).join('\n---\n'));
  const [text, note] = ['text', 'note'].map((method) =>
    jest.spyOn(Printer.prototype, method).mockReset().mockReturnValue(),
  );
  await generateKindTypes.run([], { file: [file], ...flags });
  return { code: text.mock.calls.join(''), notes: note.mock.calls.flat() };
}

it('warns about each name that hides a global', async () => {
  const hidden = async (flags) =>
    (await generate(flags)).notes.map((text) => /hides the global (\w+)/.exec(text)[1]);
  expect(await hidden({})).toEqual(['Record']);
  expect(await hidden({ cqrs: true })).toEqual(['InstanceType', 'Error']);
});

it('keeps a description inside its comment, and free of tags', async () => {
  expect((await generate({ cqrs: true })).code).toContain(
    '/** Ends * / export const x = 1; /* \\@internal \\@ts-expect-error */\nexport const ListKind =',
  );
});

it('generates files that compile despite awkward names, and check command names on request', async () => {
  const files = {
    'package.json': '{ "type": "module" }',
    'tsconfig.json': JSON.stringify({
      extends: join(repository, 'tsconfig.json'),
      compilerOptions: {
        noEmit: true,
        rootDir: '/',
        typeRoots: [join(repository, 'node_modules/@types')],
      },
      include: ['*.ts'],
    }),
    'kinds.ts': (await generate({ checkNames: true })).code,
    'classes.ts': (await generate({ cqrs: true, typesModule: './kinds.js' })).code,
    'main.ts': `
      import type { MetadClient } from '@metad/client';
      import { PutGpu_2, type InstanceType } from './classes.js';
      export const sizeOf = ({ record }: InstanceType): number => record.data.size;
      export const send = (metad: MetadClient, name: string) => [
        metad.command('Grow', { name }),
        metad.command('PutGpu-2', new PutGpu_2({ name }).data),
        metad.command('EvictTenant', { tenantId: name }),
        metad.command(name, { name }),
        metad.command('Grwo', { name }),
      ];`,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  const compiler = join(repository, 'node_modules/typescript-7/bin/tsc');
  const { stdout } = spawnSync(process.execPath, [compiler], { cwd: folder, encoding: 'utf8' });
  const errors = stdout.split('\n').filter((line) => line.includes('error TS'));
  expect(errors).toEqual([expect.stringMatching(/^main\.ts\(10,.*NoCommandIsNamed<"Grwo">/)]);
});

it('refuses stored kinds that share the name of a query', () => {
  const kinds = ['box', 'crate'].map((kind) =>
    parseKindDeclaration({ kind, plural: 'boxes', about: 'A box', key: ['name'] }, []),
  );
  expect(() => generateCqrsClasses(kinds)).toThrow(
    'box and crate both need the class name ListBoxes',
  );
});

it.each([
  [{ typesModule: './kinds.js' }, '--types-module needs --cqrs'],
  [{ cqrs: true, language: 'json-schema' }, 'excludes --language json-schema'],
  [{ cqrs: true, checkNames: true }, 'pass it without --cqrs'],
])('refuses the flags %j', async (flags, message) => {
  await expect(generate(flags)).rejects.toThrow(message);
});
