import { expect, it } from '@jest/globals';
import { PredecessorWaits } from './predecessor-waits.js';

function start() {
  const timers = new Set<() => void>();
  const after = (_ms, callback) => (timers.add(callback), () => timers.delete(callback));
  const waits = new PredecessorWaits({ after });
  const fireTimers = () => {
    for (const timer of Array.from(timers)) if (timers.delete(timer)) timer();
  };
  const waitFor = (ids) => waits.waitFor(ids, (id) => waits.hasStarted(id), true);
  return { timers, waits, fireTimers, waitFor };
}

it('starts commands that arrive in reverse in their order', async () => {
  const { waits, timers, waitFor } = start();
  const started = [];
  const arrive = async (id, after) => {
    if (after.length > 0) expect(await waitFor(after)).toBe(true);
    waits.start(id);
    started.push(id);
  };
  await Promise.all([arrive('c', ['a', 'b']), arrive('b', ['a']), arrive('a', [])]);
  expect(started).toEqual(['a', 'b', 'c']);
  expect(timers.size).toBe(0);
});

it('gives up on a command that does not arrive', async () => {
  const { waits, fireTimers, waitFor } = start();
  const waiting = waitFor(['a', 'b']);
  waits.start('a');
  fireTimers();
  expect(await waiting).toBe(false);
  waits.end('a');
  expect(waits.hasStarted('a')).toBe(false);
});

it('waits longer for a command that has arrived, until its last attempt has left', async () => {
  const { waits, timers, fireTimers, waitFor } = start();
  for (const id of ['a', 'a', 'b']) waits.enter(id);
  const waiting = [waitFor(['a']), waitFor(['b'])];
  fireTimers();
  waits.leave('a');
  waits.leave('b');
  waits.start('a');
  expect(await Promise.all(waiting)).toEqual([true, false]);
  expect(timers.size).toBe(0);
});
