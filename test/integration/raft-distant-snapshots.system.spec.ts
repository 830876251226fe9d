import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { asPartitionId, type NodeName } from '@metad/foundation';
import type { NodeLimits } from '@metad/raft';
import { MemorySnapshotStore } from '@metad/raft/testing';
import type { RaftCluster } from './raft/raft-cluster.js';
import { startVirtualCluster } from './raft/virtual-cluster.js';

const p1 = asPartitionId(1);
const roundTripMs = 150;
/** `ListMachine` writes one snapshot chunk for each command. */
const chunkBytes = 64 * 1024;

describe('a distant node that needs a snapshot', () => {
  let cluster: RaftCluster;
  afterEach(() => {
    jest.restoreAllMocks();
    return cluster.stopAll();
  });

  /** Restarts a follower behind a slow link, once it has missed `chunks` large commands. */
  async function restartFarAway(chunks: number, bytesPerMs: number, limits: Partial<NodeLimits>) {
    const stores = new Map<NodeName, MemorySnapshotStore>();
    const storeOf = (name: NodeName) =>
      stores.get(name) ?? stores.set(name, new MemorySnapshotStore()).get(name)!;
    const started = await startVirtualCluster({
      partitions: 1,
      snapshots: storeOf,
      limits: { trailingEntries: 2, ...limits },
    });
    const { hub, time } = started;
    ({ cluster } = started);
    const leader = await cluster.leader(p1);
    const far = cluster.follower(p1);
    await cluster.kill(far);
    for (let at = 0; at < chunks; at += 1) await cluster.write(p1, 'x'.repeat(chunkBytes - 1));
    const { node } = cluster.member(leader);
    await cluster.until(node.takeSnapshot(p1));
    const first = storeOf(leader).latest(p1)!.meta.index;

    const link = { queuedMsMax: 0, chunksSent: 0, loses: (_chunk: number): boolean => false };
    let freeAt = 0;
    hub.route = (from, to, bytes) => {
      if (from === far) return [roundTripMs / 2];
      if (to !== far) return [0];
      if (bytes > chunkBytes && link.loses((link.chunksSent += 1))) return [];
      const now = time.clock.monotonic();
      link.queuedMsMax = Math.max(link.queuedMsMax, freeAt - now);
      freeAt = Math.max(freeAt, now) + bytes / bytesPerMs;
      return [freeAt - now + roundTripMs / 2];
    };
    await cluster.start(far);
    await cluster.eventually(() => (link.chunksSent > 0 ? true : null));
    const startedAt = time.clock.monotonic();
    return {
      far,
      link,
      first,
      node,
      snapshotsOfLeader: () => storeOf(leader).indexes(p1),
      snapshotsOfFollower: () => storeOf(far).indexes(p1),
      hasInstalled: () => cluster.member(far).node.appliedIndex(p1) >= first,
      hasCaughtUp: () => cluster.member(far).node.appliedIndex(p1) === node.appliedIndex(p1),
      roundTrips: () => (time.clock.monotonic() - startedAt) / roundTripMs,
    };
  }

  const until = (condition: () => boolean) => cluster.eventually(() => (condition() ? true : null));

  async function takeNewerSnapshots(node: { takeSnapshot(id: typeof p1): Promise<void> }) {
    for (let snapshots = 0; snapshots < 3; snapshots += 1) {
      for (let at = 0; at < 5; at += 1) await cluster.write(p1, 'later');
      await cluster.until(node.takeSnapshot(p1));
    }
  }

  it('receives many chunks in each round trip', async () => {
    const { link, hasInstalled, roundTrips } = await restartFarAway(80, 100_000, {});
    await until(hasInstalled);
    expect(roundTrips()).toBeLessThan(12);
    expect(link.chunksSent).toBe(80);
  });

  it('gets its heartbeats in time on a narrow link, which the transfer fills', async () => {
    const bytesPerMs = 1_000;
    const { link, hasInstalled, roundTrips } = await restartFarAway(60, bytesPerMs, {});
    await until(hasInstalled);
    expect(link.queuedMsMax).toBeLessThan(2 * roundTripMs);
    expect(roundTrips() * roundTripMs).toBeLessThan((1.2 * 60 * chunkBytes) / bytesPerMs);
  });

  it('resumes the same snapshot after many lost chunks', async () => {
    const { link, node, first, hasInstalled, snapshotsOfFollower } = await restartFarAway(
      24,
      100_000,
      {},
    );
    link.loses = (chunk) => chunk % 4 === 0 && chunk <= 32;
    await takeNewerSnapshots(node);
    for (let waits = 0; waits < 100 && !hasInstalled(); waits += 1) await cluster.pass(1_000);
    expect(snapshotsOfFollower()).toEqual([first]);
  });

  it('catches up from one snapshot and the log, although the leader takes newer ones', async () => {
    const distant = await restartFarAway(16, 1_000, {});
    const { link, node, first } = distant;
    await takeNewerSnapshots(node);
    await until(distant.hasCaughtUp);
    expect([distant.snapshotsOfFollower(), link.chunksSent]).toEqual([[first], 16]);

    await cluster.pass(roundTripMs);
    await takeNewerSnapshots(node);
    await cluster.pass(2 * roundTripMs);
    await takeNewerSnapshots(node);
    expect(distant.snapshotsOfLeader()).not.toContain(first);
    expect(node.status(p1)?.firstIndex).toBeGreaterThan(first + 15);
  });

  it('does not make the leader keep more than lagEntriesMax entries', async () => {
    const distant = await restartFarAway(16, 1_000, { lagEntriesMax: 10 });
    const { node, first } = distant;
    await takeNewerSnapshots(node);
    expect(distant.snapshotsOfLeader()).not.toContain(first);
    expect(node.status(p1)?.firstIndex).toBe(node.appliedIndex(p1) - 1);
    await until(distant.hasCaughtUp);
  });

  it('does not make the leader keep anything once it is cut off', async () => {
    const distant = await restartFarAway(16, 1_000, {});
    const { node, first } = distant;
    await cluster.kill(distant.far);
    await cluster.pass(2_000);
    await takeNewerSnapshots(node);
    expect(distant.snapshotsOfLeader()).not.toContain(first);
  });
});
