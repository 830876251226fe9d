import { delay, logIndex, type Clock, type LogIndex, type PartitionId } from '@metad/foundation';
import { loadCursors, readCursors } from '../checkpoint/checkpoint-store.js';
import { FencedError, type Checkpoint, type Cursor } from '../checkpoint/checkpoint.js';
import { loadParked } from '../dead-letter/parked.js';
import type { Batch } from '../processor/batch.js';
import { seal, writeBatch } from '../processor/batch-writer.js';
import { backOffDelay, defaultBackOff, deliver, describe } from '../processor/delivery.js';
import type { EntrySource } from '../processor/entry-source.js';
import { feedPartition, HandlerFailure } from '../processor/feed.js';
import type { OrderedProcessor } from '../processor/processor.js';
import { recordKey, type ProjectionVersion } from '../processor/projection-version.js';
import { failureOf, joining, type SqlDatabase, type SqlSession } from '../postgres/sql-database.js';
import type { RowDigest } from '../table/row-digest.js';
import { sampleTables } from '../table/table-statistics.js';
import type { Pace } from './pace.js';
import { loadStates } from './snapshot-load.js';
import { activateVersion } from './version-catalog.js';
import { digestRecords, verifyVersion, type RecordSource } from './verification.js';
import type { MachineDigests, RecordsAt, VerificationPorts } from './verification.js';
import type { VerificationReport } from './verification.js';

/**
 * Builds one version of a projection beside the one in use, until both stand at the same index, and
 * then puts it in use. Every batch moves the version's own checkpoints, so that a run that was
 * killed goes on where it was. Partitions come one after another: a replay holds the state of one
 * partition, not of all.
 */
interface RebuildPorts {
  readonly source: EntrySource & RebuildSource;
  readonly database: SqlDatabase;
  readonly processor: OrderedProcessor;
  readonly clock: Clock;
  readonly incarnation: string;
  partitions(): readonly PartitionId[];
  /** The cluster's committed index of a partition, or null when it cannot be learned now. */
  committed(partition: PartitionId): Promise<LogIndex | null>;
  /** What this node's own state machine holds now of a kind; of all where null. */
  present(partition: PartitionId, kind: string | null): RecordsAt;
}

export interface RebuildSource extends RecordSource {
  /** The newest snapshot's records; null when there is none. */
  atSnapshot(partition: PartitionId): Promise<RecordsAt | null>;
}

export interface RebuildOptions {
  /**
   * `log`: every entry from the beginning, archive included. `snapshot`: newest state, then log.
   */
  readonly source: 'log' | 'snapshot';
  readonly changesMax?: number;
  /** False when the version in use is not to be trusted, and so not compared with. */
  readonly compareWithLive?: boolean;
}

interface RebuildProgress {
  /** Entries absorbed and entries there are, over all partitions. */
  readonly done: number;
  readonly total: number;
  readonly rows: number;
  readonly reason: string | null;
}

/** What was built is not what it must be: it is kept for inspection and never put in use. */
export class VerificationFailed extends Error {
  override readonly name = 'VerificationFailed';

  constructor(readonly report: VerificationReport) {
    super(`version ${report.version} of ${report.projection} differs from the state machine`);
  }
}

/** This node may be cut off: the tables in use are not held any longer for it. */
class Behind extends Error {
  constructor(what: string) {
    super(`this node is behind the tables: ${what}`);
  }
}

/** A version that lacks no more than this is caught up while the live processor waits. */
const nearEntries = 1_000;
/** Between two looks at what this node has applied. */
const currentMs = 20;
/** Until the version in use has come to an index; else the log is replayed for the proof. */
const looksMax = 500;
/** So many while all writers of the live tables wait. */
const heldLooksMax = 25;
/** How often a run begins again from checkpoints that are not where it left them. */
const fencedMax = 10;

export class RebuildRun {
  private rows = 0;
  private waiting: string | null = null;
  private fenced = 0;
  /** Where to stop in the partition at hand, if not where the version in use stands. */
  private end: LogIndex | null = null;
  /** The checkpoints of the version in use while its writers wait. */
  private held: ReadonlyMap<PartitionId, Checkpoint> | null = null;
  /** The activating transaction while it is open, if the database runs no other beside it. */
  private joined: SqlDatabase | null = null;

  constructor(
    private readonly ports: RebuildPorts,
    readonly version: ProjectionVersion,
    private readonly pace: Pace,
    private readonly options: RebuildOptions,
  ) {}

  progress(): RebuildProgress {
    const partitions = this.ports.partitions();
    const total = partitions.reduce((sum, p) => sum + this.ports.source.head(p), 0);
    const done = partitions.reduce((sum, p) => sum + (this.version.cursors.get(p)?.index ?? 0), 0);
    const reason = this.pace.isPaused ? 'paused' : this.waiting;
    return { done: Math.min(done, total), total, rows: this.rows, reason };
  }

  /** Reads the version's checkpoints and absorbs what the version in use has absorbed by then. */
  async build(): Promise<void> {
    await this.patiently(async () => {
      await this.load();
      await this.absorb();
      await sampleTables(this.ports.database, this.version.tables);
    });
  }

  private async absorb(): Promise<void> {
    if (this.options.source === 'snapshot') {
      await loadStates(this.ports.database, this.version, {
        changesMax: this.options.changesMax ?? 2_000,
        state: await this.states(),
        createBatch: () => this.ports.processor.createBatch(),
        write: (batch) => this.write(batch),
        turn: () => this.pace.turn(),
      });
    }
    // The log moves on meanwhile: rounds get shorter until one finds next to nothing.
    let before: number;
    do {
      before = this.absorbed();
      for (const partition of this.ports.partitions()) await this.catchUp(partition);
    } while (this.absorbed() - before > nearEntries);
  }

  /** Throws `VerificationFailed` when rows, kept digest and state machine differ. */
  async verify(): Promise<VerificationReport> {
    const { source, database, clock } = this.ports;
    const ports = { source, database, clock, turn: () => this.pace.turn() };
    const report = await this.patiently(async () => {
      const known = await this.machineDigests(ports);
      return verifyVersion(ports, this.version, known);
    });
    if (!report.equal) throw new VerificationFailed(report);
    return report;
  }

  /**
   * Of what this node's state machine holds now, with the version brought to just there: else the
   * log would have to be replayed a second time.
   */
  private async machineDigests(ports: VerificationPorts): Promise<MachineDigests> {
    const { handler } = this.version.definition;
    const digests = new Map<PartitionId, { index: LogIndex; digest: RowDigest }>();
    for (const partition of handler.rowsOf ? this.ports.partitions() : []) {
      const { index, records } = this.ports.present(partition, handler.kind ?? null);
      digests.set(partition, { index, digest: await digestRecords(ports, this.version, records) });
      await this.catchUpTo(index, partition);
    }
    return digests;
  }

  private async catchUpTo(index: LogIndex, partition: PartitionId): Promise<void> {
    this.end = index;
    try {
      for (let look = 0; look < looksMax; look += 1) {
        await this.catchUp(partition);
        if ((this.version.cursors.get(partition)?.index ?? index) >= index) return;
        await delay(this.ports.clock, currentMs);
      }
    } finally {
      this.end = null;
    }
  }

  /**
   * Puts the version in use, between two batches of the live processor: catches up to exactly where
   * the live tables stand, compares digests, switches. Whoever writes the live tables waits
   * meanwhile (what is left to catch up is small by then); queries do not. Tried again, with the
   * processor running in between, when a long query holds the views. Resolves with whether both
   * versions were equal, null if they were not compared.
   */
  activate(): Promise<boolean | null> {
    const { processor, database } = this.ports;
    let wasJoined = false;
    return this.patiently(async () => {
      // Batches that were part of a failed attempt have been rolled back with it.
      if (wasJoined) await this.load();
      for (const partition of this.ports.partitions()) await this.catchUp(partition);
      return processor.exclusive(async () => {
        let equal: boolean | null = null;
        await activateVersion(database, this.version, async (session, inUse) => {
          wasJoined = session.isExclusive === true;
          equal = await this.level(session, inUse);
        });
        processor.replace(this.version);
        return equal;
      });
    });
  }

  /** Catches up to tables that nobody writes now. Resolves with whether both are equal. */
  private async level(session: SqlSession, inUse: number | null): Promise<boolean | null> {
    const partitions = this.ports.partitions();
    const live = this.live();
    // Another node has just put them in use: soon this one opens them, too.
    if (inUse !== null && inUse !== live?.version) throw new Behind(`version ${inUse} is in use`);
    if (live) await readCursors(session, [live], partitions);
    // At once: whoever follows the other writers may still get an older answer.
    const cursors = live && !live.fault ? [...live.cursors.values()] : [];
    this.held = new Map(cursors.map((cursor) => [cursor.partition, cursor.checkpoint()]));
    this.joined = session.isExclusive ? joining(session) : null;
    try {
      for (const partition of partitions) await this.catchUp(partition, false);
      return this.equalsLive(this.held);
    } finally {
      this.held = null;
      this.joined = null;
    }
  }

  /** A version that was begun before may have letters waiting: it takes up their order, too. */
  private async load(): Promise<void> {
    const read = async (database: SqlDatabase): Promise<void> => {
      await loadCursors(database, this.version, this.ports.partitions(), this.ports.incarnation);
      await loadParked(database, this.version);
    };
    if (this.joined) await read(this.joined);
    else await this.patiently(() => read(this.ports.database));
    if (this.version.fault) throw new Error(this.version.fault.reason);
  }

  private absorbed(): number {
    return [...this.version.cursors.values()].reduce((sum, cursor) => sum + cursor.index, 0);
  }

  /**
   * Rows of records as they stand begin with what this node holds now, unless they are to be
   * compared with tables that do not hold it yet. Others begin with a snapshot, and so earlier.
   */
  private async states(): Promise<(partition: PartitionId) => Promise<RecordsAt | null>> {
    const { ports } = this;
    const { handler, applied } = this.version.definition;
    if (this.options.compareWithLive !== false || !handler.rowsOf) {
      return (partition) => ports.source.atSnapshot(partition);
    }
    // An earlier kind of the same name was emptied before this one came.
    const partitions = applied ? ports.partitions() : [];
    await Promise.all(partitions.map((partition) => this.untilCurrent(partition)));
    return async (partition) => ports.present(partition, handler.kind ?? null);
  }

  /** Until this node has applied what was committed before the call. */
  private async untilCurrent(partition: PartitionId): Promise<void> {
    let committed: LogIndex | null = null;
    while (committed === null || this.ports.source.head(partition) < committed) {
      committed ??= await this.ports.committed(partition);
      if (committed !== null && this.ports.source.head(partition) >= committed) return;
      this.waiting = `this node is behind in partition ${partition}, or nobody leads it`;
      await delay(this.ports.clock, currentMs);
      await this.pace.turn();
    }
  }

  /**
   * How far a partition is absorbed: never past the tables it will be compared with, nor less far
   * than tables whose place it takes.
   */
  private limit(partition: PartitionId): LogIndex {
    const live = this.live();
    const head = this.end ?? this.ports.source.head(partition);
    if (!live || live.fault) return head;
    const held = (this.held ?? live.cursors).get(partition)?.index ?? logIndex(0);
    const isFree = this.options.compareWithLive === false && held < head;
    return isFree || (this.end !== null && this.end < held) ? head : held;
  }

  private live(): ProjectionVersion | undefined {
    return this.ports.processor.versions.find((version) => version.name === this.version.name);
  }

  /** Unpaced while the live processor waits. */
  private async catchUp(partition: PartitionId, paced = true): Promise<void> {
    let writing: Promise<void> = Promise.resolve();
    // Rows that another node wrote may be ahead of what this one has applied.
    for (let looks = 0; this.ports.source.head(partition) < this.limit(partition); looks += 1) {
      if (!paced && looks === heldLooksMax) throw new Behind(`partition ${partition}`);
      await delay(this.ports.clock, currentMs);
      if (paced) await this.pace.turn();
    }
    try {
      for (;;) {
        if (paced) await this.pace.turn();
        const batch = await this.gather(partition, writing);
        await writing;
        if (batch.isEmpty) return;
        writing = this.write(batch);
        // Awaited in the next round; a failure meanwhile is not unhandled.
        writing.catch(() => undefined);
      }
    } finally {
      await writing;
    }
  }

  /** `writing` is the batch before, which must be in the tables before checkpoints are read. */
  private async gather(partition: PartitionId, writing: Promise<void>): Promise<Batch> {
    const changesMax = this.options.changesMax ?? 2_000;
    const limit = (): LogIndex => this.limit(partition);
    for (;;) {
      const batch = this.ports.processor.createBatch();
      try {
        const limits = { changesMax, readEntriesMax: 512, limit };
        while (batch.changes < changesMax && batch.entries < changesMax * 4) {
          const { source } = this.ports;
          if (!(await feedPartition(source, partition, [this.version], batch, limits))) break;
        }
        return batch;
      } catch (error) {
        if (!(error instanceof HandlerFailure) || error.version.definition.onFailure === 'halt') {
          throw error;
        }
        const parked = { reason: error.message, hasLetter: false };
        this.version.parked.set(recordKey(error.change), parked);
        await writing;
        await this.load();
      }
    }
  }

  private async write(batch: Batch): Promise<void> {
    // A statement of the activating transaction cannot be retried; `activate` repeats all of it.
    if (this.joined) await writeBatch({ ...this.ports, database: this.joined }, seal(batch));
    else await this.deliver(batch);
    this.rows += batch.changes;
    this.pace.spend(batch.changes);
  }

  private async deliver(batch: Batch): Promise<void> {
    await deliver(
      {
        ...this.ports,
        backOff: defaultBackOff,
        isStopped: () => this.pace.isEnding,
        onWaiting: (reason) => {
          this.waiting = reason;
        },
      },
      seal(batch),
    );
  }

  private equalsLive(held: ReadonlyMap<PartitionId, Checkpoint>): boolean | null {
    if (this.options.compareWithLive === false || held.size === 0) return null;
    return [...this.version.cursors.values()].every((cursor: Cursor) => {
      const other = held.get(cursor.partition);
      return other?.index === cursor.index && other.digest.equals(cursor.digest);
    });
  }

  /**
   * Tries again while the database is away or a lock is held, and from the version's checkpoints
   * when the database went back; pause and cancel end the wait.
   */
  async patiently<T>(work: () => Promise<T>): Promise<T> {
    for (let attempt = 0; ; attempt += 1) {
      try {
        const result = await work();
        this.waiting = null;
        return result;
      } catch (error) {
        const isFenced = error instanceof FencedError && this.fenced < fencedMax;
        if (!isFenced && (failureOf(error) !== 'unavailable' || !isSqlTrouble(error))) throw error;
        this.waiting = describe(error);
        await backOffDelay(this.ports.clock, attempt);
        await this.pace.turn();
        if (isFenced) {
          this.fenced += 1;
          await this.load();
        }
      }
    }
  }
}

/** Our own errors carry no code and must not be taken for a lost connection. */
const isSqlTrouble = (error: unknown): boolean =>
  error instanceof Behind ||
  typeof (error as { readonly code?: unknown }).code === 'string' ||
  /connect|terminat|timeout/i.test((error as Error).message);
