import { afterEach, describe, expect, it } from '@jest/globals';
import type { AppliedEntry, StoredRecord } from '@metad/eventsourcing';
import { asLogIndex, asPartitionId } from '@metad/foundation';
import { assigned, placed } from '../../test/fixtures/projection/applied-log.js';
import { PlacedLog, payloadBytesMax } from '../../test/fixtures/projection/placed-log.js';
import type { ClusterEntrySource } from './cluster-entry-source.js';
import { PositionCompacted, type LogReader, type PartitionImage } from '@metad/reads';
import { peerImagesMax } from './remote/entry-server.js';
import { idleMsMax } from './remote/protocol.js';

const one = asPartitionId(1);
const zero = asLogIndex(0);
const unavailable = { code: 'NO_LEADER', details: { partition: 1 } };
let cluster: PlacedLog;

function start(entries: number, { partitions = 1, buffered = 10_000 } = {}) {
  cluster = new PlacedLog(partitions, buffered);
  write(entries);
  const [n1, n2, n3, n4] = cluster.nodes;
  return { n1, n2, n3, n4, source: n4.source };
}

function write(count: number): void {
  for (let at = 0; at < count; at += 1) {
    cluster.append(one, assigned('acme', `r${cluster.log.head(one)}`, 'n1'));
  }
}

const wholeLog = () => cluster.log.read(one, zero, Infinity);

async function readAll(source: ClusterEntrySource, afterEachRead = () => {}) {
  const reader: LogReader = { readerType: 'rebuild' };
  const entries: AppliedEntry[] = [];
  for (;;) {
    const read = await source.read(one, entries.at(-1)?.index ?? zero, 50, reader);
    if (read.length === 0) return entries;
    entries.push(...read);
    afterEachRead();
  }
}

async function recordsOf(image: PartitionImage | null) {
  const records: StoredRecord[] = [];
  for await (const record of image?.records ?? []) records.push(record);
  return records;
}

afterEach(() => expect(cluster.errors).toEqual([]));

describe('reading entries without a local replica', () => {
  it('returns the whole log from one replay', async () => {
    const { n1, source } = start(300, { buffered: 20 });
    expect(await readAll(source)).toEqual(await wholeLog());
    expect(n1.replayed.machines).toBe(1);
  });

  it('continues on another replica without a gap or a repetition', async () => {
    const { n1, n2, source } = start(300);
    const steps = [() => (n1.isDown = true), () => n2.delete(one)];
    expect(await readAll(source, () => steps.shift()?.())).toEqual(await wholeLog());
  });

  it('carries an entry and a record that are larger than a message', async () => {
    const { source } = start(1);
    const note = '"\\\n€😀'.repeat(payloadBytesMax);
    cluster.append(one, assigned('acme', 'large', 'n1', { note }));
    expect(await readAll(source)).toEqual(await wholeLog());
    const records = await recordsOf(await source.currentRecords(one, null, null));
    expect(records).toEqual([...cluster.log.records.values()]);
  });

  it('skips a replica that lags behind the known head', async () => {
    const { n1, n2, source } = start(5);
    n2.isLagging = true;
    write(5);
    await source.refresh([one]);
    n1.isDown = true;
    expect(await source.read(one, asLogIndex(5), 100)).toHaveLength(5);
    expect((await source.currentRecords(one, null, null)).index).toBe(10);
  });

  it('fails with the name of the partition if no replica answers', async () => {
    const { n1, n2, n3, source } = start(5);
    n1.isDown = n2.isDown = n3.isDown = true;
    const calls = [
      () => source.refresh([one]),
      () => source.read(one, zero, 1),
      () => source.lowestCursor(one),
      () => source.atOldestSnapshot(one),
      () => source.currentRecords(one, null, null),
    ];
    for (const call of calls) {
      await expect(cluster.finish<unknown>(call())).rejects.toMatchObject(unavailable);
    }
  });

  it('reports the horizon, and compaction only if no replica has the entries', async () => {
    const { n1, n2, n3, source } = start(100, { buffered: 20 });
    n1.replayed.first = n2.replayed.first = 50;
    expect(await source.read(one, zero, 5)).toHaveLength(5);
    n3.replayed.first = 50;
    await expect(source.read(one, asLogIndex(30), 5)).rejects.toThrow(PositionCompacted);

    const horizon = { index: 95, at: 7 };
    for (const node of [n1, n2, n3]) node.replayed.horizons.set(one, horizon);
    await source.refresh([one]);
    expect(source.horizon(one)).toEqual(horizon);
    await expect(source.read(one, zero, 5)).rejects.toMatchObject({ horizon });
  });

  it('reads history from a settled replica while the local one is new', async () => {
    const { n4, source } = start(100);
    n4.receive(one);
    n4.unsettled.add(one);
    n4.replayed.first = 101;
    expect(await source.lowestCursor(one)).toBe(0);
    expect(await source.atOldestSnapshot(one)).toBeNull();
    expect(await readAll(source)).toEqual(await wholeLog());
  });

  it('keeps its head and finishes a replay when the local replica is deleted', async () => {
    const { n1 } = start(100, { buffered: 20 });
    const reading = n1.source.recordsAt(one, asLogIndex(50));
    n1.delete(one);
    n1.replayed.first = 101;
    expect(n1.source.head(one)).toBe(100);
    expect(await recordsOf(await reading)).toHaveLength(50);
  });

  it('returns entries only when the node knows the kinds that the replica knows', async () => {
    const { n1, n4, source } = start(1);
    n1.generation = 4;
    await source.read(one, zero, 1);
    expect(n4.generation).toBe(4);
  });

  it('sends no request for a local partition', async () => {
    const { n1 } = start(50, { buffered: 20 });
    n1.source.follow(one, { readerType: 'watch' });
    await n1.source.refresh([one]);
    await readAll(n1.source);
    await cluster.run(5_000);
    expect(cluster.requests).toBe(0);
  });
});

describe('record images without a local replica', () => {
  it('stay at one index while the partition changes', async () => {
    const { n1, source } = start(200);
    const image = await source.currentRecords(one, null, null);
    write(10);
    expect([image.index, (await recordsOf(image)).length, n1.openImages]).toEqual([200, 200, 0]);
  });

  it('fail instead of ending early when the replica dies', async () => {
    const { n1, source } = start(200);
    const image = await source.currentRecords(one, null, null);
    n1.isDown = true;
    await expect(recordsOf(image)).rejects.toMatchObject(unavailable);
  });

  it('are freed when they are closed or are not read', async () => {
    const { n1, source } = start(200);
    const closed = await source.currentRecords(one, null, null);
    const forgotten = await source.currentRecords(one, null, null);
    closed.close?.();
    await cluster.run();
    expect(n1.openImages).toBe(1);
    await cluster.clock.advance(idleMsMax);
    expect(n1.openImages).toBe(0);
    await expect(recordsOf(forgotten)).rejects.toMatchObject(unavailable);
  });

  it('are replayed for a limited number of readers at once', async () => {
    const { n1, source } = start(200);
    const open = () => source.recordsAt(one, asLogIndex(150));
    const [first] = await Promise.all(Array.from({ length: peerImagesMax }, open));
    const waiting = open();
    await cluster.run(8_000);
    expect(n1.replayed.machines).toBe(peerImagesMax);
    first?.close?.();
    expect(await recordsOf(await cluster.finish(waiting))).toHaveLength(150);
  });
});

describe('following partitions without a local replica', () => {
  const reader: LogReader = {
    readerType: 'watch',
    selection: [{ namespace: 'prod', kind: 'tenant' }],
  };

  it('uses one slow poll for all partitions of a node, until the reader is released', async () => {
    const { source } = start(0, { partitions: 8 });
    for (const partition of cluster.log.partitions) source.follow(partition, reader);
    await cluster.run(10_000);
    expect(cluster.requests).toBeLessThanOrEqual(7);
    source.release(reader);
    cluster.requests = 0;
    await cluster.run(10_000);
    expect(cluster.requests).toBe(0);
  });

  it('transfers only the selected changes', async () => {
    const { source } = start(0);
    source.follow(one, reader);
    await cluster.run();
    cluster.requests = cluster.bytes = 0;
    write(200);
    await cluster.run();
    expect([cluster.requests, cluster.bytes]).toEqual([0, 0]);
    const wanted = cluster.append(one, placed('acme', 'c1'));
    await cluster.run();
    expect(await source.read(one, zero, 100, reader)).toEqual([wanted]);
    expect(cluster.requests).toBe(1);
    expect(await source.read(one, zero, 500)).toEqual(await wholeLog());
  });

  it('fetches the selected changes of partitions whose selections all differ', async () => {
    const { source } = start(0, { partitions: 8 });
    const readers = cluster.log.partitions.map((partition) => {
      const own = { ...reader, selection: [{ namespace: `ns${partition}`, kind: null }] };
      source.follow(partition, own);
      return own;
    });
    await cluster.run();
    const wanted = cluster.append(one, { ...placed('acme', 'c1'), namespace: 'ns1' });
    await cluster.run();
    expect(source.head(one)).toBe(1);
    expect(await source.read(one, zero, 100, readers[0])).toEqual([wanted]);
  });

  it('leaves a replica that has no leader', async () => {
    const { n1, source } = start(0);
    source.follow(one, reader);
    await cluster.run();
    n1.isLagging = true;
    cluster.append(one, placed('acme', 'c1'));
    await cluster.run(3_000);
    expect(source.head(one)).toBe(1);
  });

  it('reports a partition as unreachable only while every replica fails', async () => {
    const { n1, n2, n3, source } = start(0);
    source.follow(one, reader);
    await cluster.run();
    n1.isDown = n2.isDown = true;
    await cluster.run(7_000);
    expect(source.unreachableFor(0)).toEqual([]);
    n3.isDown = true;
    await cluster.run(12_000);
    expect(source.unreachableFor(5_000)).toEqual([one]);
    n2.isDown = false;
    await cluster.run(6_000);
    expect(source.unreachableFor(0)).toEqual([]);
  });
});
