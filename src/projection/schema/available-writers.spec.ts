import { beforeEach, expect, it } from '@jest/globals';
import { AvailableWriters } from './available-writers.js';

let now: number;
let writers: AvailableWriters;

/** Writes this node's heartbeat at time `at`, and reads the given heartbeats of other nodes. */
function update(at: number, others: Record<string, number>): readonly string[] {
  now = at;
  return writers.update(new Map(Object.entries(others)), at);
}

beforeEach(() => {
  writers = new AvailableWriters(() => now);
  update(0, { n2: 0, n3: 0 });
});

it('a node may miss one heartbeat, but not two', () => {
  expect(update(2_000, { n2: 0, n3: 2_000 })).toEqual([]);
  expect(update(3_000, { n2: 0, n3: 3_000 })).toEqual(['n2']);
  expect([writers.has('n2'), writers.has('n3')]).toEqual([false, true]);
  expect(update(4_000, { n2: 4_000, n3: 4_000 })).toEqual([]);
  expect(writers.has('n2')).toBe(true);
});

it('a node that has left the schema is reported once', () => {
  expect(update(1_000, { n3: 1_000 })).toEqual(['n2']);
  expect(update(2_000, { n3: 2_000 })).toEqual([]);
});

it('a stall of the whole database makes no node unavailable', () => {
  expect(update(4_000, { n2: 0, n3: 0 })).toEqual([]);
  expect(writers.has('n2')).toBe(true);
  expect(update(5_000, { n2: 0, n3: 4_100 })).toEqual(['n2']);
});

it('a node that wrote no heartbeat does not judge the others', () => {
  expect(writers.update(new Map([['n2', -4_000]]), null)).toEqual([]);
  expect(writers.has('n2')).toBe(true);
});

it('a withdrawal counts at once, until it is revoked or expires', () => {
  expect(writers.noteWithdrawal('n2', true)).toBe(true);
  expect(writers.noteWithdrawal('n2', true)).toBe(false);
  writers.noteWithdrawal('n3', true);
  expect(writers.has('n2')).toBe(false);
  expect(update(1_000, { n2: 1_000, n3: 1_000 })).toEqual(['n2', 'n3']);
  writers.noteWithdrawal('n2', false);
  expect([writers.has('n2'), writers.has('n3')]).toEqual([true, false]);
  update(3_000, { n2: 3_000, n3: 3_000 });
  expect(writers.has('n3')).toBe(true);
});
