import { randomInt } from 'node:crypto';
import {
  invariant,
  asLogIndex,
  asRaftTerm,
  type LogIndex,
  type PartitionId,
  type Term,
} from '@metad/foundation';
import {
  entryBytes,
  type Entry,
  type HardState,
  type SnapshotMeta,
  type StoredLog,
} from '../../core/index.js';
import { JOINING_REPLICA_NO_VOTE_REASON } from '../../storage/log-port.js';
import type {
  DiskSpace,
  LogStats,
  NodeWriteAheadLog,
  PartitionLogWrite,
  RecoveredPartition,
  RecoveryReport,
  Tombstone,
} from '../../storage/log-port.js';
import {
  DiskRollbackDetector,
  newLogSessionId,
  type WalBatchIdentity,
} from '../../storage/wal/disk-rollback-detector.js';

/**
 * One partition's log, stored in a plain array. Tests compare the on-disk log with this simple
 * implementation.
 */
class MemoryPartition implements StoredLog {
  hardState: HardState = { term: asRaftTerm(0), vote: null, commit: asLogIndex(0) };
  damage: string | null = null;
  private held: Entry[] = [];
  private first: LogIndex;
  private termBefore: Term;

  constructor(private meta: SnapshotMeta) {
    this.first = asLogIndex(meta.index + 1);
    this.termBefore = meta.term;
  }

  firstIndex(): LogIndex {
    return this.first;
  }

  lastIndex(): LogIndex {
    return asLogIndex(this.first + this.held.length - 1);
  }

  termAt(index: LogIndex): Term | null {
    if (index === this.first - 1) return this.termBefore;
    return this.held[index - this.first]?.term ?? null;
  }

  entries(from: LogIndex, to: LogIndex, bytesMax: number): readonly Entry[] | null {
    if (from < this.first) return null;
    invariant(from < to && to <= this.lastIndex() + 1, 'entries that exist are asked for');
    const found: Entry[] = [];
    let bytes = 0;
    for (const entry of this.held.slice(from - this.first, to - this.first)) {
      bytes += entryBytes(entry);
      if (found.length > 0 && bytes > bytesMax) break;
      found.push(entry);
    }
    return found;
  }

  snapshot(): SnapshotMeta {
    return this.meta;
  }

  write(write: PartitionLogWrite): void {
    if (write.snapshot !== null) this.restart(write.snapshot);
    const [next] = write.entries;
    if (next !== undefined) {
      invariant(next.index <= this.lastIndex() + 1, 'new entries leave no hole');
      this.held.length = next.index - this.first;
      this.held.push(...write.entries);
    }
    if (write.hardState !== null) this.hardState = write.hardState;
  }

  compact(snapshot: SnapshotMeta, upTo: LogIndex): void {
    invariant(snapshot.index >= this.meta.index, 'a stored snapshot never goes back');
    const termBefore = this.termAt(upTo);
    invariant(termBefore !== null, 'compaction ends inside the log');
    this.held = this.held.slice(upTo + 1 - this.first);
    this.meta = snapshot;
    this.first = asLogIndex(upTo + 1);
    this.termBefore = termBefore;
  }

  private restart(snapshot: SnapshotMeta): void {
    this.held = [];
    this.meta = snapshot;
    this.first = asLogIndex(snapshot.index + 1);
    this.termBefore = snapshot.term;
  }
}

/**
 * The data of a `MemoryNodeLog`. To simulate a node restart, pass the same object to a new
 * `MemoryNodeLog`.
 */
export class MemoryLogContent {
  readonly partitions = new Map<PartitionId, MemoryPartition>();
  readonly tombstones = new Map<PartitionId, Tombstone>();
  /** Number of log writes so far. */
  batches = 0;
  readonly lives: WalBatchIdentity[] = [];
  readonly salt = randomInt(0x1_0000_0000);
  marks: ReadonlyMap<string, Uint8Array> = new Map();
}

/** An in-memory `NodeLogWriter` for tests and demonstrations. Its data is kept in `MemoryLogContent`. */
export class MemoryNodeLog implements NodeWriteAheadLog {
  private found: readonly RecoveredPartition[];
  private readonly fresh: boolean;
  private entriesWritten = 0;
  private readonly marks: DiskRollbackDetector;

  constructor(private readonly content = new MemoryLogContent()) {
    const life = newLogSessionId();
    const past = { lives: [...content.lives], forgiven: [], lastBatch: content.batches };
    this.marks = new DiskRollbackDetector(content.salt, life, past);
    // Opening the log counts as one write, as it does for the on-disk log. The token for the last
    // fsynced write, which `mark` returns, then never refers to a write from before this opening.
    content.batches += 1;
    content.lives.push({ from: content.batches, life });
    this.fresh = content.partitions.size + content.tombstones.size === 0;
    this.found = [...content.partitions]
      .sort(([a], [b]) => a - b)
      .map(([partition, log]) => ({
        partition,
        hardState: log.hardState,
        snapshot: log.snapshot(),
        state: log.damage === null ? 'sound' : 'corrupt',
        reason: log.damage,
      }));
  }

  recovered(): readonly RecoveredPartition[] {
    return this.found;
  }

  partitions(): readonly PartitionId[] {
    return [...this.content.partitions.keys()].sort((a, b) => a - b);
  }

  tombstones(): readonly Tombstone[] {
    return [...this.content.tombstones.values()].sort((a, b) => a.partition - b.partition);
  }

  report(): RecoveryReport {
    const nothing = { segments: 0, records: 0, cutBytes: 0, unattributed: false, findings: [] };
    return { fresh: this.fresh, ...nothing };
  }

  create(partition: PartitionId, snapshot: SnapshotMeta, damage: string | null = null): void {
    invariant(!this.content.partitions.has(partition), 'a partition is created once');
    const created = new MemoryPartition(snapshot);
    created.damage = damage;
    const tombstone = this.content.tombstones.get(partition);
    if (tombstone !== undefined) {
      created.hardState = tombstone.hardState;
      created.damage = tombstone.damage ?? damage ?? JOINING_REPLICA_NO_VOTE_REASON;
      this.content.tombstones.delete(partition);
    }
    this.content.partitions.set(partition, created);
  }

  async startDeletion(partition: PartitionId): Promise<void> {
    const { partitions, tombstones } = this.content;
    if (tombstones.has(partition)) return;
    const log = this.log(partition);
    const hardState = { ...log.hardState, commit: asLogIndex(0) };
    tombstones.set(partition, { partition, hardState, stage: 'started', damage: log.damage });
    partitions.delete(partition);
    this.found = this.found.filter((found) => found.partition !== partition);
  }

  async finishDeletion(partition: PartitionId): Promise<void> {
    const tombstone = this.content.tombstones.get(partition);
    invariant(tombstone !== undefined, 'a deletion is started first');
    this.content.tombstones.set(partition, { ...tombstone, stage: 'finished' });
  }

  partition(partition: PartitionId): StoredLog {
    return this.log(partition);
  }

  entryLocations(): null {
    return null;
  }

  damageOf(partition: PartitionId): string | null {
    return this.log(partition).damage;
  }

  async markCorrupt(
    partition: PartitionId,
    base: SnapshotMeta | null,
    reason: string,
  ): Promise<void> {
    const log = this.log(partition);
    const { term: at, commit } = log.hardState;
    if (base !== null) log.write({ partition, snapshot: base, entries: [], hardState: null });
    log.hardState = { term: at, vote: null, commit: base?.index ?? commit };
    log.damage = reason;
  }

  async heal(partition: PartitionId, hardState: HardState): Promise<void> {
    const log = this.log(partition);
    log.damage = null;
    log.hardState = hardState;
  }

  mark(): Uint8Array {
    return this.marks.of(this.content.batches);
  }

  hasLost(mark: Uint8Array): boolean {
    return this.marks.lostBatch(mark) !== null;
  }

  async markAllCorrupt(mark: Uint8Array, reason: string): Promise<void> {
    const lost = this.marks.lostBatch(mark);
    if (lost === null) return;
    this.marks.recordHandledLoss(lost);
    for (const [partition, tombstone] of this.content.tombstones) {
      const hardState = { ...tombstone.hardState, vote: null };
      this.content.tombstones.set(partition, { ...tombstone, hardState, damage: reason });
    }
    for (const partition of this.content.partitions.keys()) {
      await this.markCorrupt(partition, null, reason);
    }
  }

  keptMarks(): ReadonlyMap<string, Uint8Array> {
    return this.content.marks;
  }

  async keepMarks(marks: ReadonlyMap<string, Uint8Array>): Promise<void> {
    this.content.marks = new Map(marks);
  }

  async probeDisk(): Promise<void> {
    // There is no disk to write to.
  }

  async append(writes: readonly PartitionLogWrite[], _sync: boolean): Promise<void> {
    this.content.batches += 1;
    for (const write of writes) {
      this.log(write.partition).write(write);
      this.entriesWritten += write.entries.length;
    }
  }

  compact(partition: PartitionId, snapshot: SnapshotMeta, upTo: LogIndex): void {
    invariant(upTo <= snapshot.index, 'only what the snapshot covers is compacted');
    this.log(partition).compact(snapshot, upTo);
  }

  async purge(partition: PartitionId, through: LogIndex): Promise<void> {
    const log = this.log(partition);
    invariant(through <= log.snapshot().index, 'only entries that the snapshot covers are purged');
    if (through >= log.firstIndex()) log.compact(log.snapshot(), through);
  }

  lastTerm(partition: PartitionId): Term {
    const log = this.log(partition);
    return log.termAt(log.lastIndex()) ?? asRaftTerm(0);
  }

  stats(): LogStats {
    return {
      bytesWritten: 0,
      entriesWritten: this.entriesWritten,
      syncs: 0,
      syncMsLast: 0,
      segments: 0,
      bytesOnDisk: 0,
      tailBytes: 0,
      liveBytes: 0,
      storageFull: false,
      cleaningFault: null,
    };
  }

  reserve(): boolean {
    return true;
  }

  releaseReserved(): void {
    // An in-memory log reserves nothing.
  }

  isStorageFull(): boolean {
    return false;
  }

  diskHeadroom(): number {
    return this.diskSpace() === 'enough' ? Infinity : 0;
  }

  diskSpace(): DiskSpace {
    return 'enough';
  }

  async close(): Promise<void> {
    // An in-memory log has no resources to release.
  }

  private log(partition: PartitionId): MemoryPartition {
    const log = this.content.partitions.get(partition);
    invariant(log !== undefined, 'a partition is created before it is used');
    return log;
  }
}
