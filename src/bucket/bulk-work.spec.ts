import { describe, expect, it } from '@jest/globals';
import { BulkWork } from './bulk-work.js';

/** Returns the rests that follow steps of the given durations and numbers of applied entries. */
async function restsAfter(...steps: [ms: number, entries: number][]): Promise<number[]> {
  let [now, applied] = [0, 1_000_000];
  const rests = [];
  const after = (ms, callback) => {
    rests.push(ms);
    now += ms;
    callback();
  };
  const ports = { clock: { monotonic: () => now, after }, appliedCount: () => applied };
  const work = new BulkWork(ports, { keysMax: 10 }, new AbortController().signal);
  for (const [ms, entries] of steps) {
    now += ms;
    applied += entries;
    await work.pause(0);
  }
  return rests;
}

describe('work on all keys of a bucket', () => {
  it('rests after each step while the node applies commands, up to a limit', async () => {
    expect(await restsAfter([20, 100], [10, 100], [1_000, 1_000])).toEqual([40, 20, 200]);
  });

  it('does not rest on an idle node', async () => {
    expect(await restsAfter([20, 0], [20, 1])).toEqual([]);
  });
});
