import { beforeEach, expect, it } from '@jest/globals';
import { ManualClock } from '../../libs/client/src/testing/index.js';
import { RateLimiter } from './rate-limiter.js';
import { ResourceLoad } from './resource-load.js';

let clock: ManualClock;
let perSecond: number;
let pace: RateLimiter;
/** Creates a rate limiter and records the started and rejected operations by namespace. */
let begun: string[];
let refused: string[];

beforeEach(() => {
  clock = new ManualClock();
  perSecond = 100;
  pace = new RateLimiter(
    new ResourceLoad('commands', clock),
    { quota: 'commandsPerSecond', of: () => perSecond },
    clock,
  );
  [begun, refused] = [[], []];
});

function come(namespace: string, times = 1): void {
  for (let count = 0; count < times; count += 1) {
    const turn = pace.wait(namespace);
    if (turn === null) begun.push(namespace);
    else
      turn.then(
        () => begun.push(namespace),
        (error: Error) => refused.push(error.message),
      );
  }
}

it('allows a burst, and then the configured number per second', async () => {
  come('a', 150);
  expect(begun).toHaveLength(11);
  await clock.advance(1_000);
  expect(begun).toHaveLength(111);
  await clock.advance(1_000);
  expect(begun).toHaveLength(150);
});

it('delays only the namespace that exceeds its rate', () => {
  come('a', 150);
  come('b');
  expect(begun.at(-1)).toBe('b');
});

it('rejects an operation that would wait too long, after the maximum wait', async () => {
  come('a', 300);
  await clock.advance(1_900);
  expect(refused).toEqual([]);
  await clock.advance(200);
  expect(refused).toHaveLength(300 - begun.length);
  expect(refused[0]).toBe(
    'namespace a exceeds its limit of 100 commands per second on a node (quota commandsPerSecond)',
  );
  expect(begun).toHaveLength(211);
});

it('uses the current quota, including a quota of zero', async () => {
  perSecond = 0;
  come('a');
  await clock.advance(2_000);
  expect(refused).toHaveLength(1);
  perSecond = 1;
  come('a');
  expect(begun).toEqual(['a']);
});

it('forgets idle namespaces, but none that has to wait', async () => {
  perSecond = 1;
  come('a', 2);
  for (let count = 0; count < 1_500; count += 1) come(`n${count}`);
  await clock.advance(500);
  come('a');
  expect(begun.filter((name) => name === 'a')).toHaveLength(1);
  await clock.advance(1_500);
  expect(begun.filter((name) => name === 'a')).toHaveLength(3);
});

it('starts operations in order of arrival, even if its timers fire late and in reverse', async () => {
  const [timers, order] = [[], []];
  let now = 0;
  const lateClock = { monotonic: () => now, after: (_, fire) => timers.push(fire) };
  const limits = { quota: 'commandsPerSecond', of: () => 5 };
  const limiter = new RateLimiter(new ResourceLoad('commands', lateClock), limits, lateClock);
  const start = (id) => void Promise.resolve(limiter.wait('a')).then(() => order.push(id));
  [1, 2, 3].forEach(start);
  now = 1_000;
  start(4);
  for (const fire of timers.reverse()) fire();
  await clock.advance(0);
  expect(order).toEqual([1, 2, 3, 4]);
});
