import { describe, expect, it } from '@jest/globals';
import { asLogIndex, asPartitionId } from '@metad/foundation';
import fc from 'fast-check';
import {
  AppliedLog,
  appendWorkload,
  partitionsUpTo,
} from '../../test/fixtures/projection/applied-log.js';
import { EntryRing } from './entry-ring.js';
import { ReaderPositions } from './reader-positions.js';

const one = asPartitionId(1);
const reader = { readerType: 'tables' } as const;
const limits = { entriesMax: 500, bytesMax: 1e9, entriesMin: 50 };

function ringWith(marks: ReaderPositions) {
  const log = new AppliedLog(partitionsUpTo(1));
  appendWorkload(log, 5, 400);
  const ring = new EntryRing(limits, (partition, index) => marks.isNeeded(partition, index));
  const push = (from: number, to: number): void => {
    for (let at = from; at <= to; at += 1) ring.push(log.entryAt(one, asLogIndex(at)), 1);
  };
  return { ring, push };
}

describe('entries in memory', () => {
  it.each([
    [32, 'no reader', false],
    [100, 'a reader', true],
  ])('include %d of 100 large batches if %s needs them', (kept, _, isNeeded) => {
    const ring = new EntryRing(undefined, () => isNeeded);
    const changes = new Array(1_000);
    for (let index = 1; index <= 100; index += 1)
      ring.push({ partition: one, index, changes } as never, 500);
    expect(ring.head(one) - ring.lowestCursor(one)).toBe(kept);
  });

  it('cover the last 8 s for watches that resume, except under heavy load', () => {
    let now = 0;
    const ring = new EntryRing(
      undefined,
      () => false,
      () => now,
    );
    const countKeptAt = (perSecond: number, seconds = 20): number => {
      for (let left = perSecond * seconds; left > 0; left -= 1) {
        now += 1_000 / perSecond;
        ring.push({ partition: one, index: ring.head(one) + 1, changes: [] } as never, 500);
      }
      return ring.head(one) - ring.lowestCursor(one);
    };
    for (const perSecond of [100, 1_000, 2_000]) {
      const kept = countKeptAt(perSecond);
      expect(kept).toBeGreaterThanOrEqual(perSecond * 8);
      expect(kept).toBeLessThanOrEqual(perSecond * 8 + 512);
      expect(countKeptAt(10_000)).toBe(512);
    }
    expect(countKeptAt(50_000, 1)).toBe(512);
    expect(countKeptAt(1_000, 3)).toBeGreaterThanOrEqual(3_000);
    expect(countKeptAt(3_000)).toBe(16_384);
    expect(countKeptAt(5_000)).toBe(16_384);
  });

  it('are kept while a reader still needs them, and evicted otherwise', () => {
    let now = 0;
    const marks = new ReaderPositions(() => now);
    const { ring, push } = ringWith(marks);
    push(1, 10);
    marks.set(one, asLogIndex(10), reader);
    push(11, 300);
    expect(ring.holds(one, asLogIndex(10))).toBe(true);
    marks.set(one, asLogIndex(300), reader);
    push(301, 390);
    expect(ring.holds(one, asLogIndex(200))).toBe(false);
    expect(ring.holds(one, asLogIndex(340))).toBe(true);
    now += 3_600_000;
    push(391, 400);
    expect(ring.holds(one, asLogIndex(350))).toBe(true);
    expect(ring.holds(one, asLogIndex(300))).toBe(false);
  });

  it('are evicted once they have been read, even if no entry follows', () => {
    const marks = new ReaderPositions(() => 0);
    const { ring, push } = ringWith(marks);
    push(1, 10);
    marks.set(one, asLogIndex(10), reader);
    push(11, 400);
    marks.set(one, asLogIndex(400), reader);
    ring.evictConsumed();
    expect(ring.lowestCursor(one)).toBe(400 - limits.entriesMin);
  });

  it('are kept for the slowest of several readers', () => {
    const marks = new ReaderPositions(() => 0);
    const { ring, push } = ringWith(marks);
    push(1, 10);
    marks.set(one, asLogIndex(10), reader);
    marks.set(one, asLogIndex(10), { readerType: 'watch' });
    push(11, 200);
    marks.set(one, asLogIndex(200), reader);
    push(201, 300);
    expect(ring.holds(one, asLogIndex(10))).toBe(true);
  });

  it('are kept for the slowest reader even if there are more readers than can be tracked', () => {
    const marks = new ReaderPositions(() => 0);
    for (let at = 1; at <= 40; at += 1) marks.set(one, asLogIndex(at), { readerType: 'catchup' });
    expect([marks.isNeeded(one, 1), marks.isNeeded(one, 2)]).toEqual([false, true]);
  });

  it('are needed exactly while a watcher is before them', () => {
    const watchers = Array.from({ length: 30 }, () => ({ readerType: 'watch' }) as const);
    const step = fc.tuple(fc.constantFrom(...watchers), fc.option(fc.nat(20)), fc.nat(20));
    const matches = fc.property(fc.array(step, { minLength: 100 }), (steps) => {
      const marks = new ReaderPositions(() => 0);
      const model = new Map<object, number>();
      return steps.every(([watcher, position, index]) => {
        if (position === null) marks.delete(watcher);
        else marks.set(one, asLogIndex(position), watcher);
        model.set(watcher, position ?? Infinity);
        return marks.isNeeded(one, index) === Math.min(...model.values()) < index;
      });
    });
    fc.assert(matches);
  });

  it('are released after one minute, however many watchers have stalled', () => {
    let now = 0;
    const marks = new ReaderPositions(() => now);
    for (let at = 1; at <= 40; at += 1) marks.set(one, asLogIndex(at), { readerType: 'watch' });
    expect(marks.isNeeded(one, 50)).toBe(true);
    now += 61_000;
    expect(marks.isNeeded(one, 50)).toBe(false);
  });
});
