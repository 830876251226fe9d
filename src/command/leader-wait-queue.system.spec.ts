import { beforeEach, describe, expect, it } from '@jest/globals';
import { MetadError, type ErrorCode } from '@metad/contract';
import { ManualClock } from '../../libs/client/src/testing/index.js';
import { LeaderWaitQueue, leaderSearchTimeoutMs } from './leader-wait-queue.js';

let clock: ManualClock;
let leaderWaitQueue: LeaderWaitQueue;
let attempts: number;
/** The error that every attempt throws, or null once there is a leader. */
let refusal: MetadError | null;

const refusalOf = (code: ErrorCode) => new MetadError(code, 'not here', { partition: 3 });

beforeEach(() => {
  clock = new ManualClock();
  leaderWaitQueue = new LeaderWaitQueue(clock);
  attempts = 0;
  refusal = refusalOf('NO_LEADER');
});

const attempt = async (): Promise<string> => {
  attempts += 1;
  if (refusal !== null) throw refusal;
  return 'done';
};

/** Tracks the current outcome of a request. */
function follow(request: Promise<string>): { answer: string } {
  const seen = { answer: 'waiting' };
  request.then(
    (answer) => (seen.answer = answer),
    (error: MetadError) => (seen.answer = `${error.code} ${String(error.details['searchedMs'])}`),
  );
  return seen;
}

describe('a request without a leader', () => {
  it.each(['NO_LEADER', 'NOT_LEADER', 'PARTITION_MOVED'] as const)(
    'is retried after %s until a leader accepts it',
    async (code) => {
      refusal = refusalOf(code);
      const request = follow(leaderWaitQueue.withRetries(attempt));
      await clock.advance(1_500);
      expect(request.answer).toBe('waiting');
      refusal = null;
      await clock.advance(50);
      expect(request.answer).toBe('done');
      expect(leaderWaitQueue.size).toBe(0);
    },
  );

  it('fails when its time is up, and never with NOT_LEADER', async () => {
    refusal = refusalOf('NOT_LEADER');
    const request = follow(leaderWaitQueue.withRetries(attempt));
    await clock.advance(leaderSearchTimeoutMs - 1);
    expect(request.answer).toBe('waiting');
    await clock.advance(50);
    expect(request.answer).toMatch(/^NO_LEADER 20[0-4]\d$/);
  });

  it('fails at once on any other error', async () => {
    refusal = new MetadError('VERSION_CONFLICT', 'is 7');
    const request = follow(leaderWaitQueue.withRetries(attempt));
    await clock.advance(0);
    expect([request.answer, attempts]).toEqual(['VERSION_CONFLICT undefined', 1]);
  });

  it('does not wait beyond its own deadline', async () => {
    let end = '';
    const search = leaderWaitQueue.begin(new Date(clock.now() + 300).toISOString());
    const again = (): void =>
      search.refused(refusalOf('NO_LEADER'), again, (error) => {
        end = error.code;
      });
    again();
    await clock.advance(290);
    expect(end).toBe('');
    await clock.advance(50);
    expect(end).toBe('NO_LEADER');
  });
});

describe('many requests without a leader', () => {
  it('are retried one at a time, and all together once one succeeds', async () => {
    const requests = Array.from({ length: 1_000 }, () =>
      follow(leaderWaitQueue.withRetries(attempt)),
    );
    await clock.advance(0);
    expect(attempts).toBe(1_000);
    await clock.advance(1_000);
    expect(attempts).toBeLessThanOrEqual(1_050);
    refusal = null;
    await clock.advance(20);
    expect(requests.filter(({ answer }) => answer === 'done')).toHaveLength(1_000);
  });

  it('are rejected at once when the wait queue is full', async () => {
    const requests = Array.from({ length: 16_388 }, () =>
      follow(leaderWaitQueue.withRetries(attempt)),
    );
    await clock.advance(0);
    const refused = requests.filter(({ answer }) => answer === 'NO_LEADER 0');
    expect([refused.length, leaderWaitQueue.size]).toEqual([4, 16_384]);
  });

  it('are all rejected when the node stops forwarding', async () => {
    const requests = [1, 2].map(() => follow(leaderWaitQueue.withRetries(attempt)));
    await clock.advance(10);
    leaderWaitQueue.stop();
    requests.push(follow(leaderWaitQueue.withRetries(attempt)));
    await clock.advance(0);
    expect(requests.map(({ answer }) => answer)).toEqual([
      'NO_LEADER 10',
      'NO_LEADER 10',
      'NO_LEADER 0',
    ]);
  });
});
