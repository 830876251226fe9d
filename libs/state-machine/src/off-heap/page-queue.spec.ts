import { describe, expect, it } from '@jest/globals';
import { PageQueue, PAGE_ROWS, ROW_MASK } from './page-queue.js';

const nth = (start: number, at: number): number => (start + at) & ROW_MASK;

function filled(start: number, count: number): PageQueue {
  const queue = new PageQueue(4);
  for (let at = 0; at < count; at += 1) put(queue, nth(start, at), at);
  return queue;
}

function put(queue: PageQueue, row: number, value: number): void {
  queue.extendTo(row);
  queue.pageOf(row).words[row & (PAGE_ROWS - 1)] = value;
}

const valueAt = (queue: PageQueue, row: number): number | undefined =>
  queue.pageOf(row).words[row & (PAGE_ROWS - 1)];

describe('a page queue', () => {
  it.each([0, 100, ROW_MASK - 700])('keeps rows in place, starting at row %i', (start) => {
    const queue = filled(start, 2_000);
    queue.dropBefore(nth(start, 1_500));
    for (let at = 2_000; at < 4_000; at += 1) put(queue, nth(start, at), at);
    for (let at = 1_500; at < 4_000; at += 1) expect(valueAt(queue, nth(start, at))).toBe(at);
  });

  it('reuses a page once its rows are removed', () => {
    const queue = filled(0, PAGE_ROWS * 2);
    const page = queue.pageOf(0);
    queue.dropBefore(PAGE_ROWS);
    queue.extendTo(PAGE_ROWS * 2);
    expect(queue.pageOf(PAGE_ROWS * 2)).toBe(page);
  });

  it('does not reuse a page while it is pinned', () => {
    const queue = filled(0, PAGE_ROWS * 2);
    const held = queue.hold(10, 20);
    const page = held.chunks[0];
    queue.dropBefore(PAGE_ROWS);
    queue.extendTo(PAGE_ROWS * 2);
    expect(queue.pageOf(PAGE_ROWS * 2)).not.toBe(page);
    expect(page?.words[29]).toBe(29);
    held.release();
    queue.extendTo(PAGE_ROWS * 3);
    expect(queue.pageOf(PAGE_ROWS * 3)).toBe(page);
  });

  it('can be emptied and then start at any row', () => {
    const queue = filled(0, PAGE_ROWS);
    queue.dropBefore(PAGE_ROWS);
    put(queue, PAGE_ROWS, 7);
    expect(valueAt(queue, PAGE_ROWS)).toBe(7);
  });

  it('requires rows to be added consecutively', () => {
    const queue = filled(0, 1);
    expect(() => queue.extendTo(PAGE_ROWS * 2)).toThrow(/consecutively/);
  });
});
