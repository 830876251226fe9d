import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { asLogIndex, asNodeName, asPartitionId, asRaftTerm } from '@metad/foundation';
import type { Entry, SnapshotMeta } from '../core/index.js';
import { realFileSystem } from '../storage/disk/real-file-system.js';
import { openNodeLog } from '../storage/wal/open-node-log.js';
import { readEntriesAtLocations } from '../storage/wal/partition/entry-locations.js';
import type { NodeWriteAheadLog, RecoveredPartition } from '../storage/log-port.js';
import { MemorySnapshotStore } from '../testing/memory/memory-snapshot-store.js';
import { ReplayThread, type ReplayThreadOptions } from './replay-thread.js';

const p1 = asPartitionId(1);
const conf = { voters: [asNodeName('n1')], votersOutgoing: [], learners: [], learnersNext: [] };
const beginning: SnapshotMeta = {
  index: asLogIndex(0),
  term: asRaftTerm(0),
  conf: { ...conf, autoLeave: false },
};
const clock = { now: () => 0, monotonic: () => 0, after: () => () => undefined };

const entry = (index: number): Entry => ({
  index: asLogIndex(index),
  term: asRaftTerm(1),
  kind: 'command',
  change: null,
  data: Buffer.from(`e${index}`),
});

const program = (onMessage: string): URL =>
  new URL(
    `data:text/javascript,import { parentPort as port } from 'node:worker_threads';` +
      `port.on('message', ({ partition, to }) => { ${onMessage} });`,
  );
const echo = program(
  `port.postMessage({ kind: 'piece', bytes: Uint8Array.of(partition, to) });` +
    `port.postMessage({ kind: 'done' });`,
);

let directory: string;
let log: NodeWriteAheadLog;
let thread: ReplayThread;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'metad-replay-'));
  log = await openNodeLog({ directory, clock, cluster: 'c', node: 'n1' });
  log.create(p1, beginning);
  const append = (from: number, to: number): Promise<void> => {
    const entries = Array.from({ length: to - from + 1 }, (_, at) => entry(from + at));
    return log.append([{ partition: p1, hardState: null, snapshot: null, entries }], true);
  };
  await append(1, 10);
  await append(11, 20);
  await append(15, 30); // Overwrites the entries from index 15 on.
});
afterEach(async () => {
  thread.close();
  await log.close();
  await rm(directory, { recursive: true });
});

const begin = (options: Partial<ReplayThreadOptions> = {}): ReplayThread =>
  (thread = new ReplayThread({
    program: echo,
    directory,
    log,
    snapshots: new MemorySnapshotStore(),
    takes: () => true,
    entriesMin: 100,
    room: () => Infinity,
    ...options,
  }));

const task = { partition: p1, from: asLogIndex(0), to: asLogIndex(30) };

describe('the replay thread', () => {
  it('returns the pieces of a snapshot in order', async () => {
    const pieces: Uint8Array[] = [];
    for await (const piece of await begin().replay(task)) pieces.push(piece);
    expect(pieces).toEqual([Uint8Array.of(1, 30)]);
  });

  it('reads entries from their file locations while the log is open', () => {
    begin();
    const places = structuredClone(log.entryLocations(p1, asLogIndex(12), asLogIndex(22)));
    const found = [
      ...readEntriesAtLocations(places as NonNullable<typeof places>, realFileSystem),
    ].flat();
    const indexes = found.map(({ index }) => Number(index));
    expect(indexes.filter((index) => index >= 12 && index <= 22)).toEqual(
      Array.from({ length: 11 }, (_, at) => at + 12),
    );
  });

  it.each([
    ['ends in the middle', `port.postMessage({ kind: 'piece', bytes: new Uint8Array(1) });`],
    ['throws', `throw new Error('out of luck');`],
  ])('fails the replay when it %s, and restarts for the next one', async (_what, before) => {
    begin({ program: program(`${before} process.exit(3);`) });
    await expect(thread.replay(task)).rejects.toThrow(/exited with code 3|out of luck/);
    await expect(thread.replay(task)).rejects.toThrow(/exited with code 3|out of luck/);
  });

  it('is not started without enough memory', async () => {
    await expect(begin({ room: () => 1e8 }).replay(task)).rejects.toThrow('not enough memory');
  });

  it('rejects a pending replay when it is closed', async () => {
    begin({ program: program('') });
    const replay = thread.replay(task);
    const closed = expect(replay).rejects.toThrow('closed');
    await new Promise(setImmediate);
    thread.close();
    await closed;
  });
});

describe('the work assigned to the replay thread', () => {
  const recovered = (partition: number, commit: number): RecoveredPartition => ({
    partition: asPartitionId(partition),
    hardState: { term: asRaftTerm(1), vote: null, commit: asLogIndex(commit) },
    snapshot: beginning,
    state: 'sound',
    reason: null,
  });
  const shareOf = (options: Partial<ReplayThreadOptions>, ...commits: number[]) =>
    Object.fromEntries(begin(options).share(commits.map((commit, at) => recovered(at, commit))));

  it('is half of all entries, except for the newest of each partition', () => {
    expect(shareOf({}, 0, 1_000, 1_001, 1_002, 1_003)).toEqual({ 1: 990, 3: 992 });
    expect(shareOf({}, 0, 5_000, 100, 100)).toEqual({ 2: 90, 3: 90 });
  });

  it('is empty for a short log, when disabled, or for an unsupported partition', () => {
    expect(shareOf({}, 0, 50, 50)).toEqual({});
    expect(shareOf({ entriesMin: 0 }, 0, 5_000, 5_000)).toEqual({});
    expect(shareOf({ takes: () => false }, 0, 5_000, 5_000)).toEqual({});
  });
});
