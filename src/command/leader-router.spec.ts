import { describe, expect, it } from '@jest/globals';
import { MetadError } from '@metad/contract';
import { ManualClock } from '../../libs/client/src/testing/index.js';
import { proposalDroppedError } from '../consensus/proposal-outcome.js';
import { LeaderRouter } from './leader-router.js';
import { LeaderWaitQueue, leaderSearchTimeoutMs } from './leader-wait-queue.js';

/** Creates the router of node n1. An operation replies with the node and the partition that ran it. */
function createRouter(leaders: Record<number, string>) {
  const clock = new ManualClock();
  const consensus = { node: { self: 'n1' }, leaderOf: (partition) => leaders[partition] ?? null };
  const router = new LeaderRouter(consensus, new LeaderWaitQueue(clock));
  const state = { partition: 1, errors: {} as Record<string, Error>, calls: [] as string[] };
  const perform = async (node: string, partition: number, call: string) => {
    state.calls.push(call);
    if (state.errors[node]) throw state.errors[node];
    if (leaders[partition] !== node) throw proposalDroppedError(partition, 'notLeader', null);
    return `${node} ${partition}`;
  };
  const run = () =>
    router
      .run(() => {
        const { partition } = state;
        return {
          partition,
          runLocally: () => perform('n1', partition, 'local'),
          sendTo: (leader) => perform(leader, partition, `to ${leader}`),
        };
      })
      .catch((error: unknown) => error);
  return { clock, state, run };
}

describe('an operation for the leader of a partition', () => {
  it.each([
    ['n1', 'local'],
    ['n2', 'to n2'],
  ])('runs once if %s leads', async (leader, call) => {
    const { state, run } = createRouter({ 0: 'n3', 1: leader });
    expect(await run()).toBe(`${leader} 1`);
    expect(state.calls).toEqual([call]);
  });

  it.each([
    ['n1', 'local'],
    ['n2', 'to n2'],
  ])('is sent to no other node until %s has been elected', async (leader, call) => {
    const leaders = {};
    const { clock, state, run } = createRouter(leaders);
    const reply = run();
    await clock.advance(100);
    expect(new Set(state.calls.splice(0))).toEqual(new Set(['local']));
    leaders[1] = leader;
    await clock.advance(100);
    expect(await reply).toBe(`${leader} 1`);
    expect(state.calls).toEqual([call]);
  });

  it('goes to the next leader if the first does not answer', async () => {
    const leaders = { 1: 'n2' };
    const { clock, state, run } = createRouter(leaders);
    state.errors.n2 = new MetadError('NO_LEADER', 'node n2 does not answer');
    const reply = run();
    leaders[1] = 'n3';
    await clock.advance(100);
    expect(await reply).toBe('n3 1');
    expect(state.calls).toEqual(['to n2', 'to n3']);
  });

  it('finds its partition again for each attempt', async () => {
    const { clock, state, run } = createRouter({ 2: 'n3' });
    const reply = run();
    state.partition = 2;
    await clock.advance(100);
    expect(await reply).toBe('n3 2');
  });

  it.each([
    ['n1', new MetadError('OUTCOME_UNKNOWN', 'the entry was not committed in time')],
    ['n2', new MetadError('OUTCOME_UNKNOWN', 'the leader did not answer')],
    ['n2', new MetadError('OVERLOADED', 'too many requests')],
    ['n1', new TypeError('a bug')],
  ])('is not repeated if %s fails with %s', async (leader, error) => {
    const { clock, state, run } = createRouter({ 1: leader });
    state.errors[leader] = error;
    const reply = run();
    await clock.advance(leaderSearchTimeoutMs);
    expect(await reply).toBe(error);
    expect(state.calls).toHaveLength(1);
  });

  it('fails with NO_LEADER if no leader is elected in time', async () => {
    const { clock, run } = createRouter({});
    const reply = run();
    await clock.advance(leaderSearchTimeoutMs);
    expect(await reply).toMatchObject({
      code: 'NO_LEADER',
      details: { partition: 1, searchedMs: leaderSearchTimeoutMs },
    });
  });
});
