import { expect, it } from '@jest/globals';
import { PredecessorWaits } from './predecessor-waits.js';

function start() {
  const timers = new Set<() => void>();
  const after = (_ms, callback) => (timers.add(callback), () => timers.delete(callback));
  return { timers, waits: new PredecessorWaits({ after }) };
}

it('starts commands that arrive in reverse in their order', async () => {
  const { waits, timers } = start();
  const started = [];
  const arrive = async (id, after) => {
    if (after.length > 0) expect(await waits.waitFor(after)).toBe(true);
    waits.start(id);
    started.push(id);
  };
  await Promise.all([arrive('c', ['a', 'b']), arrive('b', ['a']), arrive('a', [])]);
  expect(started).toEqual(['a', 'b', 'c']);
  expect(timers.size).toBe(0);
});

it('gives up on a command that does not arrive', async () => {
  const { waits, timers } = start();
  const waiting = waits.waitFor(['a', 'b']);
  waits.start('a');
  for (const timer of timers) timer();
  expect(await waiting).toBe(false);
  waits.end('a');
  expect(waits.hasStarted('a')).toBe(false);
});
