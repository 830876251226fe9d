import { describe, expect, it } from '@jest/globals';
import { VirtualTime } from '../../../../test/integration/raft/test-time.js';
import { copiesMax, firstReply } from './first-reply.js';

/** Sends a request of which only the copy with the number `answered` reaches a running node. */
async function request(answered: number) {
  const time = new VirtualTime();
  let copies = 0;
  const outcome = firstReply(time.clock, 10_000, () => {
    copies += 1;
    if (copies === answered) return Promise.resolve('reply');
    return new Promise((_, reject) => time.clock.after(10_000, () => reject(new Error('timeout'))));
  }).catch((error: Error) => error.message);
  await time.pass(30_000);
  return [await outcome, copies];
}

describe('a request that may reach a frozen node', () => {
  it.each([1, 5])('is repeated until copy %d is answered', async (answered) => {
    expect(await request(answered)).toEqual(['reply', answered]);
  });

  it('times out if no node answers', async () => {
    expect(await request(Infinity)).toEqual(['timeout', copiesMax]);
  });
});
