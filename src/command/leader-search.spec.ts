import { beforeEach, describe, expect, it } from '@jest/globals';
import { MetadError, type ErrorCode } from '@metad/contract';
import { ManualClock } from '../../libs/client/src/testing/index.js';
import { LeaderSearches, searchMsMax } from './leader-search.js';

let clock: ManualClock;
let searches: LeaderSearches;
let attempts: number;
/** What every attempt is refused with; null once there is a leader. */
let refusal: MetadError | null;

const refusalOf = (code: ErrorCode) => new MetadError(code, 'not here', { partition: 3 });

beforeEach(() => {
  clock = new ManualClock();
  searches = new LeaderSearches(clock);
  attempts = 0;
  refusal = refusalOf('NO_LEADER');
});

const attempt = async (): Promise<string> => {
  attempts += 1;
  if (refusal !== null) throw refusal;
  return 'done';
};

/** What became of a request so far. */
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
    'waits through %s until a leader takes it',
    async (code) => {
      refusal = refusalOf(code);
      const request = follow(searches.through(attempt));
      await clock.advance(1_500);
      expect(request.answer).toBe('waiting');
      refusal = null;
      await clock.advance(50);
      expect(request.answer).toBe('done');
      expect(searches.size).toBe(0);
    },
  );

  it('is refused when its time is up, and never told to ask another node', async () => {
    refusal = refusalOf('NOT_LEADER');
    const request = follow(searches.through(attempt));
    await clock.advance(searchMsMax - 1);
    expect(request.answer).toBe('waiting');
    await clock.advance(50);
    expect(request.answer).toMatch(/^NO_LEADER 20[0-4]\d$/);
  });

  it('learns at once of any other refusal', async () => {
    refusal = new MetadError('VERSION_CONFLICT', 'is 7');
    const request = follow(searches.through(attempt));
    await clock.advance(0);
    expect([request.answer, attempts]).toEqual(['VERSION_CONFLICT undefined', 1]);
  });

  it('does not wait beyond its own deadline', async () => {
    let end = '';
    const search = searches.begin(new Date(clock.now() + 300).toISOString());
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
  it('ask one at a time, and all follow the first that is taken', async () => {
    const requests = Array.from({ length: 1_000 }, () => follow(searches.through(attempt)));
    await clock.advance(0);
    expect(attempts).toBe(1_000);
    await clock.advance(1_000);
    expect(attempts).toBeLessThanOrEqual(1_050);
    refusal = null;
    await clock.advance(20);
    expect(requests.filter(({ answer }) => answer === 'done')).toHaveLength(1_000);
  });

  it('are refused at once beyond what a node keeps', async () => {
    const requests = Array.from({ length: 16_388 }, () => follow(searches.through(attempt)));
    await clock.advance(0);
    const refused = requests.filter(({ answer }) => answer === 'NO_LEADER 0');
    expect([refused.length, searches.size]).toEqual([4, 16_384]);
  });

  it('are all refused when the node can hand nothing on', async () => {
    const requests = [1, 2].map(() => follow(searches.through(attempt)));
    await clock.advance(10);
    searches.stop();
    requests.push(follow(searches.through(attempt)));
    await clock.advance(0);
    expect(requests.map(({ answer }) => answer)).toEqual([
      'NO_LEADER 10',
      'NO_LEADER 10',
      'NO_LEADER 0',
    ]);
  });
});
