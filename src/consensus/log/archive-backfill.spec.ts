import { describe, expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { asLogIndex, asPartitionId, delay, type Clock } from '@metad/foundation';
import { ArchiveCorruption, entryToJson, openArchive } from '@metad/raft';
import { SimulatedDisk } from '@metad/raft/testing';
import { entriesFrom, readAll, runs } from '../../../test/contract/archive.suite.js';
import type { RaftNodeResources } from '../raft/raft-node-resources.js';
import { ArchiveBackfill, readHistory } from './archive-backfill.js';
import { ArchiveReader } from './archive-reader.js';
import { countHistoryCopies, findOnlyCopies } from './history-copies.js';
import { HistorySurveyor } from './history-surveyor.js';

const p1 = asPartitionId(1);
const lastIndex = 120;
const dayMs = 86_400_000;

/** Three members with real archives on simulated disks. Partition 1 ends at `lastIndex`. */
function createCluster(retentions: Record<string, 'keep' | 'off' | number> = {}) {
  const time = { now: 100 * dayMs };
  const clock: Clock = { now: () => time.now, monotonic: () => 0, after: () => () => undefined };
  const names = ['n1', 'n2', 'n3'];
  const members: { node: string; disk: string; leaving?: string }[] = names.map((node) => ({
    node,
    disk: node,
  }));
  const cluster: { members: object; placement?: object } = { members };
  const place = (...holders: string[]) => void (cluster.placement = { partitions: [{ holders }] });
  const directory = { cluster: () => cluster, map: () => ({ partitions: () => [p1] }) };
  const warnings: unknown[] = [];
  const logger = { warn: (about: unknown) => warnings.push(about), debug: () => undefined };

  const ask = async (peer: string, _noun: string, verb: string, body: never): Promise<unknown> => {
    const { raft, surveyor, state } = nodes[names.indexOf(peer)]!;
    if (state.isDown || (verb === 'history' && (state.repliesLeft -= 1) < 0))
      throw new Error('no answer');
    if (verb === 'holdings') return surveyor.describe();
    const batch = await readHistory(raft, body);
    return { ...batch, entries: batch.entries.map(entryToJson), source: raft.source() };
  };
  const askOrNull = (...question: Parameters<typeof ask>) => ask(...question).catch(() => null);
  const peers = { ask, askOrNull } as never;

  function createNode(self: string) {
    const setting = retentions[self] ?? 'keep';
    const state = {
      firstIndex: 101,
      horizon: 0,
      isDown: false,
      isFull: false,
      incarnation: 'a',
      repliesLeft: Infinity,
    };
    const disk = new SimulatedDisk({ clock, seed: 1 });
    const retention = setting === 'off' ? 0 : setting;
    const archive = openArchive({ directory: '/n', clock, retention, fileSystem: disk });
    const reader = new ArchiveReader(archive);
    const raft = {
      archive,
      node: {
        self,
        partitions: () => [0, 1],
        onPartitionDeleted: () => undefined,
        status: (id: number) => ({
          firstIndex: id === 0 ? 1 : state.firstIndex,
          applied: lastIndex,
        }),
        retentionStatus: (id: number) => ({ horizon: id === 0 ? 0 : state.horizon }),
        readCommitted: (_id: number, from: number) =>
          from < state.firstIndex ? null : entriesFrom(from, lastIndex - from + 1),
      },
      log: { isStorageFull: () => state.isFull },
      readArchived: (_id: number, from: number) => reader.read(p1, asLogIndex(from)),
      source: () => ({ disk: self, incarnation: state.incarnation }),
      isMemberSource: (_peer: string, { incarnation }: typeof state) =>
        incarnation === state.incarnation,
    } as unknown as RaftNodeResources;
    const surveyor = new HistorySurveyor({ archive: setting }, raft, directory as never, peers);
    const backfill = new ArchiveBackfill(raft, surveyor, peers, clock, logger as never);
    return {
      state,
      disk,
      raft,
      archive,
      surveyor,
      backfill,
      hold: (first: number, last: number) =>
        archive.write(p1, runs(entriesFrom(first, last - first + 1))),
      fill: async () => backfill.fill(await surveyor.survey()),
      copies: async () => countHistoryCopies(await surveyor.survey()).copies,
      onlyOn: async (node: string) => findOnlyCopies(await surveyor.survey(), node),
    };
  }
  const [n1, n2, n3] = [createNode('n1'), createNode('n2'), createNode('n3')];
  const nodes = [n1, n2, n3];
  return { n1, n2, n3, time, members, warnings, place };
}

const whole = { entries: entriesFrom(1, 100), fault: null };

describe('the backfill of the archive', () => {
  it('assembles the history from the archives and logs of several peers', async () => {
    const { n1, n2, n3, warnings } = createCluster();
    await n1.hold(1, 40);
    await n2.hold(30, 70);
    n2.state.firstIndex = 71;
    await n3.hold(50, 60);
    expect(await n3.copies()).toBe(1);
    await n3.fill();
    expect(await readAll(n3.archive, 1)).toEqual(whole);
    expect(await n3.copies()).toBe(2);
    await n1.fill();
    await n2.fill();
    expect(await n3.copies()).toBe(3);
    expect(warnings).toEqual([]);
  });

  it.each([
    ['one request', 2, [1]],
    ['requests for several partitions', 150, [5, 6, 7, 8]],
  ])('has %s in flight at a round trip of %d ms', async (_, roundTripMs, expected) => {
    const { n1, n3 } = createCluster();
    await n1.hold(1, 100);
    const clock = new ManualClock();
    const requests = { open: 0, openMax: 0 };
    const ask = async (_peer, _noun, _verb, { from }) => {
      requests.openMax = Math.max(requests.openMax, (requests.open += 1));
      await delay(clock, roundTripMs);
      requests.open -= 1;
      const entries = entriesFrom(from, 10).map(entryToJson);
      return { entries, writtenAt: null, expiredThrough: 0, source: n1.raft.source() };
    };
    const partitions = Array.from({ length: 10 }, (_, at) => asPartitionId(at + 1));
    const own = n3.surveyor.holdingsOf(p1);
    const surveyor = { holdingsOf: () => own, retentionMs: 0 };
    const backfill = new ArchiveBackfill(n3.raft, surveyor, { ask }, clock, { debug: () => null });
    const held = new Map(partitions.map((one) => [one, n1.surveyor.holdingsOf(p1)]));
    const members = [{ node: 'n1', hasAnswered: true, partitions: held }];
    let isDone = false;
    void backfill.fill({ partitions, members }).finally(() => (isDone = true));
    while (!isDone) await clock.advance(1_000);
    expect(partitions.map((one) => n3.archive.lastIndex(one))).toEqual(partitions.map(() => 100));
    expect(expected).toContain(requests.openMax);
  });

  it('starts at the highest horizon of any member, and counts no gap before it', async () => {
    const { n1, n2, n3 } = createCluster();
    await n1.hold(1, 100);
    await n2.hold(41, 100);
    n2.state.horizon = 40;
    expect(await n3.copies()).toBe(2);
    expect(await n3.onlyOn('n1')).toEqual([]);
    await n3.fill();
    expect(n3.archive.ranges(p1)).toEqual([{ first: 41, last: 100 }]);
    expect(await n3.copies()).toBe(3);
  });

  it('continues with another peer if one fails in the middle of a file', async () => {
    const { n1, n2, n3, warnings } = createCluster();
    for (const node of [n1, n2]) await node.hold(1, 100);
    n1.state.repliesLeft = 2;
    await n3.fill();
    expect(await readAll(n3.archive, 1)).toEqual(whole);
    expect(n3.disk.paths().filter((path) => path.endsWith('.tmp'))).toEqual([]);
    expect(warnings).toMatchObject([{ peer: 'n1', partition: 1 }]);
  });

  it('takes nothing from a process of another incarnation', async () => {
    const { n1, n3 } = createCluster();
    await n1.hold(1, 100);
    const survey = await n3.surveyor.survey();
    n1.state.incarnation = 'lost';
    await n3.backfill.fill(survey);
    expect(n3.archive.ranges(p1)).toEqual([]);
    expect(await n3.copies()).toBe(0);
  });

  it('neither fills nor counts a replica that is placed elsewhere', async () => {
    const { n1, n2, n3, place } = createCluster();
    await n1.hold(1, 100);
    place('n1', 'n2');
    for (const node of [n2, n3]) await node.fill();
    expect([n3.archive.ranges(p1), await n3.copies()]).toEqual([[], 2]);
    await n3.hold(1, 100);
    n2.state.isDown = true;
    expect(await n3.copies()).toBe(1);
    expect(await n3.onlyOn('n1')).toEqual([{ partition: 1, first: 1, last: 100 }]);
  });

  it('waits while the disk is full', async () => {
    const { n1, n3 } = createCluster();
    await n1.hold(1, 100);
    n3.state.isFull = true;
    await n3.fill();
    expect(n3.archive.ranges(p1)).toEqual([]);
    n3.state.isFull = false;
    await n3.fill();
    expect(await readAll(n3.archive, 1)).toEqual(whole);
  });

  it('copies only what the node retains, and does not extend the retention period', async () => {
    const { n1, n2, n3, time } = createCluster({ n2: 'off', n3: 7 * dayMs });
    for (const first of [1, 41, 81]) {
      await n1.hold(first, Math.min(100, first + 39));
      time.now += 3 * dayMs;
    }
    for (const node of [n2, n3]) await node.fill();
    expect(n2.archive.ranges(p1)).toEqual([]);
    expect(n3.archive.ranges(p1)).toEqual([{ first: 41, last: 100 }]);
    time.now += 2 * dayMs;
    await n3.archive.prune();
    await n3.fill();
    expect(n3.archive.ranges(p1)).toEqual([{ first: 81, last: 100 }]);
    expect(await n3.onlyOn('n1')).toEqual([{ partition: 1, first: 1, last: 80 }]);
  });

  it('replaces a file in which a read has found damage', async () => {
    const { n1, n2, n3 } = createCluster();
    for (const node of [n1, n2, n3]) await node.hold(1, 100);
    const file = n3.disk.open(
      n3.disk.paths().find((path) => path.endsWith('.arc'))!,
      'write',
    );
    file.truncate(file.size() - 1);
    file.close();
    expect((await readAll(n3.archive, 1)).fault).toBeInstanceOf(ArchiveCorruption);
    expect(await n1.copies()).toBe(2);
    await n3.fill();
    expect(await readAll(n3.archive, 1)).toEqual(whole);
    expect(n3.archive.stats().files).toBe(1);
    expect(await n1.copies()).toBe(3);
  });
});

describe('the only copy of log entries', () => {
  const all = [{ partition: 1, first: 1, last: 100 }];

  it('may be on a node that does not answer, unless its last answer rules that out', async () => {
    const { n1, n2, n3 } = createCluster();
    expect(await n2.copies()).toBe(3);
    n1.state.isDown = true;
    expect([await n2.onlyOn('n1'), await n2.copies()]).toEqual([[], 2]);
    expect([await n3.onlyOn('n1'), await n3.copies()]).toEqual([all, 0]);
  });

  it('is not kept by a node that is leaving or does not answer', async () => {
    const { n1, n2, n3, members } = createCluster();
    for (const node of [n1, n2]) await node.hold(1, 100);
    expect(await n3.onlyOn('n1')).toEqual([]);
    n2.state.isDown = true;
    expect(await n3.onlyOn('n1')).toEqual(all);
    n2.state.isDown = false;
    members[1]!.leaving = 'forGood';
    expect(await n3.onlyOn('n1')).toEqual(all);
    expect(await n1.onlyOn('n3')).toEqual([]);
  });

  it('does not count if the entries have expired on a node with the same retention', async () => {
    const { n1, n2, n3, time } = createCluster({ n1: dayMs, n2: dayMs, n3: dayMs });
    for (const node of [n2, n3]) await node.hold(1, 60);
    time.now += dayMs;
    await n1.hold(1, 100);
    for (const node of [n2, n3]) await node.hold(61, 100);
    time.now += 1;
    for (const node of [n1, n2, n3]) await node.archive.prune();
    await n2.fill();
    expect(n2.archive.ranges(p1)).toEqual([{ first: 61, last: 100 }]);
    expect([await n2.onlyOn('n1'), await n2.copies()]).toEqual([[], 3]);
  });

  it('does not count in a cluster without archives', async () => {
    const { n1, n2 } = createCluster({ n1: 'off', n2: 'off', n3: 'off' });
    n1.state.firstIndex = 20;
    expect([await n2.onlyOn('n1'), await n2.copies()]).toEqual([[], 3]);
  });
});
