import { describe, expect, it } from '@jest/globals';
import { asCumulativeLeaderTimeMs, asLogTime } from '@metad/foundation';
import { createTestRecord } from './testing/index.js';
import { RecordSetDigest, recordHash } from './record-set-digest.js';
import type { StoredRecord } from './record.js';

const record = (key: string, version = 1): StoredRecord =>
  createTestRecord({ key, version, value: { tenantId: key, labels: { a: '1' } } });
const digestOf = (...records: StoredRecord[]): string => {
  const digest = new RecordSetDigest();
  for (const one of records) digest.add(recordHash(one));
  return digest.toString();
};

describe('a digest', () => {
  it('does not depend on order, and subtracting a record undoes adding it', () => {
    const [a, b, c] = [record('a'), record('b'), record('c')];
    expect(digestOf(a, b, c)).toBe(digestOf(c, a, b));
    const digest = RecordSetDigest.parse(digestOf(a, b, c));
    digest.subtract(recordHash(b));
    expect(digest.toString()).toBe(digestOf(a, c));
    expect(digestOf()).toBe('0000000000000000');
  });

  it.each([
    ['kind', 'resource'],
    ['namespace', 'dev'],
    ['key', 'b'],
    ['version', 2],
    ['ownership', { owner: 'a', fence: 9, lease: null }],
    ['value', { tenantId: 'a', labels: { a: '2' } }],
    ['createdAt', 1_001],
    ['updatedAt', 2_001],
    ['index', 8],
  ])('changes with %s', (field, other) => {
    const changed = { ...record('a'), [field]: other } as StoredRecord;
    expect(digestOf(changed)).not.toBe(digestOf(record('a')));
  });

  it('does not change with a renewal', () => {
    const leaseTo = (end: number) => ({
      ttlMs: 9,
      end: asCumulativeLeaderTimeMs(end),
      endsAt: asLogTime(end),
      shownEnd: asLogTime(end),
    });
    const owned = (end: number) => ({ owner: 'a', fence: 9, lease: leaseTo(end) });
    const renewed = { ...record('a'), lease: leaseTo(9), ownership: owned(9) };
    expect(digestOf(renewed)).toBe(
      digestOf({ ...renewed, lease: leaseTo(5), ownership: owned(5) }),
    );
  });

  it('has a fixed value for known records, because projections store digests', () => {
    expect(digestOf(record('a'))).toBe('c15d06f65873bd1d');
  });
});
