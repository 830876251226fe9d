import { ByteCursor } from './byte-cursor.js';
import { readEntries, readSnapshotMeta, type LogEntry, type SnapshotMeta } from './encoding.js';
import { EntryLocations } from './entry-locations.js';
import type { LogFolder } from './log-folder.js';
import { RECORD_TYPES, type LogRecord } from './log-record.js';
import type { Segment } from './segment.js';

/** Marks a checkpoint that was written after damage. The sequence numbers restart there. */
const FLAG_AFTER_DAMAGE = 1;
/** Marks a checkpoint whose damage is suspected but not proven. */
const FLAG_SUSPECTED = 2;

/** One node's log of one partition, which `LogRecovery` rebuilds from the log records. */
export class PartitionLog {
  firstIndex = 1;
  lastIndex = 0;
  commitIndex = 0;
  snapshot: SnapshotMeta = { index: 0, term: 0, voters: [] };
  /** Old segments are deleted, so only a checkpoint shows where the log begins. */
  hasCheckpoint = false;
  /** Why the log may lack acknowledged entries, or null if the log is intact. */
  damage: string | null = null;
  private isDamageSuspected = false;
  private termBeforeFirst = 0;
  private readonly locations = new EntryLocations();
  private sequence: number | null = null;
  /** Why a record is lost. While this is set, later records are ignored. */
  private loss: string | null = null;
  private possibleLoss: string | null = null;

  constructor(private readonly logFolder: LogFolder) {}

  get lastTerm(): number {
    return this.termAt(this.lastIndex) ?? this.termBeforeFirst;
  }

  termAt(index: number): number | null {
    if (index === this.firstIndex - 1) return this.termBeforeFirst;
    return this.locations.get(index)?.term ?? null;
  }

  /** Yields the entries from `first` to `last`, one log record at a time. */
  *read(first: number, last: number): Generator<readonly LogEntry[]> {
    for (let next = first; next <= last;) {
      const entries = this.readRecordOf(next).filter(({ index }) => index >= next && index <= last);
      if (entries[0]?.index !== next) throw new Error(`entry ${next} is not in the log`);
      yield entries;
      next += entries.length;
    }
  }

  /** Notes that records of unknown partitions are lost. The next sequence number settles it. */
  suspectLoss(reason: string): void {
    this.possibleLoss ??= reason;
  }

  addRecord(record: LogRecord, segment: Segment): void {
    const { type, flags, sequence, offset, body } = record;
    if (body === null) {
      this.loss ??= `a record at ${segment.describeOffset(offset)} is damaged`;
    } else if (type === RECORD_TYPES.checkpoint && (flags & FLAG_AFTER_DAMAGE) !== 0) {
      this.loss = null;
    } else if (this.sequence !== null && sequence !== (this.sequence + 1) >>> 0) {
      this.loss ??=
        this.possibleLoss ?? `records are missing before ${segment.describeOffset(offset)}`;
    }
    this.sequence = sequence;
    this.possibleLoss = null;
    if (body !== null && this.loss === null)
      this.applyRecord(record, new ByteCursor(body), segment);
  }

  /** Removes the entries that cannot be trusted, and sets `damage` if any may be lost. */
  finishRecovery(): void {
    if (!this.hasCheckpoint) this.loss ??= 'the segments with its beginning are missing';
    let available = this.firstIndex - 1;
    while (this.locations.get(available + 1) !== null) available += 1;
    if (available < this.lastIndex) {
      this.loss ??= `entries ${available + 1} … ${this.lastIndex} are in no segment`;
    }
    const loss = this.loss ?? this.possibleLoss;
    if (loss !== null) {
      if (available < this.snapshot.index || !this.hasCheckpoint) {
        available = this.snapshot.index;
        this.firstIndex = available + 1;
        this.termBeforeFirst = this.snapshot.term;
      }
      this.lastIndex = available;
      this.commitIndex = Math.min(this.commitIndex, available);
      if (this.damage === null || this.isDamageSuspected) this.damage = loss;
    }
    this.locations.retain(this.firstIndex, this.lastIndex);
  }

  /** Reads the record that holds an entry, without the entries that later records replaced. */
  private readRecordOf(index: number): LogEntry[] {
    const location = this.locations.get(index);
    if (location === null) return [];
    return this.logFolder.readEntriesAt(location.segment, location.offset).filter((entry) => {
      const current = this.locations.get(entry.index);
      return current?.segment === location.segment && current.offset === location.offset;
    });
  }

  private applyRecord(record: LogRecord, body: ByteCursor, segment: Segment): void {
    const { type, index, offset } = record;
    switch (type) {
      case RECORD_TYPES.entries:
        if (this.hasCheckpoint && index > this.lastIndex + 1) {
          const gap = `${this.lastIndex + 1} … ${index - 1}`;
          this.loss = `entries ${gap} are missing at ${segment.describeOffset(offset)}`;
          return;
        }
        this.truncate(index - 1);
        return this.addEntries(body, segment.sequence, offset);
      case RECORD_TYPES.moved:
        return this.addEntries(body, segment.sequence, offset);
      case RECORD_TYPES.truncate:
        return this.truncate(index);
      case RECORD_TYPES.hardState:
        this.commitIndex = index;
        return;
      case RECORD_TYPES.checkpoint:
        return this.applyCheckpoint(record, body);
      default:
        this.loss = `a record of unknown type ${type} at ${segment.describeOffset(offset)}`;
    }
  }

  private addEntries(body: ByteCursor, segment: number, offset: number): void {
    for (const { index, term } of readEntries(body)) {
      this.locations.set(index, { term, segment, offset });
      this.lastIndex = Math.max(this.lastIndex, index);
    }
  }

  private truncate(lastIndex: number): void {
    if (lastIndex < this.lastIndex) this.locations.retain(this.firstIndex, lastIndex);
    this.lastIndex = lastIndex;
  }

  private applyCheckpoint({ index, flags }: LogRecord, body: ByteCursor): void {
    this.hasCheckpoint = true;
    this.lastIndex = index;
    this.firstIndex = body.varint();
    this.termBeforeFirst = body.varint();
    this.snapshot = readSnapshotMeta(body);
    body.varint(); // Skips the current term.
    this.commitIndex = body.varint();
    body.string(); // Skips the vote.
    this.damage = body.string() || null;
    this.isDamageSuspected = (flags & FLAG_SUSPECTED) !== 0;
    this.locations.retain(this.firstIndex, this.lastIndex);
  }
}
