import { Readable } from 'node:stream';
import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { normalizeFieldValues, parseKindDeclaration } from '@metad/kinds/rules';
import { readCsv } from '../import/csv.js';
import { commandsToRecreateRecord } from '../import/record-commands.js';
import { columnMatcherFor, tableLines } from '../import/table-lines.js';
import { csvColumnsOf, formatCsvRows } from '../records/export-formats.js';
import { parseCommandPreconditions, parseKeyValueArguments } from './assignments.js';
import { coerceFieldTypes } from './coerce-field-types.js';
import { csvCellsToCommandData } from './csv-cells.js';

const anyText = { type: 'text', minLength: 0, maxLength: 2_000 };
const state = { type: 'enum', values: ['new', 'live'], initial: ['new'], optional: true };
const kind = parseKindDeclaration(
  {
    kind: 'gate',
    about: 'Gates',
    key: ['name'],
    fields: {
      pem: { ...anyText, optional: true },
      mode: { ...anyText, default: 'auto' },
      issuer: {
        type: 'object',
        optional: true,
        fields: { name: anyText, port: { type: 'integer', default: 443 }, state },
      },
      rules: { type: 'list', of: { type: 'object', fields: { port: { type: 'integer' } } } },
      notes: { type: 'list', of: anyText, optional: true },
      flags: { type: 'list', of: { type: 'boolean' }, default: [true] },
      limits: { type: 'map', of: { type: 'number' }, optional: true },
      labels: { type: 'labels', optional: true },
      since: { type: 'time', optional: true },
      extra: { type: 'json', optional: true },
    },
  },
  [],
);
const set = (...texts: string[]) => coerceFieldTypes(kind, parseKeyValueArguments('--set', texts));

describe('arguments for nested fields', () => {
  it.each<[string[], object]>([
    [['issuer.name=80', 'issuer.port=80'], { issuer: { name: '80', port: 80 } }],
    [['issuer={"name":"a"}'], { issuer: { name: 'a' } }],
    [['limits.cpu=1.5'], { limits: { cpu: 1.5 } }],
    [['limits=cpu=1,gpu=2'], { limits: { cpu: 1, gpu: 2 } }],
    [['rules.1.port=2', 'rules.0.port=1'], { rules: [{ port: 1 }, { port: 2 }] }],
    [['rules.1.port=2'], { rules: { 1: { port: 2 } } }],
    [['flags=true,false'], { flags: [true, false] }],
    [['since=0001-01-01T00:00:00Z'], { since: '0001-01-01T00:00:00.000Z' }],
    [['extra.a=1', 'pem='], { extra: { a: '1' }, pem: '' }],
  ])('%j give %j', (texts, data) => {
    expect(set(...texts)).toEqual(data);
  });

  it('expect one member of an object', () => {
    const expected = parseCommandPreconditions(['issuer.port=80', 'labels.a=b'], kind);
    expect(coerceFieldTypes(kind, expected)).toEqual({ 'issuer.port': 80, labels: { a: 'b' } });
  });
});

describe('a record with nested fields', () => {
  it('is assembled from CSV columns and constants', () => {
    const cells = [
      ['issuer.port', '80'],
      ['rules.0.port', '1'],
    ] as const;
    expect(csvCellsToCommandData(kind, cells, { issuer: { name: 'ca' } })).toEqual({
      issuer: { name: 'ca', port: 80 },
      rules: [{ port: 1 }],
    });
    expect(() => csvCellsToCommandData(kind, [['issuer.port', 'x']])).toThrow(/^issuer.port: "x"/);
  });

  it('is recreated through the initial value of a nested enum, with its empty lists', () => {
    const data = { name: 'a', issuer: { name: 'ca', state: 'live' }, notes: [], flags: [] };
    const { transitions, writes } = commandsToRecreateRecord(kind, {
      data: { ...data, rules: [] },
    });
    expect(transitions?.map((step) => step.data['issuer'])).toEqual([{ name: 'ca', state: 'new' }]);
    expect(writes.map((write) => write.data)).toEqual([data]);
  });

  it('is imported from its CSV export unchanged', async () => {
    const pieces = [...'=-\'",; [{\\0ü😀\n\r\t', "'\t", '\r\n', 'null'];
    const text = fc.string({ unit: fc.constantFrom(...pieces), maxLength: 5 });
    const port = fc.integer();
    const fields = {
      name: fc.constant('a'),
      pem: text,
      mode: text,
      issuer: fc.record({ name: text, port }),
      rules: fc.array(fc.record({ port }), { maxLength: 2 }),
      notes: fc.array(text, { maxLength: 2 }),
      flags: fc.array(fc.boolean(), { maxLength: 2 }),
      limits: fc.dictionary(text, port, { maxKeys: 2 }),
      labels: fc.constantFrom({}, { a: '' }),
      extra: fc.constantFrom('', 'null', [null], { a: null }),
    };
    const anyData = fc.record(fields, { requiredKeys: ['name', 'mode', 'rules', 'flags'] });
    const mapping = { namespace: 'prod', command: 'PutGate', columns: {}, constants: {} };
    const property = fc.asyncProperty(
      fc.array(anyData, { minLength: 1, maxLength: 3 }),
      async (all) => {
        const columns = csvColumnsOf(kind, false);
        const rows = all.map((data) => {
          const record = { namespace: 'prod', id: 'a', version: 1, data };
          return formatCsvRows(kind, columns, record);
        });
        const matcher = columnMatcherFor(mapping, kind);
        const table = await readCsv(Readable.from([`${columns.join(',')}\n`, ...rows]), matcher);
        const read = [];
        for await (const line of tableLines(table!, matcher, mapping, kind)) {
          read.push(line.fault ?? normalizeFieldValues(kind.fields, line.command!.data));
        }
        expect(read).toEqual(all);
      },
    );
    await fc.assert(property, { seed: 42, numRuns: 300 });
  });
});
