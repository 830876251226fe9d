import { describe, expect, it } from '@jest/globals';
import { RowDigest, rowHash, tableHashSeed } from './row-digest.js';
import { RowSumAccumulator } from './row-sum-accumulator.js';
import { copyRowsStatement } from './statements.js';
import { canonicalJson } from '@metad/foundation';
import { encodeCopyRow, type Row, type ProjectionTableDefinition } from './table-shape.js';

const seed = tableHashSeed('resource');
const rows: readonly Row[] = [
  ['prod', 'db-1', 7, null, true],
  ['prod', 'db-1', 7, '\\N', true],
  ['prod', 'db-1\t7', null, true],
  ['prod', 'db-1\\t7', null, true],
  ['prod', 'line\nfeed', 1, null, false],
];

describe('a digest of rows', () => {
  it('does not depend on row order, and is restored when a row is subtracted', () => {
    const [one, other] = [new RowDigest(), new RowDigest()];
    for (const row of rows) one.add(seed, row);
    for (const row of [...rows].reverse()) other.add(seed, row);
    expect(one.equals(other)).toBe(true);
    for (const row of rows.slice(1)) one.subtract(seed, row);
    const alone = new RowDigest();
    alone.add(seed, rows[0]!);
    expect(one.toString()).toBe(alone.toString());
  });

  it('distinguishes different rows and different tables', () => {
    const hashes = rows.map((row) => rowHash(seed, row));
    expect(new Set(hashes).size).toBe(rows.length);
    expect(rowHash(tableHashSeed('tenant'), rows[0]!)).not.toBe(hashes[0]);
  });

  it('changes if any one character of a long cell changes', () => {
    const text = 'x'.repeat(64);
    const hashes = Array.from(text, (_, at) =>
      rowHash(seed, [`${text.slice(0, at)}y${text.slice(at + 1)}`]),
    );
    expect(new Set([...hashes, rowHash(seed, [text])]).size).toBe(65);
  });

  it('is parsed from its text, unless another algorithm version produced it', () => {
    const digest = new RowDigest();
    digest.add(seed, rows[0]!);
    expect(RowDigest.parse(digest.toString(), 1)?.equals(digest)).toBe(true);
    expect(RowDigest.parse('0123456789abcdef', 1)).toBeNull();
    expect(RowDigest.parse('1-0123456789abcdef', 1)).toBeNull();
  });
});

describe('a digest of sums', () => {
  const shape: ProjectionTableDefinition = {
    name: 'load',
    about: 'Load',
    keyColumns: 1,
    writes: 'sum',
    filters: [],
    columns: [
      { name: 'node', type: 'text' },
      { name: 'records', type: 'sum' },
      { name: 'weight', type: 'sum' },
    ],
  };
  const most = Number.MAX_SAFE_INTEGER;
  const given: readonly Row[] = [
    ['n1', 1, most],
    ['n1', 1, most],
    ['n2', 1, -7],
    ['n1', 1, 0],
    ['n2', 1, 7],
  ];
  const digestOf = (rows: readonly Row[]): RowDigest => {
    const digest = new RowDigest();
    for (const row of rows) digest.include({ seed, shape }, row);
    return digest;
  };
  const sums = new RowSumAccumulator(shape);
  for (const row of given) sums.add(row, 1n);

  it('is the same for the individual rows and for their totals', () => {
    expect(sums.rows()).toEqual([
      ['n1', '3', String(2n * BigInt(most))],
      ['n2', '2', '0'],
    ]);
    expect(digestOf(sums.rows()).equals(digestOf(given))).toBe(true);
  });

  it('changes if any sum changes by any amount', () => {
    const digest = digestOf([['n1', 1, 5]]).toString();
    for (const weight of [4, 6, -5, 5 + 2 ** 32, String(5n + 2n ** 63n)]) {
      expect(digestOf([['n1', 1, weight]]).toString()).not.toBe(digest);
    }
    expect(digestOf([['n1', 5, 1]]).toString()).not.toBe(digest);
  });

  it('is restored when a row is subtracted, and is unchanged by a row of zeros', () => {
    const digest = digestOf(given);
    for (const row of given) {
      digest.addSums(seed, shape, row, -1n);
      sums.add(row, -1n);
    }
    expect(digest.equals(new RowDigest())).toBe(true);
    expect(sums.rows()).toEqual([]);
  });
});

describe('the text of a row', () => {
  it('is a COPY line: tabs between cells, \\N for null, and special characters escaped', () => {
    expect(encodeCopyRow(['a\tb', null, 1, false, 'c\\d\n'])).toBe(
      'a\\tb\t\\N\t1\tfalse\tc\\\\d\\n',
    );
  });

  it('is sent as UTF-8, wherever its characters of several bytes are', () => {
    const shape = { name: 't', keyColumns: 1, writes: 'append', columns: [] };
    const parts = ['', 'a', 'é', '€', '😀', '\ud83d', 'a'.repeat(100)];
    for (const text of parts.flatMap((a) => parts.flatMap((b) => parts.map((c) => a + b + c)))) {
      const { rows: sent } = copyRowsStatement({ name: 't_v1', shape } as never, text);
      expect(sent?.toString('hex')).toBe(Buffer.from(text).toString('hex'));
    }
  });
});

describe('canonical JSON', () => {
  it('does not depend on the order of keys', () => {
    const one = { b: [{ d: 1, c: undefined, a: null }], a: { '10': 1, '9': 2, x: 'é' } };
    const other = { a: { x: 'é', '9': 2, '10': 1 }, b: [{ a: null, d: 1 }] };
    expect(canonicalJson(one)).toBe(canonicalJson(other));
    expect(canonicalJson(one)).toBe('{"a":{"9":2,"10":1,"x":"é"},"b":[{"a":null,"d":1}]}');
    expect(canonicalJson(undefined)).toBe('null');
  });

  it('keeps keys that are named like the members of every object', () => {
    for (const key of ['__proto__', 'constructor', 'toJSON']) {
      const value: unknown = JSON.parse(`{"z":1,"${key}":{"b":1,"a":2}}`);
      expect(canonicalJson(value)).toBe(`{"${key}":{"a":2,"b":1},"z":1}`);
    }
  });
});
