import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import type { StoredRecord } from '@metad/eventsourcing';
import { asLogTime, asPartitionId, type NodeName, type PartitionId } from '@metad/foundation';
import type { Logger } from '../../src/common/logger.js';
import { ReplicaDivergenceDetector } from '../../src/consensus/comparison/replica-divergence-detector.js';
import type { ConsensusService } from '../../src/consensus/consensus.service.js';
import { createConsensusService } from '../../src/consensus/testing/create-consensus-service.js';
import type { PartitionDirectory } from '../../src/consensus/state/partition-directory.js';
import { PartitionStateMachines } from '../../src/consensus/state/partition-state-machines.js';
import { encodeCommandLogEntry, type ApplyResult } from '@metad/state-machine';
import type { PeerAdminClient } from '../../src/transport/nats/peer-admin-client.js';
import type { RaftCluster } from './raft/raft-cluster.js';
import { startVirtualCluster } from './raft/virtual-cluster.js';

const p1 = asPartitionId(1);
const silent = { error: () => undefined, debug: () => undefined } as unknown as Logger;
const directory = {
  known: true,
  cluster: () => ({ featureLevel: 1 }),
} as unknown as PartitionDirectory;

interface Parts {
  readonly machines: PartitionStateMachines;
  readonly consensus: ConsensusService;
  readonly comparison: ReplicaDivergenceDetector;
}

describe('three nodes that compare their states', () => {
  let cluster: RaftCluster;
  let parts: Map<NodeName, Parts>;
  let nextId = 0;

  beforeEach(async () => {
    const machines = new Map<NodeName, PartitionStateMachines>();
    const machine = (self: NodeName, partition: PartitionId) => {
      const nobody = (): void => undefined;
      const listener = { applied: nobody, restored: nobody, kindsTakenUp: nobody };
      let own = machines.get(self);
      if (own === undefined) {
        own = new PartitionStateMachines();
        own.subscribe({ ...listener, clusterChanged: nobody });
        machines.set(self, own);
      }
      return own.create(partition);
    };
    const started = await startVirtualCluster({ partitions: 1, machine });
    cluster = started.cluster;
    parts = new Map();
    for (const name of cluster.names) {
      const consensus = createConsensusService(cluster.member(name).node);
      const own = machines.get(name) as PartitionStateMachines;
      const peers = {
        askOrNull: async (
          peer: NodeName,
          _noun: string,
          _verb: string,
          body: { partitions: PartitionId[] },
        ) => ({
          marks: body.partitions.map((id) => machines.get(peer)?.user(id).mark ?? null),
        }),
      } as unknown as PeerAdminClient;
      const rest = [directory, peers, started.time.clock, silent] as const;
      const comparison = new ReplicaDivergenceDetector(consensus, own, ...rest);
      comparison.start();
      parts.set(name, { machines: own, consensus, comparison });
    }
  });

  afterEach(async () => {
    for (const { comparison } of parts.values()) comparison.stop();
    await cluster.stopAll();
  });

  const of = (name: NodeName): Parts => parts.get(name) as Parts;
  const stateOf = (name: NodeName) => cluster.member(name).node.status(p1)?.state;

  /** Proposes a PlaceTenant command at the current leader, and retries until it is applied. */
  async function place(cell: string): Promise<void> {
    nextId += 1;
    const commandId = `00000000-0000-4000-8000-${String(nextId).padStart(12, '0')}`;
    const body = Buffer.from(JSON.stringify({ commandId, data: { tenantId: 'acme', cell } }));
    const stamp = { time: asLogTime(1), monotonic: 0, level: 1 };
    const entry = encodeCommandLogEntry({
      namespace: 'prod',
      command: 'PlaceTenant',
      ...stamp,
      body,
    });
    await cluster.eventually(async () => {
      const leader = cluster.running.find((name) => of(name).consensus.serves(p1));
      if (leader === undefined) return null;
      const proposed = of(leader).consensus.propose<ApplyResult>(p1, entry);
      return cluster.until(proposed).then(
        ({ outcome }) => outcome.accepted,
        () => null,
      );
    });
  }

  /**
   * Simulates memory corruption or a bug by adding a record that the other replicas do not have.
   */
  function corrupt(name: NodeName): void {
    const { records } = of(name).machines.user(p1);
    const record = records.get('tenant', 'prod', 'acme') as StoredRecord;
    records.replace(null, { ...record, key: 'ghost' });
  }

  /** Sends one command per second for 30 seconds, to simulate a partition in normal use. */
  async function work(): Promise<void> {
    for (let at = 0; at < 30; at += 1) {
      await cluster.pass(1_000);
      await place(`c${at}`);
    }
  }

  it.each(['leader', 'follower'])('stop the %s if its state has diverged', async (role) => {
    await place('eu');
    const leader = await cluster.leader(p1);
    const wrong = role === 'leader' ? leader : cluster.follower(p1);
    await cluster.eventually(() => (of(wrong).machines.user(p1).records.size === 1 ? true : null));
    corrupt(wrong);
    await work();
    const others = cluster.running.filter((name) => name !== wrong);
    expect([stateOf(wrong), of(wrong).machines.user(p1).differs]).toEqual(['stopped', true]);
    for (const name of others) expect(of(name).machines.user(p1).differs).toBe(false);
    await place('still-served');
    await cluster.eventually(() => {
      const digests = others.map((name) => of(name).machines.user(p1).digest());
      return new Set(digests).size === 1 ? true : null;
    });
  });

  it('let a partition stay quiescent once its latest state has been compared', async () => {
    await work();
    await cluster.eventually(() =>
      cluster.running.every((name) => stateOf(name) === 'quiet') ? true : null,
    );
    const applied = () => cluster.running.map((name) => of(name).machines.user(p1).appliedIndex());
    const before = applied();
    await cluster.pass(60_000);
    expect(applied()).toEqual(before);
    expect(cluster.running.map(stateOf)).toEqual(['quiet', 'quiet', 'quiet']);
    for (const name of cluster.running) expect(of(name).machines.user(p1).mark).not.toBeNull();
  });
});
