import { describe, expect, it } from '@jest/globals';
import { ROW_NUMBER_WRAP_MASK } from './paged-row-queue.js';
import { NO_ROW, RowIndex } from './row-index.js';

const HASHES = 300;
const hashOf = (row: number): number => Math.imul(row % HASHES, 0x85ebca6b);

function found(index: RowIndex, hash: number): number[] {
  const rows: number[] = [];
  for (let link = index.first(hash); link !== NO_ROW; link = index.after(link)) rows.push(link - 1);
  return rows.sort((a, b) => a - b);
}

describe('the row hash index', () => {
  it.each([0, 100, ROW_NUMBER_WRAP_MASK - 700])(
    'finds every stored row, starting at row %i',
    (start) => {
      const index = new RowIndex();
      const held = new Set<number>();
      for (let at = 0; at < 3_000; at += 1) {
        const row = (start + at) & ROW_NUMBER_WRAP_MASK;
        index.add(row, hashOf(row));
        held.add(row);
        if (at % 3 !== 0) continue;
        const oldest = held.values().next().value as number;
        index.remove(oldest);
        held.delete(oldest);
      }
      expect(index.size).toBe(held.size);
      for (let row = 0; row < HASHES; row += 1) {
        const hash = hashOf(row);
        const same = [...held].filter((other) => hashOf(other) === hash).sort((a, b) => a - b);
        expect(found(index, hash)).toEqual(same);
      }
    },
  );
});
