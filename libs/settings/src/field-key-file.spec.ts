import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { FieldKey } from '@metad/kinds/rules';
import { FIELD_KEYS_MAX, readKeyFile } from './field-key-file.js';

const folder = mkdtempSync(join(tmpdir(), 'metad-keys-'));
afterAll(() => rmSync(folder, { recursive: true }));

const materials = Array.from({ length: FIELD_KEYS_MAX + 1 }, (_, at) => Buffer.alloc(32, 250 - at));
const lines = materials.map((material) => material.toString('base64'));
const [one, other] = lines;

function read(content) {
  writeFileSync(join(folder, 'keys'), content);
  return readKeyFile(join(folder, 'keys')).map(({ id }) => id);
}

it.each([
  ['as openssl writes it', `${one}\n${other}\n`],
  ['without a final line feed', `${one}\n${other}`],
  ['with comments, spaces and empty lines', `# 2026\n ${one} \n\n${other}\n\n`],
  ['with a byte order mark and CRLF', `\ufeff${one}\r\n${other}\r\n`],
  ['in UTF-16', Buffer.from(`\ufeff${one}\r\n${other}\r\n`, 'utf16le')],
])('reads a file %s', (_, content) => {
  expect(read(content)).toEqual(materials.slice(0, 2).map((key) => new FieldKey(key).id));
});

it.each([
  ['# nothing\n', /has no key/],
  [`${one}\n${other.slice(0, -4)}\n`, /line 2 of .* is not a key/],
  [`${one}${other}\n`, /line 1 of .* is not a key/],
  [`"${one}"\n`, /line 1 of .* is not a key/],
  [materials[0].toString('hex'), /line 1 of .* is not a key/],
  [`${one}\n${other}\n${one}\n`, /line 3 of .* repeats the key/],
  [lines.join('\n'), /has more than 8 keys/],
])('rejects file %# without quoting it', (content, message) => {
  expect(() => read(content)).toThrow(message);
  expect(() => read(content)).not.toThrow(content.slice(2, 20));
});
