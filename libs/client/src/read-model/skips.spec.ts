import { describe, expect, it } from '@jest/globals';
import { skipKeyOf } from './feed-row.js';
import { failureKeyOf, isSkipped, splitIntoCommands } from './skips.js';

const change = (id, commandId): any => ({
  event: 'change',
  kind: 'site',
  id,
  commandId,
  record: { version: 2 },
});
const [a, b, c] = [change('a', 'first'), change('b', 'first'), change('c', 'second')];
const entry = splitIntoCommands([a, b, c]);
const skipped = (key) => entry.map((command) => isSkipped([key], command, entry));

describe('an entry', () => {
  it('is split by its commands, and each expiry stands alone', () => {
    expect(entry).toEqual([[a, b], [c]]);
    expect(splitIntoCommands([change('a', null), change('b', null)])).toHaveLength(2);
  });
});

describe('a skip', () => {
  it('covers only the command of its record', () => {
    expect(skipped(failureKeyOf(b, entry))).toEqual([true, false]);
  });

  it('of release 0.9 covers every command of its entry', () => {
    expect(skipped(skipKeyOf(b))).toEqual([true, true]);
    expect(skipped(skipKeyOf(change('d', 'third')))).toEqual([false, false]);
  });

  it('has the key of its entry only if the entry has no other command', () => {
    expect(failureKeyOf(a, [[a, b]])).toBe(skipKeyOf(a));
    expect(failureKeyOf(a, entry)).not.toBe(skipKeyOf(a));
  });

  it('also covers the same version in a snapshot', () => {
    const loaded: any = { event: 'snapshot', record: { kind: 'site', id: 'c', version: 2 } };
    expect(isSkipped([failureKeyOf(c, entry)], [loaded], [[loaded]])).toBe(true);
  });
});
