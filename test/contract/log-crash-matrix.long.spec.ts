import { describe, expect, it } from '@jest/globals';
import {
  asLogIndex,
  asNodeName,
  asPartitionId,
  seededRandom,
  asRaftTerm,
  type PartitionId,
} from '@metad/foundation';
import { PowerLoss, SimulatedDisk } from '@metad/raft/testing';
import { openNodeLog } from '../../libs/raft/src/storage/wal/open-node-log.js';
import {
  MemoryLogContent,
  MemoryNodeLog,
} from '../../libs/raft/src/testing/memory/memory-node-log.js';
import type { HardState, StoredLog } from '../../libs/raft/src/core/index.js';
import type { LogFailure, NodeWriteAheadLog } from '../../libs/raft/src/storage/log-port.js';
import { entry, everything, snapshotAt, write } from './log-material.js';
import { stillClock } from './still-clock.js';

const PARTITIONS = [1, 2, 3].map(asPartitionId);
const OPERATIONS = 60;

/** Records each partition's state after every operation. A crash must leave one of these states. */
class History {
  private readonly content = new MemoryLogContent();
  private readonly model = new MemoryNodeLog(this.content);
  private readonly pictures = new Map<PartitionId, string[]>();
  private issued = 0;
  private durable = 0;

  do(operation: (log: NodeWriteAheadLog) => Promise<void> | void): number {
    void operation(this.model);
    this.issued += 1;
    for (const id of PARTITIONS) {
      const pictures = this.pictures.get(id) ?? [];
      pictures[this.issued] = this.seen(id);
      this.pictures.set(id, pictures);
    }
    return this.issued;
  }

  private seen(id: PartitionId): string {
    const held = this.content.partitions.get(id);
    return held === undefined ? 'none' : picture(held, held.hardState);
  }

  /** Creates a history whose initial state is the state that `log` recovered. */
  static behind(log: NodeWriteAheadLog): History {
    const history = new History();
    for (const { partition, hardState } of log.recovered()) {
      const { first, snapshot, terms, entries } = everything(log.partition(partition));
      const before = snapshotAt(first - 1, Number(terms[0]));
      history.model.create(partition, before);
      void history.model.append([write(partition, entries, hardState)], true);
      history.model.compact(partition, snapshot, before.index);
    }
    history.acknowledge(history.do(() => undefined));
    return history;
  }

  acknowledge(operation: number): void {
    this.durable = Math.max(this.durable, operation);
  }

  allowed(id: PartitionId): string[] {
    const pictures = this.pictures.get(id) ?? [];
    const from = this.durable;
    return this.durable === 0 ? ['none', ...pictures.slice(1)] : pictures.slice(from);
  }

  stored(id: PartitionId): ReturnType<NodeWriteAheadLog['partition']> {
    return this.model.partition(id);
  }
}

function picture(stored: StoredLog, hardState: HardState): string {
  const { first, snapshot, terms, entries } = everything(stored);
  const bodies = entries.map((found) => `${found.index}@${found.term}:${found.data.length}`);
  return JSON.stringify([first, snapshot.index, snapshot.term, terms, bodies, hardState]);
}

const open = (fileSystem: SimulatedDisk): Promise<NodeWriteAheadLog> =>
  openNodeLog({
    directory: '/n1',
    cluster: 'c',
    node: 'n1',
    clock: stillClock,
    fileSystem,
    segmentBytes: 2048,
    tailBytesMax: 1500,
  });

/** Runs a seeded sequence of operations until it ends or the power fails. */
async function live(log: NodeWriteAheadLog, history: History, seed: number): Promise<void> {
  const random = seededRandom(seed);
  const both = async (
    operation: (log: NodeWriteAheadLog) => Promise<void> | void,
  ): Promise<void> => {
    const number = history.do(operation);
    await operation(log);
    history.acknowledge(number);
  };
  for (const id of PARTITIONS) {
    if (log.recovered().some((found) => found.partition === id)) continue;
    history.do((one) => one.create(id, snapshotAt(0, 0)));
    log.create(id, snapshotAt(0, 0));
  }
  for (let at = 0; at < OPERATIONS; at += 1) {
    const id = PARTITIONS[random.below(3)] as PartitionId;
    const stored = history.stored(id);
    const [first, last] = [stored.firstIndex(), stored.lastIndex()];
    const top = Number(stored.termAt(last));
    const dice = random.below(10);
    if (dice < 6) {
      const others = PARTITIONS.filter((other) => other !== id && random.below(2) === 0);
      const size = random.below(120);
      const writes = [id, ...others].map((one) => {
        const from = history.stored(one).lastIndex() + 1;
        const termOf = Number(history.stored(one).termAt(asLogIndex(from - 1))) + random.below(2);
        const vote = { term: asRaftTerm(termOf), vote: asNodeName('n2'), commit: asLogIndex(0) };
        return write(one, [entry(from, termOf, 'x'.repeat(size)), entry(from + 1, termOf)], vote);
      });
      await both((one) => one.append(writes, true));
    } else if (dice < 7 && last > first) {
      await both((one) => one.append([write(id, [entry(last, top + 1, 'cut')])], true));
    } else if (dice < 9 && last > first) {
      const upTo = asLogIndex(Math.max(first, last - random.below(4)));
      const snapshot = snapshotAt(upTo, Number(stored.termAt(upTo)));
      history.do((one) => one.compact(id, snapshot, upTo));
      log.compact(id, snapshot, upTo);
    } else {
      const snapshot = snapshotAt(last + 5, top + 1);
      const installing = { partition: id, snapshot, entries: [], hardState: null };
      await both((one) => one.append([installing], true));
    }
  }
  await log.close();
}

const isPowerLoss = (fault: unknown): boolean =>
  fault instanceof PowerLoss || (fault as LogFailure).cause instanceof PowerLoss;

/**
 * Checks that every partition is sound and in a recorded state no older than the last acknowledged
 * write.
 */
function expectAllowed(log: NodeWriteAheadLog, history: History): void {
  for (const id of PARTITIONS) {
    const found = log.recovered().find((one) => one.partition === id);
    expect([found?.state, found?.reason]).not.toContain('corrupt');
    const view = found === undefined ? 'none' : picture(log.partition(id), found.hardState);
    expect(history.allowed(id)).toContain(view);
  }
}

/**
 * Opens the log and runs operations until the power is cut at `step`. `cut` is false if the run
 * finished first.
 */
async function liveUntil(
  disk: SimulatedDisk,
  before: History | null,
  step: number,
  seed: number,
): Promise<{ cut: boolean; history: History }> {
  disk.cutPowerAfter(step);
  let history = before ?? new History();
  try {
    const log = await open(disk);
    expectAllowed(log, history);
    if (before !== null) history = History.behind(log);
    await live(log, history, seed);
  } catch (fault) {
    if (!isPowerLoss(fault)) throw fault;
    return { cut: true, history };
  }
  return { cut: false, history };
}

/**
 * Crashes a disk at `step`, resumes, crashes it again, and checks the recovered log. Returns false
 * if the first run finished before `step`.
 */
async function crashAt(step: number, seed: number): Promise<boolean> {
  const disk = new SimulatedDisk({ clock: stillClock, seed: seed * 10_007 + step });
  const first = await liveUntil(disk, null, step, seed);
  if (((step >> 1) + seed) % 2 === 0) disk.crash();
  else disk.kill();
  const second = await liveUntil(disk, first.history, 10 + ((step * 7) % 150), seed + 100);
  disk.crash();
  for (let opening = 0; opening < 2; opening += 1) {
    const log = await open(disk);
    expectAllowed(log, second.history);
    await log.close();
  }
  return first.cut;
}

describe('the log after a power cut', () => {
  it.each([1, 2, 3])(
    'recovers a sound earlier state, whichever write was interrupted (history %i)',
    async (seed) => {
      let step = 0;
      while (await crashAt(step, seed)) step += 1;
      expect(step).toBeGreaterThan(150);
    },
  );

  it('survives a power cut during every step of its own recovery', async () => {
    for (let step = 0, cut = true; cut; step += 1) {
      const disk = new SimulatedDisk({ clock: stillClock, seed: step });
      const history = new History();
      disk.cutPowerAfter(100 + step);
      await live(await open(disk), history, 4).catch(() => undefined);
      disk.crash();
      disk.cutPowerAfter(step);
      cut = await open(disk).then(
        () => false,
        (fault: unknown) => isPowerLoss(fault),
      );
      disk.crash();
      const log = await open(disk);
      expectAllowed(log, history);
      await log.close();
    }
  });
});
