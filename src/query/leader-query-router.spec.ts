import { describe, expect, it } from '@jest/globals';
import { MetadError, type QueryReply } from '@metad/contract';
import { ManualClock } from '../../libs/client/src/testing/index.js';
import { LeaderWaitQueue } from '../command/leader-wait-queue.js';
import { LeaderQueryRouter } from './leader-query-router.js';

const names = { namespace: 'prod', query: 'GetResource' };
const request = Buffer.from('{}');
const fromLeader = { item: { node: 'a' }, position: 'm1.aa.3.1', lagMs: 0 };
const refused = async (): Promise<QueryReply> => {
  throw new MetadError('NO_LEADER', 'no leader confirmed the read', { partition: 3 });
};

/**
 * Creates a node whose replica may have stopped, and records the requests forwarded to the leader.
 */
function lookUps(isCutOff: boolean) {
  const clock = new ManualClock();
  const asked: unknown[] = [];
  const forward = async (...question: unknown[]): Promise<Uint8Array> => {
    asked.push(question.slice(0, 3));
    return Buffer.from(JSON.stringify(fromLeader));
  };
  const leaderWaitQueue = new LeaderWaitQueue(clock);
  const consensus = { node: { status: () => ({ state: isCutOff ? 'stopped' : 'running' }) } };
  const leaders = new LeaderQueryRouter(leaderWaitQueue, { forward } as never, consensus as never);
  return { clock, asked, leaders };
}

describe('a look-up that this node cannot confirm', () => {
  it('is answered by the leader when the replica here has stopped', async () => {
    const { leaders, asked } = lookUps(true);
    const answer = await leaders.run(refused, names, true, request);
    expect(answer).toEqual(fromLeader);
    expect(asked).toEqual([[3, 'query', names]]);
  });

  it.each([
    ['the replica here takes part', false, true],
    ['several partitions answer it', true, false],
  ])('waits for a leader when %s', async (_when, isCutOff, isLookUp) => {
    const { clock, leaders, asked } = lookUps(isCutOff);
    const answer = leaders.run(refused, names, isLookUp, request);
    const ended = expect(answer).rejects.toMatchObject({ code: 'NO_LEADER' });
    await clock.advance(2_100);
    await ended;
    expect(asked).toEqual([]);
  });
});
