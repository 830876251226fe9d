import { describe, expect, it } from '@jest/globals';
import { asLogIndex, asPartitionId } from '@metad/foundation';
import { UnwrittenChanges } from './unwritten-changes.js';

const entry = (index: number, changed: string[], prolonged: string[] = []) => ({
  index,
  changes: changed.map((key) => ({ key })),
  prolonged: prolonged.map((key) => ({ key })),
});
const ENTRIES = [entry(11, ['a']), entry(12, ['b', 'a']), entry(13, [], ['c']), entry(14, ['d'])];

/** Returns the index that a list of the record `key` must wait for, if the tables are at index 10. */
function indexFor(key: string, wanted: number, buffered: unknown[] | null = ENTRIES) {
  const readBuffered = (_partition: number, _after: number, count: number) =>
    buffered?.slice(0, count) ?? null;
  const reach = () => Promise.reject(new Error('not reached'));
  return new UnwrittenChanges({ readBuffered } as never, { reach }).lowestEquivalentIndex(
    asPartitionId(1),
    asLogIndex(10),
    asLogIndex(wanted),
    (change) => change.key === key,
  );
}

describe('the index that a list waits for', () => {
  it.each([
    ['the last entry that affects the list', 'a', 14, 12],
    ['an entry that only prolongs a lease', 'c', 14, 13],
    ["the tables' own if no entry affects the list", 'z', 14, 10],
    ['never after the wanted one', 'd', 13, 10],
    ['the wanted one if the tables have passed it', 'a', 9, 9],
    ['the wanted one if the node has not applied it', 'z', 15, 15],
  ])('is %s', async (_what, key, wanted, expected) => {
    expect(await indexFor(key, wanted)).toBe(expected);
  });

  it('is the wanted one if the entries are no longer in memory', async () => {
    expect(await indexFor('z', 14, null)).toBe(14);
  });
});
