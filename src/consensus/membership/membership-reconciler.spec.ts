import { beforeEach, describe, expect, it } from '@jest/globals';
import {
  decideSystemCommand,
  diskIdsOfMembers,
  type SystemCommand,
  type SystemState,
} from '@metad/state-machine';
import { asPartitionId, asRaftTerm, type PartitionId } from '@metad/foundation';
import type { JoinHandshake, DesiredReplicaSet } from '@metad/raft';
import type { Logger } from '../../common/logger.js';
import type { ConsensusService } from '../consensus.service.js';
import type { PartitionStateMachines } from '../state/partition-state-machines.js';
import { MembershipReconciler } from './membership-reconciler.js';
import { ReplicaMover } from '../placement/replica-mover.js';

const disks = { n1: 'a', n2: 'b', n3: 'c' };
const one = asPartitionId(1);

const stateAfter = (...commands: readonly SystemCommand[]): SystemState => {
  const began = { disks, partitions: 1 };
  const first = { type: 'InitCluster', clusterId: 'c', incarnation: 'i', began } as const;
  let state: SystemState | null = null;
  for (const command of [first, ...commands]) ({ state } = decideSystemCommand(state, command));
  return state as unknown as SystemState;
};

// The node under test is n1, which leads both partitions. The other nodes exist only as replies to
// its greetings.
describe('the members, as managed by a leader', () => {
  let state: SystemState;
  let peers: JoinHandshake[];
  let proposed: SystemCommand[];
  let moved: [PartitionId, DesiredReplicaSet][];
  let linearized: PartitionId[];
  let at: number;
  let round: () => Promise<void>;
  let membership: MembershipReconciler;
  let fatal: Error[];
  let asked: number;
  let marked: string[];

  const hello = (node: string, forgotten: readonly string[] = []): JoinHandshake => ({
    node,
    cluster: 'c',
    members: ['n1', 'n2', 'n3'],
    partitions: 1,
    asOf: 5,
    identity: disks[node as 'n1'],
    hasLog: true,
    disks: diskIdsOfMembers(state),
    forgotten,
    began: state.began,
    incarnation: state.incarnation,
  });

  const waiting = (node: string, identity: string): JoinHandshake => ({
    ...hello(node),
    identity,
    hasLog: false,
  });

  beforeEach(() => {
    marked = [];
    [state, proposed, moved, linearized, at, fatal] = [stateAfter(), [], [], [], 1, []];
    [peers, asked] = [[hello('n2'), hello('n3')], 0];
    let next: () => void = () => undefined;
    const conf = { voters: ['n1', 'n2'], votersOutgoing: [], learners: [], learnersNext: [] };
    const ports = {
      consensus: {
        ledPartitions: () => [asPartitionId(0), one],
        termOf: () => asRaftTerm(at),
        serves: () => true,
        leaderOf: () => 'n1',
        linearize: async (partition: PartitionId) => linearized.push(partition),
        proposeSystem: async (_stamp: unknown, command: SystemCommand) => {
          proposed.push(command);
          return { accepted: true, changed: true };
        },
        node: {
          self: 'n1',
          partitions: () => [asPartitionId(0), one],
          status: () => ({ state: 'running', conf, confInForce: conf }),
          moveTowards: (partition: PartitionId, wanted: DesiredReplicaSet) => {
            moved.push([partition, wanted]);
            return { kind: 'settled' };
          },
        },
      },
      machines: { system: { state: () => state }, members: { disks: diskIdsOfMembers(state) } },
      clock: {
        now: () => 1,
        monotonic: () => 1,
        after: (_ms: number, callback: () => void) => ((next = callback), () => undefined),
      },
      logger: {
        debug: ({ err }: { err: Error }) => {
          throw err;
        },
      } as unknown as Logger,
      handshake: {
        hello: () => hello('n1', Object.values(state.forgotten ?? {})),
        markSuperseded: async (reason: string) => void marked.push(reason),
        announcements: { publish: () => undefined, subscribe: () => undefined } as never,
        greetAll: async () => {
          asked += 1;
          return peers;
        },
      },
      faults: { report: (error: Error) => void fatal.push(error) },
    };
    membership = new MembershipReconciler(
      ports.consensus as unknown as ConsensusService,
      ports.machines as unknown as PartitionStateMachines,
      ports.handshake,
      ports.faults,
      ports.clock,
      ports.logger,
      new ReplicaMover(
        ports.consensus as never,
        {} as never,
        {} as never,
        ports.clock,
        ports.logger,
      ),
      { advance: async () => undefined },
      { check: async () => undefined },
    );
    membership.start();
    round = async () => {
      next();
      await new Promise((resolve) => setImmediate(resolve));
    };
  });

  it('are checked once in each term, after a read of partition 0', async () => {
    await round();
    await round();
    expect([moved.length, linearized]).toEqual([2, [0]]);
    at = 2;
    await round();
    expect([moved.length, linearized]).toEqual([4, [0, 0]]);
  });

  it('get a new disk only when all have recorded that the old one is gone', async () => {
    const gone = [
      { type: 'DismissMember', node: 'n3', returns: true },
      { type: 'ForgetDisk', node: 'n3', disk: 'c' },
    ] as const;
    state = stateAfter(...gone);
    peers = [hello('n2'), waiting('n3', 'new')];
    membership.recordHello({ node: 'n3', identity: 'new', hasLog: false });
    await round();
    expect(proposed).toEqual([]);
    peers = [hello('n2', ['c']), waiting('n3', 'new')];
    await round();
    expect(proposed).toEqual([{ type: 'AdmitDisk', node: 'n3', disk: 'new' }]);
  });

  it('never get back a replaced disk that had asked to join moments before', async () => {
    membership.recordHello({ node: 'n3', identity: 'c', hasLog: false });
    state = stateAfter(
      { type: 'DismissMember', node: 'n3', returns: true },
      { type: 'ForgetDisk', node: 'n3', disk: 'c' },
    );
    peers = [hello('n2', ['c']), waiting('n3', 'c')];
    await round();
    expect(proposed).toEqual([]);
    const admission = { type: 'AdmitDisk', node: 'n3', disk: 'c' } as const;
    const refusalAt = (featureLevel: number) =>
      decideSystemCommand({ ...state, featureLevel }, admission).refusal?.rule;
    expect([refusalAt(2), refusalAt(3)]).toEqual([undefined, 'disk-removed']);
  });

  it('do not admit a disk that was lost or exchanged after it asked to join', async () => {
    state = stateAfter({ type: 'ExpectMember', node: 'n4' });
    membership.recordHello({ node: 'n4', identity: 'd', hasLog: false });
    await round();
    peers = [waiting('n4', 'e')];
    await round();
    expect(proposed).toEqual([]);
    peers = [waiting('n4', 'd')];
    await round();
    expect(proposed).toEqual([{ type: 'AdmitDisk', node: 'n4', disk: 'd' }]);
  });

  it('are forgotten when no partition includes them', async () => {
    state = stateAfter({ type: 'DismissMember', node: 'n2', returns: false });
    await round();
    expect(proposed).toEqual([]); // Both partitions still include the leaving node.
    state = stateAfter({ type: 'DismissMember', node: 'n3', returns: false });
    await round();
    expect(proposed).toEqual([{ type: 'ForgetDisk', node: 'n3', disk: 'c' }]);
  });

  it('do not admit a node that has a log or is not expected', async () => {
    membership.recordHello({ node: 'n4', identity: 'd', hasLog: true });
    expect(membership.joiningNodes()).toEqual([]);
    membership.recordHello({ node: 'n4', identity: 'd', hasLog: false });
    await round();
    expect([membership.joiningNodes().length, proposed]).toEqual([1, []]);
  });

  it('cause this node to stop when a new incarnation excludes it', async () => {
    const since = { incarnation: 'ii', former: ['i'] };
    await round();
    expect(fatal).toEqual([]);
    membership.recordHello({ node: 'n2', identity: 'new', hasLog: true, former: ['i'] });
    peers = [{ ...hello('n2'), identity: 'new', disks: { n2: 'new' }, ...since }];
    await round();
    expect(fatal).toEqual([expect.objectContaining({ name: 'NotAdmitted' })]);
    expect(marked).toEqual([fatal[0]?.message]);
  });

  it('are greeted periodically if they belong to a former incarnation', async () => {
    for (let count = 0; count < 11; count += 1) await round();
    expect(asked).toBe(0);
    state = { ...stateAfter(), former: ['h'] };
    for (let count = 0; count < 11; count += 1) await round();
    expect(asked).toBe(2);
  });
});
