import { describe, expect, it } from '@jest/globals';
import type { JsonRecordData } from '@metad/eventsourcing';
import { createTestRecord } from '@metad/eventsourcing/testing';
import { PendingTableChange } from '@metad/projection';
import { createKindProjectionClass } from '../projections/projection.js';
import { appliedKindTableDefinition } from './table.js';
import { parseKindDeclaration } from '../rules/declaration-parser/parse-kind.js';

const pool = parseKindDeclaration(
  {
    kind: 'gpu-pool',
    about: 'Pools of accelerators',
    key: ['region', 'pool'],
    fields: { size: { type: 'integer' }, since: { type: 'time' }, zones: { type: 'list' } },
  },
  [],
);

const shape = appliedKindTableDefinition(pool);
const projection = new (createKindProjectionClass(pool, shape))();

/** Returns the leading cells of a row: the namespace, the key and the fields. */
const cellsOf = (value: object) =>
  projection
    .rowsOf(createTestRecord({ kind: 'gpu-pool', key: 'eu/a', value: value as JsonRecordData }))
    .flatMap(({ rows }) => rows.map((row) => row.slice(1, 6)));

describe('the table of an applied kind', () => {
  it('accepts records that were written under another declaration', () => {
    const full = { region: 'eu', pool: 'a', size: 8, since: '1970-01-01T00:00:01Z', zones: ['z'] };
    expect(cellsOf(full)).toEqual([['eu', 'a', 8, 1_000, '["z"]']]);
    expect(cellsOf({ region: 'eu', pool: 'a' })).toEqual([['eu', 'a', null, null, '[]']]);
    const other = { region: 'eu', pool: 'a', size: 'big', since: 7, zones: 'z' };
    expect(cellsOf(other)).toEqual([['eu', 'a', null, null, null]]);
    expect(shape.columns.filter(({ optional }) => optional !== true)).toHaveLength(3);
  });

  it('has no row for a record of an earlier kind with the same name but another key', () => {
    expect(cellsOf({ region: 'eu', size: 8 })).toEqual([]);
    expect(cellsOf({ region: 'eu', pool: 'not its key' })).toEqual([]);
  });
});

describe('the old table of a changed kind', () => {
  const issuer = { type: 'object', fields: { name: { type: 'text' } } };
  const definitionOf = (fields: object, indexes: string[] = []) => {
    const written = { kind: 'cert', about: 'Certificates', key: ['name'], fields, indexes };
    const kind = parseKindDeclaration(written, []);
    const table = appliedKindTableDefinition(kind);
    return { tables: [table], handler: new (createKindProjectionClass(kind, table))() } as never;
  };
  const fields = {
    issuer,
    pem: { type: 'text', maxLength: 9_000 },
    bits: { type: 'integer', default: 2_048 },
  };
  const pending = new PendingTableChange(
    definitionOf(fields, ['issuer.name']),
    definitionOf({ issuer, pem: { type: 'text' } }),
  );

  it.each<[string | null, object]>([
    [null, { bits: 2_048 }],
    ['bits', { bits: 4_096 }],
    ['pem', { pem: 'x'.repeat(2_000) }],
  ])('stops at the first column that it cannot store: %s', (column, data) => {
    const value = { name: 'a', issuer: { name: 'ca' }, pem: 'short', ...data };
    expect(pending.columnFor(createTestRecord({ kind: 'cert', key: 'a', value }))).toBe(column);
  });
});
