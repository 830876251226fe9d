import { describe, expect, it } from '@jest/globals';
import { PagedRowQueue, ROWS_PER_PAGE, ROW_NUMBER_WRAP_MASK } from './paged-row-queue.js';

const nth = (start: number, at: number): number => (start + at) & ROW_NUMBER_WRAP_MASK;

function filled(start: number, count: number): PagedRowQueue {
  const queue = new PagedRowQueue(4);
  for (let at = 0; at < count; at += 1) put(queue, nth(start, at), at);
  return queue;
}

function put(queue: PagedRowQueue, row: number, value: number): void {
  queue.extendTo(row);
  queue.pageOf(row).words[row & (ROWS_PER_PAGE - 1)] = value;
}

const valueAt = (queue: PagedRowQueue, row: number): number | undefined =>
  queue.pageOf(row).words[row & (ROWS_PER_PAGE - 1)];

describe('a page queue', () => {
  it.each([0, 100, ROW_NUMBER_WRAP_MASK - 700])(
    'keeps rows in place, starting at row %i',
    (start) => {
      const queue = filled(start, 2_000);
      queue.dropBefore(nth(start, 1_500));
      for (let at = 2_000; at < 4_000; at += 1) put(queue, nth(start, at), at);
      for (let at = 1_500; at < 4_000; at += 1) expect(valueAt(queue, nth(start, at))).toBe(at);
    },
  );

  it('reuses a page once its rows are removed', () => {
    const queue = filled(0, ROWS_PER_PAGE * 2);
    const page = queue.pageOf(0);
    queue.dropBefore(ROWS_PER_PAGE);
    queue.extendTo(ROWS_PER_PAGE * 2);
    expect(queue.pageOf(ROWS_PER_PAGE * 2)).toBe(page);
  });

  it('does not reuse a page while it is pinned', () => {
    const queue = filled(0, ROWS_PER_PAGE * 2);
    const held = queue.hold(10, 20);
    const page = held.chunks[0];
    queue.dropBefore(ROWS_PER_PAGE);
    queue.extendTo(ROWS_PER_PAGE * 2);
    expect(queue.pageOf(ROWS_PER_PAGE * 2)).not.toBe(page);
    expect(page?.words[29]).toBe(29);
    held.release();
    queue.extendTo(ROWS_PER_PAGE * 3);
    expect(queue.pageOf(ROWS_PER_PAGE * 3)).toBe(page);
  });

  it('can be emptied and then start at any row', () => {
    const queue = filled(0, ROWS_PER_PAGE);
    queue.dropBefore(ROWS_PER_PAGE);
    put(queue, ROWS_PER_PAGE, 7);
    expect(valueAt(queue, ROWS_PER_PAGE)).toBe(7);
  });

  it('requires rows to be added consecutively', () => {
    const queue = filled(0, 1);
    expect(() => queue.extendTo(ROWS_PER_PAGE * 2)).toThrow(/consecutively/);
  });
});
