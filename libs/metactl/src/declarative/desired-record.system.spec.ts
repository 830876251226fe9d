import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { resolveDesiredRecord } from './desired-record.js';
import { readDocuments } from './documents.js';

const folder = mkdtempSync(join(tmpdir(), 'metad-keys-'));
afterAll(() => rmSync(folder, { recursive: true }));

function idOf(text, fields = {}) {
  const kind = parseKindDeclaration({ kind: 'release', about: 'A', key: ['name'], fields }, []);
  writeFileSync(join(folder, 'in.yaml'), text);
  return resolveDesiredRecord(readDocuments([folder]).records.at(-1), kind, 'prod').id;
}
const named = (name) => `kind: release\ndata:\n  name: ${name}\n`;

it.each(['1.10', '1.0', '+1', '0x1f', '1e3', 'True', '~'])('rejects the key %s', (name) => {
  expect(() => idOf(named(name))).toThrow(/would be read as|ambiguous|YAML 1\.1/);
});

it.each([
  [named(''), 'must not be empty'],
  [named('[a]'), 'must be a string'],
  ['{ "kind": "release", "data": { "name": 1.10 } }', 'write "1.10", in quotes'],
  ['- { kind: release, data: &a { name: 1.10 } }\n- { kind: release, data: { <<: *a } }', '"1.10"'],
])('rejects %j', (text, reason) => {
  expect(() => idOf(text)).toThrow(reason);
});

it('accepts a key that keeps its text, and an integer key in any notation', () => {
  const ids = ['42', '1.5', 'true', '"1.10"'].map((name) => idOf(named(name)));
  expect(ids).toEqual(['42', '1.5', 'true', '1.10']);
  expect(idOf(named('0x1f'), { name: { type: 'integer' } })).toBe('31');
});
