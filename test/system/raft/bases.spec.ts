import { afterEach, describe, expect, it } from '@jest/globals';
import { asLogIndex, delay, asNodeName, asPartitionId, type NodeName } from '@metad/foundation';
import { openArchive, openNodeLog, openSnapshotStore, snapshotFileName } from '@metad/raft';
import type { Entry, LogEntryArchive, NodeLimits, SnapshotStore } from '@metad/raft';
import { MemoryNetwork, SimulatedDisk } from '@metad/raft/testing';
import { ListMachine } from '../../integration/raft/list-machine.js';
import { RaftCluster } from '../../integration/raft/raft-cluster.js';
import { VirtualTime } from '../../integration/raft/test-time.js';

const p1 = asPartitionId(1);
const [n1, n2, n3] = [asNodeName('n1'), asNodeName('n2'), asNodeName('n3')];
const directory = '/data';

/** A list machine in which `trim N` moves the horizon to N and `mark` notes a future horizon. */
class TrimmingMachine extends ListMachine {
  override apply(entry: Entry) {
    const isMark = Buffer.from(entry.data).toString() === 'mark';
    return super.apply(isMark ? { ...entry, data: Buffer.from(`mark ${entry.index}`) } : entry);
  }

  horizonIndex() {
    return asLogIndex(this.argumentsOf('trim').at(-1) ?? 0);
  }

  futureHorizons() {
    const horizon = this.horizonIndex();
    return this.argumentsOf('mark').filter((index) => index > horizon);
  }

  private argumentsOf(verb: string) {
    const texts = this.applied.filter((text) => text.startsWith(`${verb} `));
    return texts.map((text) => asLogIndex(Number(text.split(' ')[1])));
  }
}

/** Virtual time that stands still while an archive works, because it compresses in other threads. */
class TimeWithArchives extends VirtualTime {
  private working = 0;

  override async pass(ms: number) {
    await super.pass(ms);
    while (this.working > 0) {
      await new Promise(setImmediate);
      await super.pass(0);
    }
  }

  follow(archive: LogEntryArchive): LogEntryArchive {
    const track = <T>(work: Promise<T>) => {
      this.working += 1;
      return work.finally(() => (this.working -= 1));
    };
    const write = archive.write.bind(archive);
    const removeThrough = archive.removeThrough.bind(archive);
    const read = archive.read.bind(archive);
    archive.write = (...given) => track(write(...given));
    archive.removeThrough = (...given) => track(removeThrough(...given));
    archive.read = (...given) => {
      const runs = read(...given);
      const next = runs.next.bind(runs);
      return Object.assign(runs, { next: () => track(next()) });
    };
    return archive;
  }
}

let running: RaftCluster | null = null;
afterEach(() => running?.until(running.stopAll()));

async function start(
  setting: 'keep' | 'off' | number = 'keep',
  limits: Partial<NodeLimits> = {},
  partitions = 1,
) {
  const time = new TimeWithArchives();
  const { clock } = time;
  const memoryNetwork = new MemoryNetwork(clock);
  const disks = new Map([n1, n2, n3].map((name) => [name, new SimulatedDisk({ clock, seed: 1 })]));
  const archives = new Map<NodeName, LogEntryArchive>();
  const stores = new Map<NodeName, SnapshotStore>();
  const seen = { replays: 0, errors: [] as unknown[], isFull: false };
  const where = (self: NodeName) => ({ directory, clock, fileSystem: disks.get(self)! });
  const cluster = new RaftCluster({
    time,
    partitions,
    limits: { snapshotEntries: 10, trailingEntries: 2, trimIntervalMs: 50, ...limits },
    transport: async (self) => memoryNetwork.transport(self),
    machine: () => new TrimmingMachine(),
    log: async (self) => {
      const archive = time.follow(openArchive({ ...where(self), retention: 'keep' }));
      archives.set(self, archive);
      const log = await openNodeLog({
        ...where(self),
        cluster: 'test',
        node: self,
        segmentBytes: 64 * 1024,
        ...(setting !== 'off' && { archive }),
      });
      return Object.assign(log, { isStorageFull: () => self === n3 && seen.isFull });
    },
    snapshots: (self) => stores.set(self, openSnapshotStore(where(self))).get(self)!,
    retention: (self) => ({
      archive: setting === 'off' ? null : archives.get(self)!,
      ...(typeof setting === 'number' && { archiveMs: setting }),
      replayMachine: () => {
        seen.replays += 1;
        return new TrimmingMachine();
      },
      onError: (_partition, error) => seen.errors.push(error),
    }),
  });
  running = cluster;
  await cluster.until(cluster.startAll());

  const status = (name: NodeName) => cluster.member(name).node.retentionStatus(p1);
  let written = 0;
  /** The command that was written at each log index. */
  const commands = new Map<number, string>();
  const write = async (text: string) => {
    const index = cluster.member(await cluster.write(p1, text)).node.appliedIndex(p1);
    commands.set(index, text === 'mark' ? `mark ${index}` : text);
    return index;
  };
  return {
    cluster,
    clock,
    archives,
    stores,
    seen,
    status,
    write,
    until: (condition: () => boolean) => cluster.eventually(() => condition() || null),
    async writeMany(count: number) {
      for (let at = 0; at < count; at += 1) await write(`value-${(written += 1)}`);
    },
    /** Waits until a node has removed everything up to `horizon`, and checks its files. */
    async expectRemoved(name: NodeName, horizon: number) {
      await cluster.eventually(() => status(name).removedThrough === horizon || null);
      expect(cluster.member(name).node.status(p1)!.firstIndex).toBeGreaterThan(horizon);
      expect(archives.get(name)!.ranges(p1)[0]?.first ?? Infinity).toBeGreaterThan(horizon);
      expect(stores.get(name)!.indexes(p1)[0]).toBeGreaterThanOrEqual(horizon);
    },
    /** Waits for a node's base, and checks that it holds exactly the commands up to `index`. */
    async expectBase(name: NodeName, index: number) {
      await cluster.eventually(() => status(name).base === index || null);
      const machine = new TrimmingMachine();
      const at = asLogIndex(index);
      await machine.restore({ index: at }, stores.get(name)!.read(p1, at));
      const expected = [...commands].filter(([written]) => written <= index);
      expect(machine.applied).toEqual(expected.map(([, text]) => text));
    },
    damageSnapshot(name: NodeName, index: number) {
      const path = `${directory}/snapshots/${snapshotFileName(p1, index)}`;
      const file = disks.get(name)!.open(path, 'write');
      file.write(Buffer.from('damage'), 60);
      file.close();
    },
    stop: (name: NodeName) => cluster.until(cluster.kill(name)),
    restart: (name: NodeName) => cluster.until(cluster.start(name)),
  };
}

describe('a replica with a horizon', () => {
  it('does nothing while there is no horizon', async () => {
    const { cluster, writeMany, stores, archives, seen, status } = await start();
    await writeMany(50);
    await cluster.pass(1_000);
    expect(stores.get(n1)!.indexes(p1)).toHaveLength(2);
    expect(archives.get(n1)!.ranges(p1)[0]!.first).toBe(1);
    expect([seen.replays, status(n1)]).toEqual([0, { horizon: 0, base: 0, removedThrough: 0 }]);
  });

  it('replays a base from the archive, and keeps it across snapshots and a restart', async () => {
    const test = await start();
    await test.writeMany(50);
    await test.write('trim 17');
    for (const name of [n1, n2, n3]) await test.expectRemoved(name, 17);
    await test.stop(n3);
    await test.restart(n3);
    await test.writeMany(40);
    for (const name of [n1, n2, n3]) await test.expectBase(name, 17);
    await test.expectRemoved(n3, 17);
    expect(test.archives.get(n1)!.ranges(p1)[0]!.first).toBe(18);
    expect([test.seen.replays, test.seen.errors]).toEqual([3, []]);
  });

  it('trims an idle log that has no snapshot, although a reader holds it', async () => {
    const test = await start('keep', { snapshotEntries: 1_000 });
    await test.writeMany(8);
    test.cluster.member(n1).node.holdLog(p1, 'reader', asLogIndex(1));
    await test.write('trim 6');
    await test.expectRemoved(n1, 6);
    await test.stop(n1);
    await test.restart(n1);
    await test.expectBase(n1, 6);
    expect(test.cluster.member(n1).node.status(p1)!.conf.voters).toEqual([n1, n2, n3]);
  });

  it('needs no replay if the horizon moves to a future horizon', async () => {
    const test = await start();
    await test.write('mark');
    await test.cluster.pass(200);
    await test.writeMany(3);
    const mark = await test.write('mark');
    await test.writeMany(45);
    await test.write(`trim ${mark}`);
    for (const name of [n1, n2, n3]) {
      await test.expectBase(name, mark);
      await test.expectRemoved(name, mark);
    }
    expect(test.seen.replays).toBe(0);
  });

  it('does not write an archive file for each future horizon', async () => {
    const test = await start('keep', { snapshotEntries: 20 });
    for (let marks = 0; marks < 10; marks += 1) {
      await test.writeMany(2);
      await test.write('mark');
      await test.cluster.pass(200);
    }
    expect(test.stores.get(n1)!.indexes(p1).length).toBeGreaterThan(8);
    expect(test.archives.get(n1)!.files(p1)).toHaveLength(1);
  });

  it('rests after a pass only as long as it is busy', async () => {
    const test = await start('keep', { snapshotEntries: 1_000 });
    const store = test.stores.get(n1)!;
    const removeBefore = store.removeBefore.bind(store);
    let passes = 0;
    store.removeBefore = async (...given) => {
      passes += 1;
      await delay(test.clock, 200);
      await removeBefore(...given);
    };
    const stayBusy = async (virtualMs: number) => {
      const end = test.clock.monotonic() + virtualMs;
      while (test.clock.monotonic() < end) {
        await test.writeMany(1);
        await test.cluster.pass(1);
      }
    };
    await test.writeMany(8);
    await test.write('trim 4');
    await stayBusy(400);
    await test.write('trim 6');
    await test.write('mark');
    await stayBusy(100);
    const mark = await test.write('mark');
    await stayBusy(100);
    expect(passes).toBe(1);
    expect(store.indexes(p1)).not.toContain(mark);
    await test.cluster.pass(300);
    expect(passes).toBe(2);
  });

  it.each([
    ['together', false, ['base', 'base', 'purge', 'purge']],
    ['without waiting if its disk is full', true, ['base', 'purge', 'base', 'purge']],
  ])('purges the partitions of a pass %s', async (_how, isFull, expected) => {
    const test = await start('keep', { snapshotEntries: 1_000, trimIntervalMs: 10_000 }, 2);
    const steps: string[] = [];
    const [store, { log }] = [test.stores.get(n3)!, test.cluster.member(n3)];
    const [write, purge] = [store.write.bind(store), log.purge.bind(log)];
    store.write = (...given) => (steps.push('base'), write(...given));
    log.purge = (...given) => (steps.push('purge'), purge(...given));
    for (const partition of [p1, asPartitionId(2)])
      for (const text of ['a', 'b', 'c', 'trim 3']) await test.cluster.write(partition, text);
    test.seen.isFull = isFull;
    await test.cluster.pass(10_000);
    expect(steps).toEqual(expected);
    await test.expectRemoved(n3, 3);
  });

  it('copies the base from a peer after it has installed a snapshot', async () => {
    const test = await start();
    await test.writeMany(5);
    await test.stop(n3);
    await test.writeMany(50);
    await test.write('trim 25');
    await test.expectRemoved(n1, 25);
    await test.restart(n3);
    await test.expectBase(n3, 25);
    await test.expectRemoved(n3, 25);
    expect(test.seen.replays).toBe(2);
  });

  it('replaces a damaged base with the copy of a peer', async () => {
    const test = await start();
    await test.writeMany(50);
    await test.write('trim 17');
    await test.expectRemoved(n3, 17);
    await test.stop(n3);
    test.damageSnapshot(n3, 17);
    await test.restart(n3);
    await test.expectRemoved(n3, 17);
    await test.expectBase(n3, 17);
    expect(test.seen.errors).toEqual([expect.objectContaining({ name: 'SnapshotCorruption' })]);
  });

  it('does not restart its log at a base whose configuration is unknown', async () => {
    const test = await start();
    await test.writeMany(60);
    await test.write('trim 17');
    await test.expectRemoved(n3, 17);
    await test.stop(n3);
    for (const index of test.stores.get(n3)!.indexes(p1).slice(1)) test.damageSnapshot(n3, index);
    const node = await test.restart(n3);
    expect(node.status(p1)!.conf.voters).toEqual([n1, n2, n3]);
    const last = await test.write('later');
    await test.until(() => node.appliedIndex(p1) >= last);
    await test.expectBase(n3, 17);
  });

  it('removes what precedes the horizon if no node can make the base', async () => {
    const test = await start('off');
    await test.writeMany(60);
    await test.write('trim 17');
    for (const name of [n1, n2, n3]) await test.expectRemoved(name, 17);
    expect([test.status(n1).base, test.seen.errors]).toEqual([0, []]);
  });

  it('keeps its entries while it cannot write the base, unless its disk is full', async () => {
    const test = await start();
    await test.writeMany(50);
    await test.cluster.pass(500);
    const store = test.stores.get(n3)!;
    const write = store.write.bind(store);
    store.write = () => Promise.reject(new Error('cannot write'));
    await test.write('trim 17');
    await test.until(() => test.seen.errors.length > 1);
    expect(test.archives.get(n3)!.ranges(p1)[0]!.first).toBe(1);
    test.seen.isFull = true;
    await test.expectRemoved(n3, 17);
    store.write = write;
    await test.expectBase(n3, 17);
  });
});

describe('an archive with a retention period', () => {
  it('expires while the partition is idle, and leaves a base in its place', async () => {
    const test = await start(5_000);
    await test.writeMany(50);
    await test.until(() => test.archives.get(n1)!.stats().files > 0);
    await test.until(() => test.archives.get(n1)!.stats().files === 0);
    const base = test.cluster.member(n1).node.status(p1)!.firstIndex - 1;
    await test.writeMany(40);
    await test.expectBase(n1, base);
    expect(test.archives.get(n1)!.ranges(p1)[0]!.first).toBe(base + 1);
  });
});

describe('a requested snapshot', () => {
  it('is taken at the applied index, once', async () => {
    const { cluster, writeMany, stores } = await start('keep', { snapshotEntries: 1_000 });
    await writeMany(3);
    await cluster.pass(200);
    const { node } = cluster.member(n1);
    await cluster.until(Promise.all([node.takeSnapshot(p1), node.takeSnapshot(p1)]));
    await cluster.until(node.takeSnapshot(p1));
    expect(stores.get(n1)!.indexes(p1)).toEqual([node.appliedIndex(p1)]);
    expect(node.stats().snapshotsTaken).toBe(1);
  });
});
