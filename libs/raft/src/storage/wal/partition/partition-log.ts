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
} from '../../../core/index.js';
import type { DeletionStage } from '../../log-port.js';
import { RecentEntryCache, cachedEntryBytes } from './recent-entry-cache.js';
import { RecordLocationIndex, RecordLocation } from './record-location-index.js';
import { SegmentFootprint } from './segment-footprint.js';
import type { SegmentUsageTracker } from './segment-usage-tracker.js';
import type { PartitionLogState } from '../format/partition-log-state.js';
import type { EntryCacheBudget } from './entry-cache-budget.js';
import { TermRuns } from './term-runs.js';

const EMPTY_SNAPSHOT: SnapshotMeta = {
  index: asLogIndex(0),
  term: asRaftTerm(0),
  conf: { voters: [], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false },
};

/**
 * Reads the entries of one log record from its segment file. Throws `LogCorruption` if the record
 * is damaged.
 */
export interface LogRecordSource {
  entriesAt(slot: RecordLocation, partition: PartitionId): readonly Entry[];
}

const slot = new RecordLocation();

/**
 * The in-memory state of one partition's log: index bounds, terms, the disk location of each entry,
 * a cache of the newest entries, and the hard state. This class writes nothing to disk;
 * `BatchWriter` does that. An idle partition uses about 1 KiB of memory.
 */
export class PartitionLog implements StoredLog {
  private first = asLogIndex(1);
  private last = asLogIndex(0);
  private termBefore = asRaftTerm(0);
  private readonly terms = new TermRuns();
  private readonly tail = new RecentEntryCache();
  private newestBatch = 0;
  readonly slots: RecordLocationIndex;
  readonly footprint = new SegmentFootprint();
  snapshotMeta: SnapshotMeta = EMPTY_SNAPSHOT;
  hardState: HardState = { term: asRaftTerm(0), vote: null, commit: asLogIndex(0) };
  /** Why this partition is corrupt and must not vote or lead, or null if it is intact. */
  damage: string | null = null;
  /** The progress of this partition's deletion, or null if the partition is not deleted. */
  deletion: DeletionStage | null = null;
  /** Sequence number of this partition's newest log record, modulo 2³². */
  sequence = 0;
  /**
   * Number of the log segment that holds this partition's newest metadata record
   * (`PartitionLogState`), or −1 if there is none.
   */
  standingSegment = -1;
  /** Number of truncations so far, used to detect cache evictions queued before a truncation. */
  truncations = 0;
  /** Number of times that a snapshot or a deletion has replaced this partition's whole log. */
  restarts = 0;

  constructor(
    readonly partition: PartitionId,
    private readonly source: LogRecordSource,
    private readonly budget: EntryCacheBudget,
    private readonly segmentUsage: SegmentUsageTracker,
  ) {
    this.slots = new RecordLocationIndex(segmentUsage);
  }

  firstIndex(): LogIndex {
    return this.first;
  }

  lastIndex(): LogIndex {
    return this.last;
  }

  snapshot(): SnapshotMeta {
    return this.snapshotMeta;
  }

  lastTerm(): Term {
    return this.last < this.first ? this.termBefore : asRaftTerm(this.terms.at(this.last));
  }

  termAt(index: LogIndex): Term | null {
    if (index === this.first - 1) return this.termBefore;
    if (index < this.first || index > this.last) return null;
    return asRaftTerm(this.terms.at(index));
  }

  entries(from: LogIndex, to: LogIndex, bytesMax: number): readonly Entry[] | null {
    if (from < this.first) return null;
    invariant(from < to && to <= this.last + 1, 'entries that exist are asked for');
    const inMemoryFrom = this.tail.count > 0 ? this.tail.first : this.last + 1;
    if (from >= inMemoryFrom) return this.tail.slice(from, to, bytesMax, true);
    const found: Entry[] = [];
    let bytes = 0;
    let next: number = from;
    while (next < to && next < inMemoryFrom) {
      for (const entry of this.fromDisk(next, Math.min(to, inMemoryFrom))) {
        bytes += entryBytes(entry);
        if (found.length > 0 && bytes > bytesMax) return found;
        found.push(entry);
        next += 1;
      }
    }
    if (next === to) return found;
    return found.concat(this.tail.slice(next, to, bytesMax - bytes, false));
  }

  /**
   * Reads the entries [from, to) from disk, stopping at the end of the record that holds `from`.
   */
  private fromDisk(from: number, to: number): readonly Entry[] {
    invariant(this.slots.find(from, slot), 'every entry of the log has a place on disk');
    const { first } = slot;
    const end = Math.min(to, first + slot.count);
    return this.source.entriesAt(slot, this.partition).slice(from - first, end - first);
  }

  /** Adds entries to the in-memory tail. They must directly follow the last entry. */
  append(entries: readonly Entry[], batch: number): void {
    const { budget, tail } = this;
    let bytes = 0;
    for (let at = 0; at < entries.length; at += 1) {
      const entry = entries[at] as Entry;
      tail.push(entry);
      bytes += cachedEntryBytes(entry);
      this.extend(entry.index, entry.term);
    }
    this.newestBatch = batch;
    budget.admit(this, entries.length, bytes, batch);
  }

  private extend(index: LogIndex, termOf: Term): void {
    invariant(index === this.last + 1, 'a log has no holes');
    this.terms.assign(index, index, termOf);
    this.last = index;
  }

  truncate(last: LogIndex): void {
    invariant(last >= this.first - 1 && last <= this.last, 'a cut lies inside the log');
    this.last = last;
    this.terms.cutAfter(last);
    this.slots.cutAfter(last);
    const { budget, tail } = this;
    budget.bytes -= tail.cutAfter(last);
    this.truncations += 1;
    this.footprint.noteDiscardedEntries();
    budget.readmit(this, tail.count, tail.bytes(), this.newestBatch);
  }

  /**
   * Compacts the log by discarding the entries up to index `upTo`. `snapshot` must include those
   * entries.
   */
  compact(snapshot: SnapshotMeta, upTo: LogIndex): void {
    const termBefore = this.termAt(upTo);
    invariant(termBefore !== null, 'compaction ends inside the log');
    this.snapshotMeta = snapshot;
    this.termBefore = termBefore;
    this.first = asLogIndex(upTo + 1);
    this.slots.dropBefore(this.first);
    this.terms.dropBefore(this.first);
    this.forgetTail(upTo);
  }

  /** Records that entries were copied to a new record, so that their old segment can be removed. */
  moved(to: RecordLocation): void {
    this.slots.replace(to);
    this.slots.dropBefore(this.first);
  }

  /** Discards all entries and restarts the log after the snapshot. */
  restart(snapshot: SnapshotMeta): void {
    this.forgetTail(this.last);
    this.truncations += 1;
    this.restarts += 1;
    this.footprint.noteDiscardedEntries();
    this.slots.clear();
    this.terms.clear();
    this.snapshotMeta = snapshot;
    this.first = asLogIndex(snapshot.index + 1);
    this.last = snapshot.index;
    this.termBefore = snapshot.term;
  }

  /** Discards everything except the term, the vote and any record of damage. */
  startDeletion(): void {
    this.restart(EMPTY_SNAPSHOT);
    this.hardState = { ...this.hardState, commit: asLogIndex(0) };
    this.deletion = 'started';
  }

  /** Evicts the entries up to `index` from memory. They remain readable from disk. */
  forgetTail(index: number): void {
    this.budget.bytes -= this.tail.dropThrough(index);
  }

  /**
   * Evicts `count` consecutive log entries, ending at index `last`, from the memory cache. `bytes`
   * is their total size. It is ignored if some of the entries have already left the cache.
   */
  evict(last: number, count: number, bytes: number): void {
    if (this.tail.first !== last - count + 1) {
      this.forgetTail(last); // Compaction has already dropped some or all of these entries.
      return;
    }
    this.tail.dropOldest(count);
    this.budget.bytes -= bytes;
  }

  movedStanding(segment: number): void {
    this.segmentUsage.moveStanding(this.standingSegment, segment);
    this.standingSegment = segment;
  }

  standing(): PartitionLogState {
    return {
      first: this.first,
      termBefore: this.termBefore,
      last: this.last,
      lastTerm: this.lastTerm(),
      snapshot: this.snapshotMeta,
      hardState: this.hardState,
      damage: this.damage,
      ...(this.deletion !== null && { deletion: this.deletion }),
    };
  }

  /**
   * During recovery, appends the entries of the log record at location `at`. Every entry is first
   * given the term `lastTerm`. The caller then calls `replayTerm` for each entry whose real term is
   * lower.
   */
  replayEntries(at: RecordLocation, lastTerm: number): void {
    this.slots.cutAfter(at.first - 1);
    this.terms.cutAfter(at.first - 1);
    this.slots.push(at);
    this.terms.assign(at.first, at.first + at.count - 1, lastTerm);
    this.last = asLogIndex(at.first + at.count - 1);
  }

  /** During recovery, corrects the term of one entry in a record that spans several terms. */
  replayTerm(index: number, termOf: number): void {
    this.terms.assign(index, index, termOf);
  }

  /**
   * During recovery, updates the disk location of entries that were copied out of an old segment.
   * `at` is the location of the log record that holds the copies.
   */
  replayMoved(at: RecordLocation, lastTerm: number): void {
    this.slots.replace(at);
    this.terms.assign(at.first, at.first + at.count - 1, lastTerm);
    this.last = asLogIndex(Math.max(this.last, at.first + at.count - 1));
  }

  /**
   * During recovery, discards the entries after index `last`. The index is not checked against the
   * log's bounds, because the log's first index may not be known yet.
   */
  replayTruncate(last: number): void {
    this.slots.cutAfter(last);
    this.terms.cutAfter(last);
    this.last = asLogIndex(last);
  }

  /** During recovery, sets the bounds, snapshot and hard state from a partition state record. */
  replayStanding(standing: PartitionLogState): void {
    this.first = standing.first;
    this.termBefore = standing.termBefore;
    this.last = standing.last;
    this.snapshotMeta = standing.snapshot;
    this.hardState = standing.hardState;
    this.damage = standing.damage;
    this.deletion = standing.deletion ?? null;
    this.slots.cutAfter(standing.last);
    this.slots.dropBefore(standing.first);
    this.terms.cutAfter(standing.last);
    this.terms.dropBefore(standing.first);
  }
}
