import { randomUUID } from 'node:crypto';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { asPartitionId, type Clock, type NodeName } from '@metad/foundation';
import { encodeCommandLogEntry, LEASE_GRACE_MS, type ApplyResult } from '@metad/state-machine';
import type { Logger } from '../../src/common/logger.js';
import type { ConsensusService } from '../../src/consensus/consensus.service.js';
import { createConsensusService } from '../../src/consensus/testing/create-consensus-service.js';
import { createLogEntryHeaderFields } from '../../src/consensus/entry-stamp.js';
import { LeaseExpiryProposer } from '../../src/consensus/proposers/lease-expiry-proposer.js';
import { PartitionDirectory } from '../../src/consensus/state/partition-directory.js';
import { PartitionStateMachines } from '../../src/consensus/state/partition-state-machines.js';
import type { RaftCluster } from './raft/raft-cluster.js';
import type { VirtualTime } from './raft/test-time.js';
import { startVirtualCluster } from './raft/virtual-cluster.js';

const p1 = asPartitionId(1);
const db1 = { tenantId: 'acme', resourceId: 'db-1' };
const nobody = (): void => undefined;
const logger = { debug: nobody } as unknown as Logger;
const clusterState = { featureLevel: 11, began: { partitions: 1 } } as never;

describe('a lease in a cluster of three nodes', () => {
  let cluster: RaftCluster;
  let time: VirtualTime;
  let machines: Map<NodeName, PartitionStateMachines>;
  let nodes: Map<
    NodeName,
    { consensus: ConsensusService; leases: LeaseExpiryProposer; clock: Clock }
  >;
  let directory: PartitionDirectory;
  let starts = 0;

  beforeEach(async () => {
    directory = new PartitionDirectory();
    directory.update(clusterState);
    machines = new Map();
    nodes = new Map();
    ({ cluster, time } = await startVirtualCluster({
      partitions: 1,
      machine: (self, partition) => {
        const own = new PartitionStateMachines();
        own.subscribe({
          applied: nobody,
          restored: nobody,
          clusterChanged: nobody,
          kindsTakenUp: nobody,
        });
        machines.set(self, own);
        return own.create(partition);
      },
    }));
    for (const name of cluster.names) attach(name);
    await send('AssignResource', { ...db1, node: 'n1' });
  });

  afterEach(async () => {
    for (const name of cluster.running) await kill(name);
  });

  /** Starts lease expiry on a node. Every process has clocks that are unrelated to the others'. */
  function attach(name: NodeName): void {
    starts += 1;
    const shift = ((starts * 7) % 5) * 86_400_000;
    const clock: Clock = {
      ...time.clock,
      now: () => time.clock.now() - shift,
      monotonic: () => time.clock.monotonic() + shift,
    };
    const consensus = createConsensusService(cluster.member(name).node);
    const own = machines.get(name) as PartitionStateMachines;
    const leases = new LeaseExpiryProposer(consensus, own, directory, clock, logger);
    leases.start();
    nodes.set(name, { consensus, leases, clock });
  }

  async function kill(name: NodeName): Promise<void> {
    await nodes.get(name)?.leases.stop();
    nodes.delete(name);
    await cluster.kill(name);
  }

  async function start(name: NodeName): Promise<void> {
    await cluster.start(name);
    attach(name);
  }

  const serving = () =>
    cluster.eventually(() => [...nodes].find(([, node]) => node.consensus.serves(p1)) ?? null);

  async function send(command: string, data: object): Promise<ApplyResult> {
    const [, { consensus, clock }] = await serving();
    const body = Buffer.from(JSON.stringify({ commandId: randomUUID(), data }));
    const stamp = createLogEntryHeaderFields(clock, 3);
    const entry = encodeCommandLogEntry({ namespace: 'prod', command, ...stamp, body });
    return cluster.until(consensus.propose<ApplyResult>(p1, entry));
  }

  const claim = (ttlMs: number) => send('ClaimOwnership', { ...db1, owner: 'a', ttlMs });

  async function ownership() {
    const [name] = await serving();
    return machines.get(name)?.user(p1).lookup('resource', 'prod', 'acme/db-1')?.ownership ?? null;
  }

  async function successor(): Promise<NodeName> {
    const [leader] = await serving();
    return cluster.names[(cluster.names.indexOf(leader) + 1) % 3] as NodeName;
  }

  async function handOver(): Promise<void> {
    const [leader] = await serving();
    await cluster.until(cluster.member(leader).node.transferLeadership(p1, await successor()));
  }

  /** Claims a lease, repeats `step` until the lease has ended, and returns how long it lasted. */
  async function lifetime(ttlMs: number, step: () => Promise<void>): Promise<number> {
    const claimedAt = time.clock.monotonic();
    await claim(ttlMs);
    const elapsed = () => time.clock.monotonic() - claimedAt;
    while ((await ownership()) !== null && elapsed() < 5 * ttlMs) await step();
    return elapsed();
  }

  it('ends although its leader was elected before partition 0 had been replayed', async () => {
    await claim(2_000);
    for (const name of cluster.names) await kill(name);
    directory = new PartitionDirectory();
    for (const name of cluster.names) await start(name);
    await serving();
    await cluster.pass(1_000);
    directory.update(clusterState);
    await cluster.pass(10_000);
    expect(await ownership()).toBeNull();
  });

  it.each([60, 400, 2_000])('ends in time if leadership moves every %i ms', async (everyMs) => {
    const lastedMs = await lifetime(8_000, async () => {
      await handOver();
      await cluster.pass(everyMs);
    });
    expect(lastedMs).toBeGreaterThanOrEqual(8_000);
    expect(lastedMs).toBeLessThanOrEqual(8_000 + LEASE_GRACE_MS + everyMs + 1_000);
  });

  it('ends in time if every new leader has just restarted', async () => {
    const lastedMs = await lifetime(120_000, async () => {
      const next = await successor();
      await kill(next);
      await cluster.pass(4_000);
      await start(next);
      await cluster.pass(500);
      await handOver();
    });
    expect(lastedMs).toBeGreaterThanOrEqual(120_000);
    expect(lastedMs).toBeLessThanOrEqual(120_000 + LEASE_GRACE_MS + 10_000);
  });

  it('ends in time if its leaders keep crashing', async () => {
    let leaderlessMs = 0;
    const lastedMs = await lifetime(8_000, async () => {
      const [leader] = await serving();
      const killedAt = time.clock.monotonic();
      await kill(leader);
      await serving();
      leaderlessMs += time.clock.monotonic() - killedAt;
      await start(leader);
      await cluster.pass(1_000);
    });
    expect(lastedMs).toBeGreaterThanOrEqual(8_000);
    expect(lastedMs).toBeLessThanOrEqual(8_000 + leaderlessMs + LEASE_GRACE_MS + 1_500);
  });

  it('does not run while there is no leader', async () => {
    await claim(20_000);
    const [leader] = await serving();
    const gone = [leader, await successor()];
    for (const name of gone) await kill(name);
    await cluster.pass(60_000);
    for (const name of gone) await start(name);
    await serving();
    await cluster.pass(15_000);
    expect(await ownership()).toMatchObject({ owner: 'a' });
  });

  it('keeps most of its elapsed time when all nodes restart together', async () => {
    await claim(100_000);
    await cluster.pass(80_000);
    for (const name of cluster.names) await kill(name);
    for (const name of cluster.names) await start(name);
    await serving();
    await cluster.pass(19_000);
    expect(await ownership()).not.toBeNull();
    await cluster.pass(5_000);
    expect(await ownership()).toBeNull();
  });

  it('lets its partition go idle if it is long', async () => {
    await claim(3_600_000);
    const [leader] = await serving();
    const { node } = cluster.member(leader);
    await cluster.pass(5_000);
    const before = node.appliedIndex(p1);
    await cluster.pass(50_000);
    expect([node.appliedIndex(p1), node.status(p1)?.state]).toEqual([before, 'quiet']);
  });
});
