import { describe, expect, it } from '@jest/globals';
import { asPartitionId, asRaftTerm } from '@metad/foundation';
import type { DesiredReplicaSet } from '@metad/raft';
import { isMoving, placementOf, type SystemCommand } from '@metad/state-machine';
import { ReplicaMover } from './replica-mover.js';
import { PlacedCluster } from './testing/placed-cluster.js';

const one = asPartitionId(1);

/** Returns the leader n1 of partition 1, whose replica on n3 is moving to n4. */
function movingLeader() {
  const cluster = new PlacedCluster([undefined, undefined, undefined, undefined], 1, 3);
  const target = ['n1', 'n2', 'n4'];
  cluster.apply({ type: 'MoveReplicas', moves: [{ partition: 1, from: [0, 0], target }] });
  const raft = {
    conf: {
      voters: ['n1', 'n2', 'n3'],
      learners: [],
      votersOutgoing: [],
      learnersNext: [],
    } as object,
    term: 1,
    match: 10,
    readIndex: 10,
    isComplete: false,
    now: 0,
    whileConfirming: (): unknown => undefined,
  };
  const node = {
    self: 'n1',
    status: () => ({
      self: 'n1',
      conf: raft.conf,
      confInForce: raft.conf,
      confInForceIndex: 10,
      commit: 10,
      progress: new Map([['n4', { match: raft.match }]]),
    }),
    moveTowards: async (_partition: number, wanted: DesiredReplicaSet) => {
      raft.conf = { ...raft.conf, ...wanted };
      return { kind: 'settled' };
    },
  };
  const consensus = {
    node,
    serves: () => true,
    leaderOf: () => 'n1',
    termOf: () => raft.term,
    linearize: async () => (raft.whileConfirming(), raft.readIndex),
    proposeSystem: async (_stamp: unknown, command: SystemCommand) => cluster.apply(command),
  };
  const mover = new ReplicaMover(
    consensus as never,
    { isComplete: async () => raft.isComplete, progress: () => [] },
    {} as never,
    { now: () => raft.now, monotonic: () => raft.now } as never,
    { debug: () => undefined } as never,
  );
  const run = async () => {
    for (let round = 0; round < 4; round += 1, raft.now += 1_000) {
      await mover.advance(cluster.state, one, asRaftTerm(raft.term));
      await new Promise((resolve) => setImmediate(resolve));
    }
  };
  return { cluster, raft, run, report: () => mover.report(cluster.state, one), target };
}

describe('the leader of a moving partition', () => {
  it('keeps the old replica as a learner until the new one is complete', async () => {
    const { cluster, raft, run, report, target } = movingLeader();
    raft.match = 4;
    await run();
    const progress = { done: 4, total: 10 };
    expect(report()).toMatchObject({ step: 'catching-up', waitingFor: ['n4'], progress });
    raft.match = 10;
    await run();
    expect(report()).toMatchObject({ voters: target, learners: ['n3'], step: 'copying-history' });
    expect(isMoving(cluster.state, one)).toBe(true);
    raft.isComplete = true;
    await run();
    expect(report()).toMatchObject({ voters: target, learners: [] });
    expect(placementOf(cluster.state, one)).toMatchObject({ holders: target, settledIndex: 10 });
  });

  it('settles nothing while the final configuration is uncommitted', async () => {
    const { cluster, raft, run } = movingLeader();
    Object.assign(raft, { isComplete: true, readIndex: 9 });
    await run();
    expect(isMoving(cluster.state, one)).toBe(true);
  });

  it('settles nothing if it turns out to be deposed', async () => {
    const { cluster, raft, run } = movingLeader();
    Object.assign(raft, { isComplete: true, whileConfirming: () => (raft.term += 1) });
    await run();
    expect(isMoving(cluster.state, one)).toBe(true);
  });
});
