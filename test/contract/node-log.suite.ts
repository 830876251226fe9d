import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { asLogIndex, asNodeName, asPartitionId, asRaftTerm } from '@metad/foundation';
import { MemoryNodeLog } from '../../libs/raft/src/testing/memory/memory-node-log.js';
import { JOINING_REPLICA_NO_VOTE_REASON } from '../../libs/raft/src/storage/log-port.js';
import type { NodeWriteAheadLog, PartitionLogWrite } from '../../libs/raft/src/storage/log-port.js';
import type { StoredLog } from '../../libs/raft/src/core/index.js';
import { entry, everything, snapshotAt, write } from './log-material.js';

/** Provides storage on which a log can be closed and reopened. */
export interface LogHarness {
  open(): Promise<NodeWriteAheadLog>;
  dispose(): Promise<void>;
}

const p1 = asPartitionId(1);
const p2 = asPartitionId(2);

function picture(log: NodeWriteAheadLog): unknown {
  return log.recovered().map(({ partition, hardState, state }) => ({
    partition,
    hardState,
    state,
    ...everything(log.partition(partition)),
  }));
}

const terms = (stored: StoredLog): (number | null)[] => {
  const found: (number | null)[] = [];
  for (let at = stored.firstIndex() - 1; at <= stored.lastIndex() + 1; at += 1) {
    found.push(stored.termAt(asLogIndex(at)));
  }
  return found;
};

/** Defines the contract tests that every log implementation must pass. */
export function describeNodeLog(name: string, start: () => Promise<LogHarness>): void {
  describe(`the ${name} log`, () => {
    let harness: LogHarness;
    let log: NodeWriteAheadLog;
    const reopen = async (): Promise<void> => {
      await log.close();
      log = await harness.open();
    };

    beforeEach(async () => {
      harness = await start();
      log = await harness.open();
    });
    afterEach(async () => {
      await log.close();
      await harness.dispose();
    });

    it('purges entries of one partition and keeps all other entries', async () => {
      const entries = Array.from({ length: 30 }, (_, at) => entry(at + 1, 1 + (at >> 3)));
      for (const id of [p1, p2]) log.create(id, snapshotAt(0, 0));
      await log.append([write(p1, entries), write(p2, entries)], true);
      log.compact(p1, snapshotAt(20, 3), asLogIndex(0));
      await log.purge(p1, asLogIndex(12));
      for (let opening = 0; opening < 2; opening += 1) {
        expect(everything(log.partition(p1)).entries).toEqual(entries.slice(12));
        expect(log.partition(p1).termAt(asLogIndex(12))).toBe(2);
        expect(everything(log.partition(p2)).entries).toEqual(entries);
        await reopen();
      }
    });

    it('keeps only the term and vote of a deleted partition', async () => {
      const hardState = { term: asRaftTerm(3), vote: asNodeName('n2'), commit: asLogIndex(1) };
      for (const id of [p1, p2]) log.create(id, snapshotAt(0, 0));
      await log.append([write(p1, [entry(1, 3)], hardState), write(p2, [entry(1, 1)])], true);
      await reopen();
      const tombstone = { partition: 1, hardState: { ...hardState, commit: 0 }, damage: null };
      for (const stage of ['started', 'finished']) {
        await (stage === 'started' ? log.startDeletion(p1) : log.finishDeletion(p1));
        for (let opening = 0; opening < 2; opening += 1) {
          expect(log.tombstones()).toEqual([{ ...tombstone, stage }]);
          expect(log.partitions()).toEqual([2]);
          expect(log.recovered().map(({ partition }) => partition)).toEqual([2]);
          expect(() => log.partition(p1)).toThrow('created before it is used');
          expect(everything(log.partition(p2)).entries).toEqual([entry(1, 1)]);
          await reopen();
        }
      }
    });

    it('creates a deleted partition again as an empty, joining replica', async () => {
      const hardState = { term: asRaftTerm(3), vote: asNodeName('n2'), commit: asLogIndex(0) };
      log.create(p1, snapshotAt(0, 0));
      await log.append([write(p1, [entry(1, 2), entry(2, 3)], hardState)], true);
      await log.startDeletion(p1);
      log.create(p1, snapshotAt(0, 0));
      await log.append([write(p1, [entry(1, 1)])], true);
      await reopen();
      expect(log.tombstones()).toEqual([]);
      expect(log.recovered()).toMatchObject([
        { hardState, reason: JOINING_REPLICA_NO_VOTE_REASON },
      ]);
      expect(everything(log.partition(p1)).entries).toEqual([entry(1, 1)]);
    });

    it('remembers that a deleted partition was damaged', async () => {
      log.create(p1, snapshotAt(0, 0));
      await log.markCorrupt(p1, null, 'a record is damaged');
      await log.startDeletion(p1);
      await reopen();
      log.create(p1, snapshotAt(0, 0), JOINING_REPLICA_NO_VOTE_REASON);
      expect(log.damageOf(p1)).toBe('a record is damaged');
    });

    it('changes no partition when it probes the disk', async () => {
      await log.probeDisk();
      await reopen();
      expect(log.recovered()).toEqual([]);
    });

    it('starts empty, and reports itself as fresh only the first time', async () => {
      expect(log.recovered()).toEqual([]);
      expect(log.report().fresh).toBe(true);
      log.create(p1, snapshotAt(0, 0));
      const stored = log.partition(p1);
      expect([stored.firstIndex(), stored.lastIndex(), stored.termAt(asLogIndex(0))]).toEqual([
        1, 0, 0,
      ]);
      await log.append([], true);
      await reopen();
      expect(log.report().fresh).toBe(false);
      expect(log.recovered().map((found) => found.partition)).toEqual([1]);
    });

    it('keeps a partition that was created as damaged in that state until it is healed', async () => {
      log.create(p1, snapshotAt(0, 0), 'new here');
      await log.append([], true);
      await reopen();
      expect(log.damageOf(p1)).toBe('new here');
      await log.heal(p1, { term: asRaftTerm(1), vote: null, commit: asLogIndex(0) });
      await reopen();
      expect(log.damageOf(p1)).toBe(null);
    });

    it('exposes an appended entry immediately and keeps it after a restart', async () => {
      log.create(p1, snapshotAt(0, 0));
      const appended = log.append([write(p1, [entry(1, 1), entry(2, 1, 'b'), entry(3, 2)])], true);
      expect(log.partition(p1).lastIndex()).toBe(3);
      await appended;
      await reopen();
      expect(terms(log.partition(p1))).toEqual([0, 1, 1, 2, null]);
      expect(log.partition(p1).entries(asLogIndex(2), asLogIndex(3), 1)).toEqual([
        entry(2, 1, 'b'),
      ]);
      expect(log.lastTerm(p1)).toBe(2);
    });

    it('recognises its own mark after a restart, and stores the marks of other nodes', async () => {
      log.create(p1, snapshotAt(0, 0));
      await log.append([write(p1, [entry(1, 1)])], true);
      const mark = log.mark();
      await log.keepMarks(new Map([['n2', mark]]));
      await reopen();
      expect(log.hasLost(mark)).toBe(false);
      expect([...log.keptMarks()].map(([name, of]) => [name, Buffer.from(of)])).toEqual([
        ['n2', Buffer.from(mark)],
      ]);
    });

    it('returns entries up to a byte limit, and always at least one', async () => {
      log.create(p1, snapshotAt(0, 0));
      const entries = [1, 2, 3, 4].map((index) => entry(index, 1, 'x'.repeat(100)));
      await log.append([write(p1, entries)], true);
      for (const again of [false, true]) {
        if (again) await reopen();
        const stored = log.partition(p1);
        expect(stored.entries(asLogIndex(1), asLogIndex(5), 0)).toEqual(entries.slice(0, 1));
        expect(stored.entries(asLogIndex(1), asLogIndex(5), 300)).toEqual(entries.slice(0, 2));
        expect(stored.entries(asLogIndex(2), asLogIndex(4), 1e9)).toEqual(entries.slice(1, 3));
      }
    });

    it('replaces a conflicting tail', async () => {
      log.create(p1, snapshotAt(0, 0));
      await log.append([write(p1, [entry(1, 1), entry(2, 1, 'old'), entry(3, 1, 'old')])], true);
      await log.append([write(p1, [entry(2, 3, 'new')])], true);
      for (const again of [false, true]) {
        if (again) await reopen();
        expect(everything(log.partition(p1)).entries).toEqual([entry(1, 1), entry(2, 3, 'new')]);
        expect(terms(log.partition(p1))).toEqual([0, 1, 3, null]);
      }
    });

    it('persists the term and the vote, including a null vote', async () => {
      log.create(p1, snapshotAt(0, 0));
      log.create(p2, snapshotAt(0, 0));
      const voted = { term: asRaftTerm(7), vote: asNodeName('n2'), commit: asLogIndex(0) };
      const silent = { term: asRaftTerm(9), vote: null, commit: asLogIndex(0) };
      await log.append([write(p1, [], voted), write(p2, [], silent)], true);
      await reopen();
      expect(log.recovered().map((found) => found.hardState)).toEqual([voted, silent]);
    });

    it('discards its entries and continues after an installed snapshot', async () => {
      log.create(p1, snapshotAt(0, 0));
      await log.append([write(p1, [entry(1, 1), entry(2, 1)])], true);
      const installed = snapshotAt(100, 5);
      const installing: PartitionLogWrite = {
        partition: p1,
        snapshot: installed,
        entries: [entry(101, 6)],
        hardState: { term: asRaftTerm(6), vote: null, commit: asLogIndex(100) },
      };
      await log.append([installing], true);
      for (const again of [false, true]) {
        if (again) await reopen();
        const stored = log.partition(p1);
        expect(stored.snapshot()).toEqual(installed);
        expect(terms(stored)).toEqual([5, 6, null]);
        expect(stored.entries(asLogIndex(2), asLogIndex(3), 1)).toBe(null);
      }
    });

    it('compacts only up to the given index, keeping later entries that the snapshot covers', async () => {
      log.create(p1, snapshotAt(0, 0));
      const entries = Array.from({ length: 20 }, (_, at) => entry(at + 1, 1 + (at >> 3)));
      await log.append([write(p1, entries)], true);
      log.compact(p1, snapshotAt(15, 2), asLogIndex(10));
      for (const again of [false, true]) {
        if (again) await reopen();
        const stored = log.partition(p1);
        expect([stored.firstIndex(), stored.lastIndex()]).toEqual([11, 20]);
        expect(stored.termAt(asLogIndex(10))).toBe(2);
        expect(stored.termAt(asLogIndex(9))).toBe(null);
        expect(stored.snapshot().index).toBe(15);
        expect(everything(stored).entries).toEqual(entries.slice(10));
        expect(stored.entries(asLogIndex(10), asLogIndex(11), 1)).toBe(null);
      }
    });

    it('never goes back to an older snapshot', async () => {
      log.create(p1, snapshotAt(0, 0));
      const entries = Array.from({ length: 20 }, (_, at) => entry(at + 1, 1));
      await log.append([write(p1, entries)], true);
      log.compact(p1, snapshotAt(15, 1), asLogIndex(15));
      expect(() => log.compact(p1, snapshotAt(12, 1), asLogIndex(12))).toThrow('goes back');
      await reopen();
      expect(log.partition(p1).snapshot().index).toBe(15);
      expect(log.partition(p1).firstIndex()).toBe(16);
    });

    it('accepts appends after all entries were compacted', async () => {
      log.create(p1, snapshotAt(0, 0));
      await log.append([write(p1, [entry(1, 1), entry(2, 4)])], true);
      log.compact(p1, snapshotAt(2, 4), asLogIndex(2));
      await log.append([write(p1, [entry(3, 4)])], true);
      await reopen();
      expect(everything(log.partition(p1)).entries).toEqual([entry(3, 4)]);
      expect(log.partition(p1).termAt(asLogIndex(2))).toBe(4);
    });

    it('keeps concurrent appends to different partitions separate', async () => {
      log.create(p1, snapshotAt(0, 0));
      log.create(p2, snapshotAt(40, 3));
      const pending: Promise<void>[] = [];
      for (let index = 1; index <= 50; index += 1) {
        pending.push(log.append([write(p1, [entry(index, 1)])], index % 3 === 0));
        pending.push(log.append([write(p2, [entry(40 + index, 3)])], true));
        if (index % 10 === 0) await pending[pending.length - 1];
      }
      await Promise.all(pending);
      await reopen();
      expect(log.partition(p1).lastIndex()).toBe(50);
      expect(log.partition(p2).lastIndex()).toBe(90);
    });

    it('matches the in-memory log after a random sequence of operations', async () => {
      const model = new MemoryNodeLog();
      for (const id of [p1, p2]) for (const one of [log, model]) one.create(id, snapshotAt(0, 0));
      const steps = fc.sample(fc.tuple(fc.nat(99), fc.nat(1), fc.nat(40)), {
        numRuns: 300,
        seed: 4,
      });
      for (const [what, which, size] of steps) {
        await applyStep([log, model], what, which === 0 ? p1 : p2, size);
        if (what === 99) await reopen();
      }
      await reopen();
      expect(picture(log)).toEqual(
        [p1, p2].map((id) => ({
          partition: id,
          hardState: log.recovered()[id - 1]?.hardState,
          state: 'sound',
          ...everything(model.partition(id)),
        })),
      );
    });
  });
}

type Step = (log: NodeWriteAheadLog) => Promise<void> | void;

/** Applies the same step of a random history to each of the logs. */
async function applyStep(
  logs: readonly NodeWriteAheadLog[],
  what: number,
  id: typeof p1,
  size: number,
): Promise<void> {
  const step = planStep((logs[0] as NodeWriteAheadLog).partition(id), what, id, size);
  for (const log of logs) await step(log);
}

function planStep(stored: StoredLog, what: number, id: typeof p1, size: number): Step {
  const first = stored.firstIndex();
  const last = stored.lastIndex();
  const top = Number(stored.termAt(last));
  if (what < 70) {
    const data = 'd'.repeat(size * 10);
    const entries = [entry(last + 1, top, data), entry(last + 2, top + 1)];
    return (log) => log.append([write(id, entries)], true);
  }
  if (what < 80 && last > first) {
    const from = Math.max(first, last - (size % 5));
    return (log) => log.append([write(id, [entry(from, top + 1, 'cut')])], size % 2 === 0);
  }
  if (what < 92 && last > first) {
    const upTo = asLogIndex(Math.max(first, last - size));
    const snapshot = snapshotAt(upTo, Number(stored.termAt(upTo)));
    return (log) => log.compact(id, snapshot, upTo);
  }
  if (what === 92) {
    const snapshot = snapshotAt(last + size, top);
    const installing = [{ partition: id, snapshot, entries: [], hardState: null }];
    return (log) => log.append(installing, true);
  }
  return () => undefined;
}
