import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { SYSTEM_PARTITION } from '@metad/contract';
import {
  encodeCommandLogEntry,
  encodeJsonLogEntry,
  type ApplyResult,
  type FeatureLevels,
  type SystemCommand,
} from '@metad/state-machine';
import {
  PREVIOUS_RELEASE_FEATURE_LEVELS,
  NEXT_RELEASE_KINDS,
  NEXT_RELEASE_FEATURE_LEVELS,
} from '@metad/state-machine/testing';
import { asPartitionId, type NodeName } from '@metad/foundation';
import { BUILT_IN_COMPILED_KINDS } from '@metad/kinds/typescript';
import type { ConsensusService } from '../../src/consensus/consensus.service.js';
import { createConsensusService } from '../../src/consensus/testing/create-consensus-service.js';
import { createLogEntryHeaderFields } from '../../src/consensus/entry-stamp.js';
import { FeatureLevelRaiser } from '../../src/consensus/feature-level/feature-level-raiser.js';
import { PartitionStateMachines } from '../../src/consensus/state/partition-state-machines.js';
import type { Logger } from '../../src/common/logger.js';
import type { PeerAdminClient } from '../../src/transport/nats/peer-admin-client.js';
import type { RaftCluster } from './raft/raft-cluster.js';
import type { VirtualTime } from './raft/test-time.js';
import { startVirtualCluster } from './raft/virtual-cluster.js';

const p1 = asPartitionId(1);
const logger = { info: () => undefined } as unknown as Logger;
const nobody = (): void => undefined;
const listener = {
  applied: nobody,
  restored: nobody,
  clusterChanged: nobody,
  kindsTakenUp: nobody,
};

interface Started {
  readonly machines: PartitionStateMachines;
  readonly consensus: ConsensusService;
  readonly levels: FeatureLevelRaiser;
}

describe('an upgrade of three nodes', () => {
  let cluster: RaftCluster;
  let time: VirtualTime;
  /** The feature levels that each node's binary supports, effective from the node's next start. */
  let programs: Map<NodeName, FeatureLevels>;
  let machines: Map<NodeName, PartitionStateMachines>;
  let nodes: Map<NodeName, Started>;
  let nextId: number;

  beforeEach(async () => {
    programs = new Map();
    machines = new Map();
    nodes = new Map();
    nextId = 1;
    const started = await startVirtualCluster({
      partitions: 1,
      limits: { snapshotEntries: 20, trailingEntries: 5 },
      machine: (self, partition) => {
        const program = { ...BUILT_IN_COMPILED_KINDS, registry: NEXT_RELEASE_KINDS };
        let own = machines.get(self);
        if (own === undefined) {
          own = new PartitionStateMachines(
            program,
            programs.get(self) ?? PREVIOUS_RELEASE_FEATURE_LEVELS,
          );
          own.subscribe(listener);
          machines.set(self, own);
        }
        return own.create(partition);
      },
    });
    ({ cluster, time } = started);
    for (const name of cluster.names) await join(name);
    const disks = Object.fromEntries(cluster.names.map((name) => [name, name]));
    const began = { disks, partitions: 1 };
    await system({ type: 'InitCluster', clusterId: 'c', incarnation: 'i', began });
  });
  afterEach(() => cluster.stopAll());

  const of = (name: NodeName): Started => nodes.get(name) as Started;

  async function join(name: NodeName): Promise<void> {
    const { node } = cluster.member(name);
    await node.openPartition(SYSTEM_PARTITION, cluster.conf);
    const own = machines.get(name) as PartitionStateMachines;
    const consensus = createConsensusService(node);
    const peers = {
      askOrNull: async (peer: NodeName) => nodes.get(peer)?.levels.own() ?? null,
    } as unknown as PeerAdminClient;
    const version = `0.${own.levels.length}.0`;
    const levels = new FeatureLevelRaiser(
      { node: name, levelRaise: 'auto' },
      version,
      consensus,
      own,
      peers,
      time.clock,
      logger,
    );
    nodes.set(name, { machines: own, consensus, levels });
  }

  /** Restarts a node with a binary that supports the given feature levels. */
  async function replace(name: NodeName, levels: FeatureLevels): Promise<void> {
    await cluster.kill(name);
    nodes.delete(name);
    machines.delete(name);
    programs.set(name, levels);
    await cluster.start(name);
    await join(name);
  }

  async function system(command: SystemCommand): Promise<void> {
    const entry = encodeJsonLogEntry('system', createLogEntryHeaderFields(time.clock, 1), command);
    const { consensus } = of(await cluster.leader(SYSTEM_PARTITION));
    await cluster.until(consensus.propose(SYSTEM_PARTITION, entry));
  }

  /** Submits a command and returns `accepted` or the code of the rejection. */
  async function take(id: string): Promise<string | null> {
    nextId += 1;
    const commandId = `00000000-0000-4000-8000-${String(nextId).padStart(12, '0')}`;
    const body = Buffer.from(JSON.stringify({ commandId, data: { id } }));
    return cluster.eventually(async () => {
      const { consensus, machines: own } = of(await cluster.leader(p1));
      const stamp = createLogEntryHeaderFields(time.clock, own.system.state()?.featureLevel ?? 1);
      const entry = encodeCommandLogEntry({ namespace: 'n', command: 'TakeNote', ...stamp, body });
      const { outcome } = await cluster.until(consensus.propose<ApplyResult>(p1, entry));
      return outcome.accepted ? 'accepted' : outcome.rejection.code;
    });
  }

  const raise = async () =>
    cluster.until(of(await cluster.leader(SYSTEM_PARTITION)).levels.raise(false));

  /**
   * Waits until all nodes have applied the same index, at least `from`, and checks that their
   * states are equal. Returns that index.
   */
  const agree = (from = 0): Promise<number> =>
    cluster.eventually(() => {
      const own = cluster.names.map((name) => of(name).machines.user(p1));
      const [first = 0, ...others] = own.map((machine) => machine.appliedIndex());
      if (first < from || others.some((index) => index !== first)) return null;
      expect(new Set(own.map((machine) => machine.digest())).size).toBe(1);
      return first;
    });

  it('raises the feature level once all nodes support it, and replays each entry at its original level', async () => {
    const [n1, n2, n3] = cluster.names as [NodeName, NodeName, NodeName];
    expect(await take('long-ago')).toBe('accepted');
    for (const name of [n1, n2]) await replace(name, NEXT_RELEASE_FEATURE_LEVELS);
    expect(await take('long-since')).toBe('accepted');
    await expect(raise()).rejects.toMatchObject({
      details: { rule: 'members-know-level', unaware: [n3], silent: [] },
    });
    // A node can be downgraded and upgraded again until the level is raised.
    await replace(n1, PREVIOUS_RELEASE_FEATURE_LEVELS);
    for (const name of [n1, n3]) await replace(name, NEXT_RELEASE_FEATURE_LEVELS);
    expect(await raise()).toMatchObject({ outcome: 'raised', before: 1, featureLevel: 2 });
    expect(await take('too-long')).toBe('RULE_VIOLATED');
    expect(await take('new')).toBe('accepted');

    // Restart the nodes twice: first from the log alone, then from a snapshot and the log after it.
    for (const entries of [0, 50]) {
      for (let at = 0; at < entries; at += 1) await take(`${at}`);
      const index = await agree();
      for (const name of cluster.names) await replace(name, NEXT_RELEASE_FEATURE_LEVELS);
      await agree(index);
      const { records } = of(n1).machines.user(p1);
      const names = [...records.records()].map(({ key }) => key).filter((key) => /[a-z]/.test(key));
      expect(names.sort()).toEqual(['long-ago', 'long-since', 'new']);
    }
  });

  it('stops a node that is downgraded below the feature level, and lets it be upgraded again', async () => {
    const [, , n3] = cluster.names as [NodeName, NodeName, NodeName];
    for (const name of cluster.names) await replace(name, NEXT_RELEASE_FEATURE_LEVELS);
    await raise();
    expect(await take('new')).toBe('accepted');
    await agree();
    await replace(n3, PREVIOUS_RELEASE_FEATURE_LEVELS);
    const { stopped } = cluster.member(n3);
    await cluster.eventually(() => (stopped.length === 2 ? true : null));
    await replace(n3, NEXT_RELEASE_FEATURE_LEVELS);
    for (let at = 0; at < 50; at += 1) await take(`${at}`);
    await agree();
    // This time the downgraded node starts from a snapshot.
    await expect(replace(n3, PREVIOUS_RELEASE_FEATURE_LEVELS)).rejects.toThrow(
      /feature level 2 .*: upgrade this node/,
    );
    await replace(n3, NEXT_RELEASE_FEATURE_LEVELS);
    await agree();
  });
});
