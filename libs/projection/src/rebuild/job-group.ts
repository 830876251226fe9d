/**
 * Rebuilds or verifications that were started together, and that replay the log once between them.
 * Each job runs the same code as a single job, over a source that shares its expensive reads. The
 * sharing affects only the speed: a job that falls out of step reads what it has missed by itself.
 *
 * After their load, rebuilds finish one at a time: they catch up, create indexes, verify and switch.
 * The others share one connection for their batches, so that the pool has room for the live tables.
 *
 * A verification of `history` has replays of its own, and so has each job of `--all-nodes`.
 */
import type { AppliedEntry } from '@metad/eventsourcing';
import type { Clock, LogIndex, PartitionId } from '@metad/foundation';
import type { SqlDatabase } from '../postgres/sql-database.js';
import type { ProjectionLogReader } from '../processor/entry-source.js';
import { createDatabaseQueue } from './database-queue.js';
import { RateBudget, type ProjectionJobThrottle } from './job-throttle.js';
import { Lockstep } from './lockstep.js';
import { receiveRecords } from './record-pages.js';
import type { RebuildGroup, RebuildPorts } from './rebuild-ports.js';
import {
  verifyProjectionVersions,
  type PartitionRecordsAtLogIndex,
  type VerificationReport,
  type VerificationRequest,
} from './verification.js';

type RebuildSource = RebuildPorts['source'];

/** Returns a new iterator over a partition's state, which includes at least the records of `kind`. */
type SharedState = (kind: string | null) => PartitionRecordsAtLogIndex;

/** The states from which a load can start, with positions that precede those of all entries. */
const START_POSITIONS = { atOldestSnapshot: -2, atSnapshot: -1 };

const queueBatch = createDatabaseQueue();

async function shareState(state: PartitionRecordsAtLogIndex): Promise<SharedState> {
  const { index, term, time, recordsOf } = state;
  if (recordsOf) return (kind) => ({ index, term, time, records: recordsOf(kind) });
  const records = [...(await receiveRecords(state.records))];
  return () => ({ index, term, time, records });
}

/** What the jobs of a group share. It holds at most one read of entries and one partition's state. */
export class JobGroup {
  readonly lockstep: Lockstep;
  readonly budget = new RateBudget(() => Math.max(1, this.lockstep.size));
  /** The latest read. A job reads its end again if a batch was full before the last entry. */
  entries: readonly AppliedEntry[] = [];
  /** The state with which the verifications are comparing their tables. */
  verified: { readonly key: string; readonly state: Promise<SharedState> } | null = null;
  /** The rebuilds that are finishing, each with a function that returns true while it is blocked. */
  readonly finishing = new Map<JobGroupMember, () => boolean>();

  constructor(clock: Clock) {
    this.lockstep = new Lockstep(clock);
  }

  /** Lets the jobs read. Call this method when all of them have joined. */
  start(): void {
    this.lockstep.start();
  }
}

/** One job's access to its group. */
export class JobGroupMember implements RebuildGroup {
  /** The source from which the job reads. */
  readonly source: RebuildSource;

  constructor(
    private readonly group: JobGroup,
    private readonly throttle: ProjectionJobThrottle,
    private readonly unshared: RebuildSource,
    /** The only kind whose records the job needs, or null if it needs several. */
    private readonly kind: string | null,
  ) {
    group.lockstep.join(throttle);
    this.source = {
      read: this.read.bind(this),
      atSnapshot: (partition) => this.readStart('atSnapshot', partition),
      atOldestSnapshot: (partition) => this.readStart('atOldestSnapshot', partition),
      recordsAt: (partition, index) => this.recordsAt(partition, index),
      head: (partition) => unshared.head(partition),
      horizon: (partition) => unshared.horizon(partition),
      lowestCursor: (partition) => unshared.lowestCursor(partition),
      isReplayed: (partition, after) => unshared.isReplayed?.(partition, after) !== false,
      keepAfter: (...position) => unshared.keepAfter?.(...position),
      onAdvance: (listener) => unshared.onAdvance(listener),
      refresh: async (partitions) => unshared.refresh?.(partitions),
      follow: (partition, reader) => unshared.follow?.(partition, reader),
      release: (reader) => unshared.release?.(reader),
    } satisfies Required<RebuildSource>;
  }

  /**
   * A rate limit may suffice for the new entries of one projection, but not for those of all. Under
   * a limit, a rebuild therefore applies them only when it is finishing.
   */
  get defersBacklog(): boolean {
    return this.throttle.rowsPerSecond !== null && !this.group.finishing.has(this);
  }

  databaseForBatch(database: SqlDatabase): SqlDatabase {
    if (this.group.finishing.has(this)) return database;
    return {
      run: (statement) => database.run(statement),
      transaction: (work, options) =>
        this.countAsProgress(queueBatch(database, () => database.transaction(work, options))),
      close: () => database.close(),
    };
  }

  tryToFinish(isBlocked: () => boolean): boolean {
    const { lockstep, finishing } = this.group;
    lockstep.leave(this.throttle);
    if ([...finishing.values()].every((isOtherBlocked) => isOtherBlocked()))
      finishing.set(this, isBlocked);
    return finishing.has(this);
  }

  /** Verifies live tables in the same database snapshot as the other jobs. */
  async verify(request: VerificationRequest): Promise<VerificationReport> {
    const { group } = this;
    const outcomes = await group.lockstep.request(this.throttle, {
      position: [0, 0],
      input: request,
      run: (requests) =>
        verifyProjectionVersions(request.ports.database, requests).finally(() => {
          group.verified = null;
        }),
    });
    const report = outcomes.reports.get(request);
    if (!report) throw outcomes.errors.get(request);
    return report;
  }

  leave(): void {
    this.group.lockstep.leave(this.throttle);
    this.group.finishing.delete(this);
  }

  private get isInStep(): boolean {
    return this.group.lockstep.has(this.throttle);
  }

  private async countAsProgress<T>(work: Promise<T>): Promise<T> {
    const result = await work;
    this.group.lockstep.recordProgress(this.throttle);
    return result;
  }

  private async read(
    partition: PartitionId,
    after: LogIndex,
    entriesMax: number,
    reader?: ProjectionLogReader,
  ): Promise<readonly AppliedEntry[]> {
    const { group } = this;
    const read = () => this.unshared.read(partition, after, entriesMax, reader);
    // A read without a reader looks ahead for erasures, which no other job needs.
    if (!reader || !this.isInStep) return this.countAsProgress(read());
    if (this.source.isReplayed?.(partition, after) === false) return read();
    const entries =
      this.findInLatestRead(partition, after) ??
      (await group.lockstep.request(this.throttle, {
        position: [partition, after],
        input: null,
        run: async () => this.findInLatestRead(partition, after) ?? (group.entries = await read()),
      }));
    return entries.slice(0, entriesMax);
  }

  private findInLatestRead(partition: PartitionId, after: LogIndex): AppliedEntry[] | null {
    if (after < this.unshared.horizon(partition).index) return null;
    const { entries } = this.group;
    const offset = after + 1 - (entries[0]?.index ?? 0);
    return entries[offset]?.partition === partition ? entries.slice(offset) : null;
  }

  private async readStart(
    start: keyof typeof START_POSITIONS,
    partition: PartitionId,
  ): Promise<PartitionRecordsAtLogIndex | null> {
    if (!this.isInStep) return this.unshared[start](partition);
    const shared = await this.group.lockstep.request(this.throttle, {
      position: [partition, START_POSITIONS[start]],
      input: null,
      run: async () => {
        const state = await this.unshared[start](partition);
        return state && shareState(state);
      },
    });
    return shared && shared(this.kind);
  }

  private async recordsAt(
    partition: PartitionId,
    index: LogIndex,
  ): Promise<PartitionRecordsAtLogIndex> {
    const { group, unshared } = this;
    if (!this.isInStep) return unshared.recordsAt(partition, index);
    const key = `${partition}:${index}`;
    if (group.verified?.key !== key)
      group.verified = { key, state: unshared.recordsAt(partition, index).then(shareState) };
    return (await group.verified.state)(this.kind);
  }
}
