import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { afterEach, describe, expect, it } from '@jest/globals';
import { asLogIndex, asNodeName, asPartitionId } from '@metad/foundation';
import { openArchive, openNodeLog, openSnapshotStore } from '@metad/raft';
import { MemoryNetwork, SimulatedDisk } from '@metad/raft/testing';
import { ListMachine } from './raft/list-machine.js';
import { RaftCluster } from './raft/raft-cluster.js';
import { VirtualTime } from './raft/test-time.js';

const p1 = asPartitionId(1);
const [n1, n2, n3, n4, n5, n6] = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6'].map(asNodeName);
const FOUNDERS = [n1, n2, n3];
/** An index beyond every log, with which a deletion is never rejected. */
const FAR = asLogIndex(1_000_000);

let cluster;
let memoryNetwork;
let time;
let written;

/** Starts a cluster in which only the founders open partition 1, and makes n1 its leader. */
async function start(names, options = () => ({})) {
  time = new VirtualTime();
  memoryNetwork = new MemoryNetwork(time.clock);
  written = [];
  cluster = new RaftCluster({
    names,
    founders: FOUNDERS,
    opens: (self) => FOUNDERS.includes(self) && written.length === 0,
    partitions: 1,
    time,
    transport: async (self) => memoryNetwork.transport(self),
    ...options(),
  });
  await cluster.until(cluster.startAll());
  await write();
  await cluster.until(nodeOf(await leader()).transferLeadership(p1, n1));
  await write();
}

const nodeOf = (name) => cluster.member(name).node;
const statusOf = (name) => nodeOf(name).status(p1);
const open = (name) =>
  cluster.until(nodeOf(name).openPartition(p1, cluster.conf, !FOUNDERS.includes(name)));
const remove = (name, index) => cluster.until(nodeOf(name).deletePartition(p1, index));
const until = (holds) => cluster.eventually(() => (holds() ? true : null));
const caughtUp = (name) => until(() => cluster.appliedOn(name, p1).join() === written.join());
const isolate = (name) =>
  (memoryNetwork.route = (from, to) => (from === name || to === name ? [] : [0]));
const reconnect = () => (memoryNetwork.route = () => [0]);

const leader = (among = cluster.running) =>
  cluster.eventually(() => among.find((name) => statusOf(name)?.role === 'leader') ?? null);

async function write(count = 1) {
  for (let at = 0; at < count; at += 1) {
    const text = `<1:${written.length}>`;
    await cluster.write(p1, text);
    written.push(text);
  }
}

/** Moves the partition to `voters`. Returns the index of the committed final configuration. */
function moveTo(voters, among = cluster.running) {
  return cluster.eventually(async () => {
    const name = await leader(among);
    const step = await cluster.until(nodeOf(name).moveTowards(p1, { voters, learners: [] }));
    const { confIndex, confInForceIndex } = statusOf(name);
    return step?.kind === 'settled' && confIndex === confInForceIndex ? confIndex : null;
  });
}

function changeMembers(name, action, node) {
  const ignore = () => undefined;
  const observer = { applied: ignore, dropped: ignore, unknown: ignore };
  nodeOf(name).proposeConfChange(p1, { steps: [{ action, node }], autoLeave: true }, observer);
}

afterEach(async () => {
  for (const name of cluster.running) {
    expect(cluster.member(name)).toMatchObject({ stopped: [], fatal: [] });
  }
  await cluster.until(cluster.stopAll());
});

describe('a replica that has moved away', () => {
  it('is deleted, fails its waiters and releases its state machine', async () => {
    await start([n1, n2, n3, n4]);
    await open(n4);
    const settled = await moveTo([n1, n2, n4]);
    await caughtUp(n4);
    const deleted = [];
    nodeOf(n3).onPartitionDeleted((id) => deleted.push(id));
    const machine = new WeakRef(cluster.member(n3).machines.get(p1));
    cluster.member(n3).machines.clear();
    const applied = nodeOf(n3).waitApplied(p1, FAR, 1e9);
    const read = nodeOf(n3).readIndex(p1, 1e9).catch(String);
    expect([await remove(n3, settled), await remove(n3, settled)]).toEqual([true, true]);
    expect([await applied, await read]).toEqual([false, expect.stringContaining('deleting')]);
    expect([deleted, statusOf(n3), nodeOf(n3).storedPartitions()]).toEqual([[1], null, []]);
    await write();
    await cluster.pass(1_000);
    setFlagsFromString('--expose-gc');
    await new Promise(setImmediate);
    runInNewContext('gc')();
    expect(machine.deref()).toBeUndefined();
    await cluster.kill(n3);
    expect((await cluster.start(n3)).partitions()).toEqual([]);
  });

  it('does not disturb an idle partition if it never hears of its removal', async () => {
    await start([n1, n2, n3, n4]);
    await open(n4);
    isolate(n3);
    await moveTo([n1, n2, n4]);
    await cluster.until(nodeOf(n1).transferLeadership(p1, n4));
    await until(() => [n1, n2, n4].every((name) => statusOf(name).state === 'quiet'));
    const { term } = statusOf(n4);
    reconnect();
    await cluster.pass(10_000);
    expect(statusOf(n3)).toMatchObject({ role: 'preCandidate', reason: null });
    for (const name of [n1, n2, n4]) expect(statusOf(name)).toMatchObject({ term, state: 'quiet' });
  });

  it('is kept if its log shows that it has been added again', async () => {
    await start([n1, n2, n3]);
    const settled = await moveTo([n1, n2]);
    changeMembers(n1, 'addLearner', n3);
    await write();
    await caughtUp(n3);
    expect(await remove(n3, settled)).toBe(false);
    await write();
    await caughtUp(n3);
  });

  it('is deleted although it appended a later configuration as a deposed leader', async () => {
    await start([n1, n2, n3, n4]);
    isolate(n1);
    for (let count = 0; count < 50; count += 1) void cluster.proposeOnly(n1, p1, 'lost');
    await cluster.pass(5);
    changeMembers(n1, 'addLearner', n4);
    const settled = await moveTo([n2, n3], [n2, n3]);
    expect(statusOf(n1).confInForceIndex).toBeGreaterThan(settled);
    expect(await remove(n1, settled)).toBe(true);
  });
});

describe('a replica that returns', () => {
  it('receives the log from index 1 without causing an election', async () => {
    await start([n1, n2, n3]);
    const { term, vote } = statusOf(n3);
    await remove(n3, await moveTo([n1, n2]));
    await write(3);
    await open(n3);
    expect(statusOf(n3)).toMatchObject({ state: 'joining', lastIndex: 0, term, vote });
    await moveTo(FOUNDERS);
    await caughtUp(n3);
    expect(statusOf(n3)).toMatchObject({ reason: null, firstIndex: 1, term, vote });
  });

  it('catches up although the leader remembers its old progress', async () => {
    await start([n1, n2, n3]);
    await caughtUp(n3);
    await remove(n3, FAR);
    await open(n3);
    const states = new Set();
    await until(() => states.add(statusOf(n3).state) && statusOf(n3).reason === null);
    expect(states).not.toContain('corrupt');
    await write();
    await caughtUp(n3);
  });

  it('does not elect a leader together with a founder that missed the move', async () => {
    await start([n1, n2, n3, n4, n5]);
    await cluster.kill(n2);
    for (const name of [n4, n5]) await open(name);
    const settled = await moveTo([n1, n4, n5]);
    await write();
    await remove(n3, settled);
    memoryNetwork.route = (from, to) =>
      [n2, n3].includes(from) === [n2, n3].includes(to) ? [0] : [];
    await cluster.start(n2);
    await open(n3);
    for (let restarts = 0; restarts < 2; restarts += 1) {
      const { term } = statusOf(n2);
      await cluster.pass(5_000);
      expect(statusOf(n2)).toMatchObject({ term, leader: null });
      expect(statusOf(n3)).toMatchObject({ term, role: 'follower', state: 'joining' });
      await cluster.kill(n3);
      await cluster.start(n3);
    }
    reconnect();
    await cluster.pass(5_000);
    expect(statusOf(n2).role).not.toBe('leader');
    await moveTo([n1, n3, n4], [n1, n4, n5]);
    await caughtUp(n3);
  });
});

describe('a damaged replica that knows only the first configuration', () => {
  it('waits for the current voters when the founders no longer hold the partition', async () => {
    await start([n1, n2, n3, n4, n5, n6]);
    for (const name of [n4, n5, n6]) await open(name);
    const settled = await moveTo([n4, n5, n6]);
    for (const name of FOUNDERS) await remove(name, settled);
    await write();
    const beginning = { index: asLogIndex(0), term: 0, conf: cluster.conf };
    const { log } = cluster.member(n6);
    await cluster.kill(n6);
    await log.markCorrupt(p1, beginning, 'a record is damaged');
    isolate(n5);
    await cluster.start(n6);
    await cluster.pass(5_000);
    expect(statusOf(n6)).toMatchObject({ state: 'corrupt', lastIndex: 0 });
    reconnect();
    await caughtUp(n6);
    await until(() => statusOf(n6).reason === null);
  });
});

describe('a busy replica', () => {
  /** A state machine whose horizon follows its applied index, so that bases are built. */
  class TrimmedMachine extends ListMachine {
    horizonIndex() {
      const applied = this.appliedIndex();
      return asLogIndex(Math.max(0, applied - (applied % 16) - 13));
    }
  }

  const codec = {
    deflate: async (bytes) => deflateRawSync(bytes),
    inflate: async (bytes) => inflateRawSync(bytes),
  };
  const limits = {
    snapshotEntries: 8,
    trailingEntries: 2,
    snapshotChunkBytes: 64,
    snapshotPauseMs: 1,
    trimIntervalMs: 50,
  };
  let disk;
  let errors;
  let hasBegunBase;
  const hasFile = (pattern) => disk.paths().some((path) => pattern.test(path));

  /** Returns the options that give n3 real stores on a slow simulated disk. */
  function withDisk() {
    disk = new SimulatedDisk({ clock: time.clock, seed: 1 });
    errors = [];
    const where = { directory: '/n3', clock: time.clock, fileSystem: disk };
    const archive = openArchive({ ...where, retention: 'keep', codec });
    const onDisk = (create) => (self) => (self === n3 ? create() : undefined);
    const replayMachine = () => {
      hasBegunBase = true;
      return new TrimmedMachine();
    };
    const onError = (_id, error) => errors.push(error);
    return {
      limits,
      log: onDisk(() =>
        openNodeLog({ ...where, cluster: 'c', node: n3, segmentBytes: 65_536, archive }),
      ),
      snapshots: onDisk(() => openSnapshotStore(where)),
      machine: onDisk(() => new TrimmedMachine()),
      retention: onDisk(() => ({ archive, replayMachine, onError })),
    };
  }

  it.each([
    ['receives a snapshot', () => hasFile(/\.part$/)],
    ['installs a snapshot', () => statusOf(n3).state === 'installing'],
    ['writes a snapshot', () => hasFile(/snapshots.*\.tmp$/)],
    ['archives entries', () => hasFile(/archive.*\.tmp$/)],
    ['builds a base', () => hasBegunBase],
    [
      'syncs entries',
      () => statusOf(n3).lastIndex > cluster.member(n3).log.partition(p1).lastIndex(),
    ],
  ])('leaves no data if it is deleted while it %s, and can return', async (_what, isBusy) => {
    await start([n1, n2, n3], withDisk);
    disk.syncMs = 3;
    await write(30);
    await remove(n3, await moveTo([n1, n2]));
    await open(n3);
    changeMembers(n1, 'addLearner', n3);
    hasBegunBase = false;
    for (let ms = 0; !isBusy(); ms += 1) {
      expect(ms).toBeLessThan(5_000);
      if (ms % 2 === 0 && statusOf(n3).applied > 0) void cluster.proposeOnly(n1, p1, '<1:busy>');
      await cluster.pass(1);
    }
    expect(await remove(n3, FAR)).toBe(true);
    await cluster.pass(1_000);
    expect(hasFile(/\/p1\./)).toBe(false);
    expect(disk.paths().filter((path) => Buffer.from(disk.bytesOf(path)).includes('<1:'))).toEqual(
      [],
    );
    expect(cluster.member(n3).log.stats()).toMatchObject({
      liveBytes: 0,
      tailBytes: 0,
      cleaningFault: null,
    });
    await open(n3);
    await moveTo(FOUNDERS);
    await until(() => statusOf(n3).applied === statusOf(n1).applied);
    expect(errors).toEqual([]);
  });

  it('is deleted while it sends a snapshot', async () => {
    await start([n1, n2, n3, n4], withDisk);
    await write(30);
    await cluster.until(nodeOf(n1).transferLeadership(p1, n3));
    await write();
    await open(n4);
    memoryNetwork.route = () => [2];
    changeMembers(n3, 'addLearner', n4);
    while (statusOf(n3).progress.get(n4).state !== 'snapshot') await cluster.pass(1);
    await cluster.pass(6);
    expect(await remove(n3, FAR)).toBe(true);
    await moveTo([n1, n2, n4]);
    await caughtUp(n4);
    expect([hasFile(/\/p1\./), errors]).toEqual([false, []]);
  });
});
