import { expect, it } from '@jest/globals';
import { DEFAULT_NODE_LIMITS } from '../node-options.js';
import { StartupReplay } from './startup-replay.js';

/** Replays one batch of entries that take 30 ms each. Returns the indexes and turns, in order. */
async function replay(stopsAfter = Infinity) {
  const events: unknown[] = [];
  const entries = [1, 2, 3, 4, 5].map((index) => ({ index }));
  let applied = 0;
  const apply = ({ index }) => {
    events.push((applied = index));
    if (index === stopsAfter) partition.state = 'stopped';
  };
  const partition: any = {
    machine: { apply, appliedIndex: () => applied },
    stored: { entries: () => entries },
    trackTask: (task) => task,
  };
  const next = (callback: () => void) => {
    events.push('turn');
    setImmediate(callback);
  };
  const options: any = { clock: { monotonic: () => applied * 30 }, turns: { next } };
  await new Promise((resolve, reject) => {
    const host = { onInstalled: resolve, onFailed: (_partition, error: Error) => reject(error) };
    new StartupReplay(options, DEFAULT_NODE_LIMITS, host).begin(partition, 5 as never);
  });
  return events;
}

it('lets the event loop turn within a batch of costly entries', async () => {
  expect(await replay()).toEqual([1, 2, 'turn', 3, 4, 'turn', 5, 'turn']);
});

it('applies no entry to a partition that was stopped during a pause', async () => {
  expect(await replay(2)).toEqual([1, 2, 'turn']);
});
