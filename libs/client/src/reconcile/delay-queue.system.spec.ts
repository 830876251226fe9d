import { expect, it } from '@jest/globals';
import { seededRandom } from '@metad/foundation';
import { ManualClock } from '../testing/manual-clock.js';
import { DelayQueue } from './delay-queue.js';

it('releases each id exactly at its latest delay, through random changes', async () => {
  const random = seededRandom(1);
  const clock = new ManualClock();
  const dueAt = new Map();
  const queue = new DelayQueue(clock, (id) => {
    expect(dueAt.get(id)).toBe(clock.now());
    dueAt.delete(id);
  });
  for (let step = 0; step < 3_000; step += 1) {
    const [id, delayMs] = [`${random.below(100)}`, random.below(200)];
    if (step % 4 === 0) for (const each of [dueAt, queue]) each.delete(id);
    else {
      dueAt.set(id, clock.now() + delayMs);
      queue.set(id, null, delayMs);
    }
    if (step % 20 === 0) await clock.advance(10);
  }
  await clock.advance(200);
  expect(dueAt.size).toBe(0);
});
