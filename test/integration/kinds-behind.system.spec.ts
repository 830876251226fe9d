import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { SYSTEM_PARTITION } from '@metad/contract';
import { TransactionDriver, encodeJsonLogEntry, type SystemCommand } from '@metad/state-machine';
import type { NodeName, PartitionId } from '@metad/foundation';
import { BUILT_IN_COMPILED_KINDS } from '@metad/kinds/typescript';
import type { MemoryNetwork } from '@metad/raft/testing';
import { ClusterRecords } from '../../src/admin/cluster-records.js';
import { KindAdministration } from '../../src/admin/kind-administration.js';
import { SystemLeaderRouter } from '../../src/admin/system-leader-router.js';
import { LeaderRouter } from '../../src/command/leader-router.js';
import { LeaderWaitQueue } from '../../src/command/leader-wait-queue.js';
import type { ConsensusService } from '../../src/consensus/consensus.service.js';
import { createConsensusService } from '../../src/consensus/testing/create-consensus-service.js';
import { createLogEntryHeaderFields } from '../../src/consensus/entry-stamp.js';
import type { PeerAdminClient } from '../../src/transport/nats/peer-admin-client.js';
import { KindChangeCoordinator } from '../../src/consensus/kind-changes/kind-change-coordinator.js';
import {
  KindChangeJobRunner,
  type KindCheckRequest,
} from '../../src/consensus/kind-changes/kind-change-job-runner.js';
import { NodeTransactionPorts } from '../../src/consensus/transactions/node-transaction-ports.js';
import { KindsPropagator } from '../../src/consensus/kinds/kinds-propagator.js';
import { GPU_POOL_TEST_KIND } from '../../src/consensus/kinds/testing/applied.js';
import { KnownKinds } from '../../src/consensus/state/known-kinds.js';
import { PartitionDirectory } from '../../src/consensus/state/partition-directory.js';
import { PartitionStateMachines } from '../../src/consensus/state/partition-state-machines.js';
import type { Logger } from '../../src/common/logger.js';
import { BusyLoop } from './raft/busy-loop.js';
import type { RaftCluster } from './raft/raft-cluster.js';
import type { VirtualTime } from './raft/test-time.js';
import { startVirtualCluster } from './raft/virtual-cluster.js';

const silent = { warn: () => undefined } as unknown as Logger;
const stallMs = 30_000;

const poolOf = (sizeMax: number) => ({
  ...GPU_POOL_TEST_KIND,
  fields: { ...GPU_POOL_TEST_KIND.fields, size: { type: 'integer', min: 0, max: sizeMax } },
});
const wide = poolOf(4096);
const narrow = poolOf(100);

/** The components of one node that track and administer kinds. */
class Knowing {
  readonly kinds = new KnownKinds();
  readonly directory = new PartitionDirectory();
  readonly machines = new PartitionStateMachines();
  consensus!: ConsensusService;
  check!: KindChangeJobRunner;
  administration!: KindAdministration;

  constructor() {
    this.machines.subscribe({
      applied: () => undefined,
      restored: () => undefined,
      kindsTakenUp: (taken) => this.kinds.learn({ kinds: taken }),
      clusterChanged: (state) => {
        this.kinds.learn(state);
        this.directory.update(state);
      },
    });
  }
}

describe('a node that was stalled while a kind changed', () => {
  let cluster: RaftCluster;
  let hub: MemoryNetwork;
  let time: VirtualTime;
  let nodes: Map<NodeName, Knowing>;
  let loops: Map<NodeName, BusyLoop>;
  /**
   * Whether nodes check their records against a changed kind. While false, the change stays
   * pending.
   */
  let isChecking: boolean;

  const of = (name: NodeName): Knowing => nodes.get(name) as Knowing;

  beforeEach(async () => {
    isChecking = true;
    loops = new Map();
    nodes = new Map();
    const machine = (self: NodeName, partition: PartitionId) => {
      const node = nodes.get(self) ?? new Knowing();
      nodes.set(self, node);
      return node.machines.create(partition);
    };
    const started = await startVirtualCluster({ partitions: 1, machine }, (self, shared) => {
      const loop = new BusyLoop(shared);
      loops.set(self, loop);
      return loop;
    });
    ({ cluster, hub, time } = started);
    for (const name of cluster.names) {
      await cluster.member(name).node.openPartition(SYSTEM_PARTITION, cluster.conf);
      join(name);
    }
    await begin();
    await cluster.until(
      of(await cluster.leader(SYSTEM_PARTITION)).administration.apply(asked(wide)),
    );
  });

  afterEach(async () => {
    await cluster.stopAll();
  });

  const asked = (written: object, dryRun = false) => ({ written: { ...written }, dryRun });

  function join(name: NodeName): void {
    const node = of(name);
    const { kinds, directory, machines } = node;
    const { clock } = loops.get(name) as BusyLoop;
    const consensus = createConsensusService(cluster.member(name).node);
    const propagator = new KindsPropagator(consensus, machines, kinds, directory, clock);
    const checkOn = async (peer: NodeName, question: KindCheckRequest) =>
      isChecking ? of(peer).check.answer(question) : null;
    const ownCheck = {
      answer: (question: KindCheckRequest) => checkOn(name, question),
    } as KindChangeJobRunner;
    const peers = {
      ask: (peer: NodeName, _noun: string, _verb: string, command: never) =>
        of(peer).administration.changeAsLeader(command),
      askOrNull: (peer: NodeName, _noun: string, verb: string, body: KindCheckRequest) =>
        verb === 'check' ? checkOn(peer, body) : of(peer).administration.known(body.generation),
    } as unknown as PeerAdminClient;
    const queue = new LeaderWaitQueue(clock);
    const leader = new SystemLeaderRouter(
      consensus,
      peers,
      queue,
      new LeaderRouter(consensus, queue),
    );
    const changes = new KindChangeCoordinator(
      consensus,
      kinds,
      directory,
      ownCheck,
      peers,
      clock,
      silent,
    );
    node.consensus = consensus;
    const driver = new TransactionDriver(
      new NodeTransactionPorts(consensus, directory, machines, propagator, null, clock),
    );
    node.check = new KindChangeJobRunner(
      consensus,
      machines,
      propagator,
      directory,
      clock,
      silent,
      driver,
      { measure: () => 1 },
    );
    const allLocal = {
      runOnReplica: (_id: number, _ask: unknown, local: () => unknown) => local(),
    };
    node.administration = new KindAdministration(
      consensus,
      kinds,
      BUILT_IN_COMPILED_KINDS,
      changes,
      directory,
      peers,
      leader,
      null,
      clock,
      new ClusterRecords(
        machines,
        directory,
        allLocal as never,
        new LeaderWaitQueue(clock),
        null as never,
      ),
    );
    changes.start();
  }

  async function begin(): Promise<void> {
    const disks = Object.fromEntries(cluster.names.map((name) => [name, name]));
    const about = { clusterId: 'c', incarnation: 'i', began: { disks, partitions: 1 } };
    const command: SystemCommand = { type: 'InitCluster', ...about, featureLevel: 11 };
    const entry = encodeJsonLogEntry('system', createLogEntryHeaderFields(time.clock, 10), command);
    const { consensus } = of(await cluster.leader(SYSTEM_PARTITION));
    await cluster.until(consensus.propose(SYSTEM_PARTITION, entry));
    await cluster.eventually(() =>
      cluster.names.every((name) => of(name).directory.known) ? true : null,
    );
  }

  /**
   * Stalls a node while a change that narrows the kind is pending, and completes the change without
   * that node. Returns the stalled node's administration service.
   */
  async function late(role: 'follower' | 'leader'): Promise<KindAdministration> {
    const leader = await cluster.leader(SYSTEM_PARTITION);
    const [one, another] = cluster.names.filter((name) => name !== leader) as [NodeName, NodeName];
    const [behind, other] = role === 'leader' ? [leader, one] : [one, another];
    isChecking = false;
    const narrowed = of(other).administration.apply(asked(narrow));
    const isUnderWay = (name: NodeName): boolean =>
      of(name).kinds.now.find('gpu-pool')?.next !== undefined;
    await cluster.eventually(() => (cluster.names.every(isUnderWay) ? true : null));
    const awake = time.clock.monotonic() + stallMs;
    loops.get(behind)?.blockUntil(awake);
    hub.route = (from, to) => (from === behind || to === behind ? [] : [0]);
    isChecking = true;
    expect(await cluster.until(narrowed)).toMatchObject({ outcome: 'changed', silent: [behind] });
    await cluster.pass(awake - time.clock.monotonic() - 1);
    hub.route = () => [0];
    expect(isUnderWay(behind)).toBe(true);
    return of(behind).administration;
  }

  it('lets a follower cancel a change until the check has ended', async () => {
    const leader = await cluster.leader(SYSTEM_PARTITION);
    const { administration, kinds } = of(cluster.names.find((one) => one !== leader));
    const cancel = () => cluster.until(administration.cancel('gpu-pool').catch((error) => error));
    isChecking = false;
    const narrowed = administration.apply(asked(narrow)).catch((error) => error);
    await cluster.eventually(() => kinds.now.find('gpu-pool').next ?? null);
    const { progress } = await cluster.until(of(leader).administration.show('gpu-pool'));
    expect(progress).toMatchObject({ step: 'check', awaitedPartitions: [1] });
    expect([await cancel(), await cancel()]).toMatchObject(Array(2).fill({ outcome: 'cancelled' }));
    expect((await cluster.until(narrowed)).message).toContain('the change was cancelled');
    const shown = await cluster.until(administration.show('gpu-pool'));
    expect(shown).toMatchObject({ state: 'ready', written: wide });
    isChecking = true;
    await cluster.until(administration.apply(asked(narrow)));
    expect((await cancel()).details.rule).toBe('change-cancellable');
  });

  describe.each(['follower', 'leader'] as const)('as a %s', (role) => {
    it('shows the current declaration', async () => {
      const shown = await cluster.until((await late(role)).show('gpu-pool'));
      expect(shown).toMatchObject({ state: 'ready', written: narrow });
      expect(shown).not.toHaveProperty('unconfirmed');
    });

    it('lists the current state', async () => {
      const list = await cluster.until((await late(role)).list());
      expect(list.items.at(-1)).toMatchObject({ kind: 'gpu-pool', state: 'ready' });
      expect(list).not.toHaveProperty('unconfirmed');
    });

    it('marks what it knows as unconfirmed while it reaches no majority', async () => {
      const administration = await late(role);
      hub.route = () => [];
      expect(await cluster.until(administration.show('gpu-pool'))).toMatchObject({
        written: wide,
        unconfirmed: true,
      });
      expect(await cluster.until(administration.list())).toMatchObject({ unconfirmed: true });
    });

    it('can change the kind again', async () => {
      const administration = await late(role);
      const changed = await cluster.until(administration.apply(asked(wide)));
      expect(changed).toMatchObject({ outcome: 'changed', silent: [] });
    });

    it('evaluates a dry run against the current kind', async () => {
      const administration = await late(role);
      const dry = await cluster.until(administration.apply(asked(narrow, true)));
      expect(dry).toMatchObject({ outcome: 'unchanged', changes: [] });
    });

    it('can remove the kind', async () => {
      const administration = await late(role);
      const removed = await cluster.until(
        administration.remove({ kind: 'gpu-pool', withRecords: false }),
      );
      expect(removed).toMatchObject({ outcome: 'removed', silent: [] });
    });
  });
});
