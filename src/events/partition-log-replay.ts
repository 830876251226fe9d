import type { AppliedEntry, StoredRecord } from '@metad/eventsourcing';
import { asLogIndex, asLogTime, asRaftTerm, invariant } from '@metad/foundation';
import type { LogIndex, LogTime, PartitionId, Term } from '@metad/foundation';
import { TimeSlicer } from '@metad/projection';
import { replayLog, ReplayGap, type Entry } from '@metad/raft';
import { PositionCompacted, type RecordScope } from '@metad/reads';
import type { LogReplayStateMachine, LogReplayDependencies } from './replay-ports.js';

const READ_BYTES = 256 * 1024;

/** The records of a partition at one log index. */
export interface ReplayedPartitionRecords {
  readonly index: LogIndex;
  readonly term: Term;
  readonly time: LogTime;
  readonly records: Iterable<StoredRecord>;
  /** Returns a new iterator over the records of one kind, or of all kinds if `kind` is null. */
  readonly recordsOf?: (kind: string | null) => Iterable<StoredRecord>;
  /** Frees the replay, if it is cached for a read of the next entries. */
  close?(): void;
}

/**
 * Reconstructs a partition's past by applying committed log entries to a separate state machine,
 * starting from a snapshot or from the first entry. The replay regularly yields to the event loop,
 * so that it does not block Raft or client commands.
 */
export class PartitionLogReplay {
  /**
   * Collects the applied entries that the current call of `next()` will return. Null outside such a
   * call, for example while the replay advances to its start index; applied entries are then
   * discarded.
   */
  private out: AppliedEntry[] | null = null;
  private readonly machine: LogReplayStateMachine;
  private readonly slices: TimeSlicer;
  /** The Raft term and timestamp of the last applied entry. */
  private last: { readonly term: Term; readonly time: LogTime } = {
    term: asRaftTerm(0),
    time: asLogTime(0),
  };

  private constructor(
    private readonly ports: LogReplayDependencies,
    readonly partition: PartitionId,
  ) {
    this.machine = ports.machine(partition, (entry) => {
      this.last = entry;
      this.out?.push(entry);
    });
    this.slices = new TimeSlicer(ports);
  }

  /**
   * Creates a replay and advances it to exactly `index`. Throws `PositionCompacted` if that index
   * can be reached neither from a snapshot nor from the start of the log.
   */
  static async at(
    ports: LogReplayDependencies,
    partition: PartitionId,
    index: LogIndex,
  ): Promise<PartitionLogReplay> {
    const replay = new PartitionLogReplay(ports, partition);
    const snapshot = index === 0 ? null : await ports.snapshots.newest(partition, index);
    if (snapshot) await replay.machine.restore(snapshot.meta, snapshot.open());
    await replay.advanceTo(index);
    if (snapshot?.meta.index === index) {
      replay.last = { term: snapshot.meta.term, time: replay.machine.logTime?.() ?? asLogTime(0) };
    }
    return replay;
  }

  /** Creates a replay at the newest snapshot, or at index `atLeast` if no snapshot is that new. */
  static async atSnapshot(
    ports: LogReplayDependencies,
    partition: PartitionId,
    atLeast = asLogIndex(0),
  ): Promise<PartitionLogReplay> {
    const newest = await ports.snapshots.newest(partition, asLogIndex(Number.MAX_SAFE_INTEGER));
    return PartitionLogReplay.at(
      ports,
      partition,
      asLogIndex(Math.max(newest?.meta.index ?? 0, atLeast)),
    );
  }

  get index(): LogIndex {
    return this.machine.appliedIndex();
  }

  digest(): string {
    return this.machine.digest();
  }

  /** Applies the entries up to exactly `index`, without returning them. Throws `PositionCompacted`. */
  async advanceTo(index: LogIndex): Promise<void> {
    try {
      await replayLog(this.machine, {
        read: () => this.readEntries(),
        through: index,
        afterEntry: () => this.yieldIfDue(),
      });
    } catch (error) {
      throw error instanceof ReplayGap ? new PositionCompacted(this.partition, index) : error;
    }
  }

  /**
   * Returns the partition's state at the replay's current log index. Its iterators stay valid when
   * the replay advances, but `recordsOf` can then create no more. `scope` limits `records`.
   */
  state(scope?: RecordScope): ReplayedPartitionRecords {
    const { term, time } = this.last;
    const { index } = this;
    const recordsOf = (kind: string | null): Iterable<StoredRecord> => {
      invariant(this.index === index, `the replay must be at index ${index}, not ${this.index}`);
      return this.machine.records(kind);
    };
    const records = this.machine.records(scope?.kind ?? null, scope?.namespace);
    return { index, term, time, records, recordsOf };
  }

  /**
   * Applies and returns up to `entriesMax` more entries. Returns an empty list at the end of the
   * committed log.
   */
  async next(entriesMax: number): Promise<readonly AppliedEntry[]> {
    const out: AppliedEntry[] = [];
    this.out = out;
    try {
      await replayLog(this.machine, {
        read: () => this.readEntries(),
        through: asLogIndex(this.index + entriesMax),
        mayEndEarly: true,
        afterEntry: () => this.yieldIfDue(),
      });
    } finally {
      this.out = null;
    }
    return out;
  }

  /** Yields the entries after the replay's current index, up to the end of the committed log. */
  private async *readEntries(): AsyncGenerator<readonly Entry[]> {
    for (;;) {
      const from = asLogIndex(this.index + 1);
      const entries = await this.ports.log.read(this.partition, from, READ_BYTES);
      if (!entries) throw new PositionCompacted(this.partition, this.index);
      if (entries.length === 0) return;
      yield entries;
    }
  }

  private yieldIfDue(): Promise<void> | undefined {
    return this.slices.isOver ? this.slices.next() : undefined;
  }
}

/**
 * Returns the lowest log index from which a replay can reach index `held`, where the in-memory
 * buffer takes over. The result is 0 if the whole log still exists. Otherwise it is the index of
 * the oldest snapshot after which no entry is missing. Returns `held` if no replay is possible.
 *
 * The search ends once it has reached the horizon. A read of trimmed entries would wait for every
 * unreachable node, which might have the only copy.
 */
export async function lowestReplayableIndex(
  ports: LogReplayDependencies,
  partition: PartitionId,
  held: LogIndex,
): Promise<LogIndex> {
  const { log, snapshots } = ports;
  let lowest = held;
  while (lowest > (ports.horizon?.(partition).index ?? 0)) {
    const snapshot = await snapshots.newest(partition, asLogIndex(lowest - 1));
    const from = snapshot?.meta.index ?? asLogIndex(0);
    if ((await log.read(partition, asLogIndex(from + 1), 1)) === null) break;
    lowest = from;
  }
  return lowest;
}
