import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it, jest } from '@jest/globals';
import { FILE_WARNINGS_MAX } from '@metad/settings/files/file-warning.js';
import { readDocuments } from '../declarative/documents.js';
import { readCsvMappingFile } from '../import/csv-mapping.js';
import { resolveConnectionSettings } from '../session/context.js';
import { Printer } from './printer.js';

const home = mkdtempSync(join(tmpdir(), 'metad-warnings-'));
mkdirSync(join(home, 'nats/context'), { recursive: true });
const file = join(home, 'nats/context/prod.json');
afterAll(() => rmSync(home, { recursive: true }));

const READERS = {
  context: () => resolveConnectionSettings('prod', { XDG_CONFIG_HOME: home }),
  csvMap: () => readCsvMappingFile(file),
  apply: () => readDocuments([file]),
};

function warningsOf(reader: keyof typeof READERS, text: string): string[] {
  writeFileSync(file, text);
  const note = jest.spyOn(Printer.prototype, 'note').mockImplementation(() => undefined);
  try {
    READERS[reader]();
    return note.mock.calls.map(([line]) => line.replace(`warning: ${file}`, ''));
  } finally {
    note.mockRestore();
  }
}

const record = '{ kind: tenant, id: a, data: {} }';
const flat = 'tenantId: a\nid: a\ncreatedAt: now\ndata: { tenantId: a, labels: {} }';

describe('a file that a release accepted', () => {
  it.each([
    ['csvMap', '{"columns": {"constant": "a"},\n"constant": {}}', 2, 'constant', 'constants'],
    ['apply', `items: []\nitmes: [${record}]`, 2, 'itmes', 'items'],
    ['apply', `item: ${record}\nitems: []`, 2, 'items', 'item'],
    ['apply', `${flat}\nlables: {}`, 5, 'lables', 'labels'],
  ] as const)(
    'is rejected by %s if a part of %j would be lost',
    (reader, text, line, key, near) => {
      expect(() => warningsOf(reader, text)).toThrow(
        new RegExp(`${line}:.* the unknown key "${key}" is not allowed; did you mean ${near}`),
      );
    },
  );

  it('gets a warning for an unknown key of a context', () => {
    expect(warningsOf('context', '{"url": "a",\n"pasword": "b"}')).toEqual([
      ':2: the unknown key "pasword" is ignored; did you mean password?',
    ]);
  });

  it.each([
    ['context', '{"description": "a", "socks_proxy": "", "tls_first": false}'],
    ['apply', `{ items: [${record}], position: a, lagMs: 0, cursor: b }`],
    ['apply', flat],
  ] as const)('gets no warning from %s for %j', (reader, text) => {
    expect(warningsOf(reader, text)).toEqual([]);
  });

  it('gets a warning that omits the value of a key with the wrong type', () => {
    expect(warningsOf('context', '{"password": 1234}')).toEqual([
      ':1: "password" is ignored, because it is not a string',
    ]);
  });

  it('gets a limited number of warnings', () => {
    const warnings = warningsOf('apply', `kind: a\ndata: { b: [${'no, '.repeat(50)}] }`);
    expect(warnings[0]).toMatch(/^:2: no is read as a string.* write "no" or false$/);
    expect(warnings.slice(FILE_WARNINGS_MAX)).toEqual([' has more warnings']);
  });
});
