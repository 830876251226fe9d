import { appendFileSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { readKeyFile } from '@metad/settings/field-key-file.js';
import { prepareFieldKeysFile } from './field-keys-file.js';

let folder: string;
beforeEach(() => void (folder = mkdtempSync(join(tmpdir(), 'metad-field-keys-'))));
afterEach(() => rmSync(folder, { recursive: true }));

it('creates a private key file once, to which the user can append', async () => {
  const file = await prepareFieldKeysFile(folder, {});
  expect(statSync(file).mode & 0o777).toBe(0o600);
  const [{ id }] = readKeyFile(file);
  appendFileSync(file, `${Buffer.alloc(32).toString('base64')}\n`);
  expect(await prepareFieldKeysFile(folder, {})).toBe(file);
  expect(readKeyFile(file).map((key) => key.id)).toEqual([id, expect.any(String)]);
});

it.each([
  ['my-keys', resolve('my-keys')],
  ['', ''],
])('creates no file if METAD_FIELD_KEYS_FILE is "%s"', async (given, file) => {
  expect(await prepareFieldKeysFile(folder, { METAD_FIELD_KEYS_FILE: given })).toBe(file);
  expect(readdirSync(folder)).toEqual([]);
});
