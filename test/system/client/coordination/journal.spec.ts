import { describe, expect, it } from '@jest/globals';
import { findEarlyStarts, findSafetyViolations, Journal } from './journal.js';

function holdOf(
  worker: string,
  fence: number,
  start: number,
  live: number[],
  end?: number,
  resource = 'shard:s1',
) {
  const journal = new Journal(worker);
  journal.add({ type: 'start', at: start, hold: 0, resource, fence });
  for (const at of live) journal.add({ type: 'live', at, holds: [0] });
  if (end !== undefined) journal.add({ type: 'end', at: end, hold: 0 });
  return journal.holds[0]!;
}

describe('the checker of the coordination tests', () => {
  it('accepts successive holds, and simultaneous holds of different resources', () => {
    const holds = [
      holdOf('w2', 8, 30, [30, 40]),
      holdOf('w1', 7, 10, [10, 20], 25),
      holdOf('w3', 1, 10, [10, 40], 45, 'shard:s2'),
    ];
    expect(findSafetyViolations(holds)).toEqual([]);
    expect(findEarlyStarts(holds)).toEqual([]);
  });

  it('finds a signal that is live again after later holders have come and gone', () => {
    const holds = [
      holdOf('w1', 7, 10, [10, 90]),
      holdOf('w2', 8, 30, [30], 35),
      holdOf('w3', 9, 40, [40], 45),
    ];
    expect(findSafetyViolations(holds)).toEqual([
      'shard:s1: w1 (fence 7) and then w2 (fence 8): both signals were live',
      'shard:s1: w1 (fence 7) and then w3 (fence 9): both signals were live',
    ]);
  });

  it.each([6, 7])('finds the fence %i after the fence 7', (fence) => {
    expect(
      findSafetyViolations([holdOf('w1', 7, 10, [10]), holdOf('w2', fence, 30, [30])]),
    ).toEqual([`shard:s1: w1 (fence 7) and then w2 (fence ${fence}): the fence did not rise`]);
  });

  it('finds a handler that starts while the previous handler is cleaning up', () => {
    const holds = [holdOf('w1', 7, 10, [10, 20], 35), holdOf('w2', 8, 30, [30])];
    expect(findSafetyViolations(holds)).toEqual([]);
    expect(findEarlyStarts(holds)).toEqual([
      'shard:s1: w2 (fence 8) started before w1 (fence 7) ended',
    ]);
  });
});
