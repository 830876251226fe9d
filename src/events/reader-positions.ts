import type { LogIndex, PartitionId } from '@metad/foundation';
import type { LogReader } from '@metad/reads';

/** The position of one reader, which still needs the entries after `index`. */
interface ReaderPosition {
  readonly reader: LogReader;
  readonly index: LogIndex;
  /**
   * The monotonic time at which this position first prevented an eviction, or null if it has not
   * done so since the reader last reported it.
   */
  blockingSince: number | null;
}

interface PartitionPositions {
  readonly byReader: Map<LogReader, ReaderPosition>;
  /**
   * The lowest position, or null if it must be searched for. It usually decides an eviction alone,
   * so that applying an entry does not visit every reader.
   */
  lowest: ReaderPosition | null;
}

const readersPerTypeMax = 16;
const blockingMsMax = 60_000;

/**
 * Tracks each reader's position in each partition's log, so that entries that all readers have
 * consumed can be evicted from memory. The positions are only hints: a wrong position wastes memory
 * or forces a log replay, but never loses an entry.
 *
 * A reader is forgotten when it has prevented an eviction for a minute without reporting a
 * position. Every watcher is tracked, because watchers often fall behind together, and each one
 * that is forgotten would replay the log. `watchesMax` and `peerReadersMax` limit their number. Of
 * every other type, at most 16 readers are tracked per partition. Beyond that, the reader of that
 * type that is furthest ahead is forgotten, so clients cannot displace the table writer.
 */
export class ReaderPositions {
  private readonly positions = new Map<PartitionId, PartitionPositions>();

  constructor(private readonly monotonic: () => number) {}

  /** Records that `reader` needs the entries after `index`, and no earlier ones. */
  set(partition: PartitionId, index: LogIndex, reader: LogReader): void {
    let positions = this.positions.get(partition);
    if (positions === undefined) {
      positions = { byReader: new Map(), lowest: null };
      this.positions.set(partition, positions);
    }
    const { byReader, lowest } = positions;
    const isNew = !byReader.has(reader);
    byReader.set(reader, { reader, index, blockingSince: null });
    if (lowest !== null && (lowest.reader === reader || index < lowest.index))
      positions.lowest = null;
    if (!isNew || reader.readerType === 'watch') return;
    const sameType = [...byReader.values()].filter(
      (other) => other.reader.readerType === reader.readerType,
    );
    if (sameType.length <= readersPerTypeMax) return;
    const furthest = sameType.reduce((a, b) => (b.index > a.index ? b : a));
    this.delete(furthest.reader, partition);
  }

  /** Forgets a reader's position in one partition, or in all if `partition` is omitted. */
  delete(reader: LogReader, partition?: PartitionId): void {
    for (const id of partition === undefined ? this.positions.keys() : [partition]) {
      const positions = this.positions.get(id);
      positions?.byReader.delete(reader);
      if (positions?.lowest?.reader === reader) positions.lowest = null;
    }
  }

  /** Returns true if a reader still needs the entry at `index`, which is about to be evicted. */
  isNeeded(partition: PartitionId, index: number): boolean {
    const positions = this.positions.get(partition);
    if (positions === undefined || positions.byReader.size === 0) return false;
    const { lowest } = positions;
    if (lowest !== null) {
      if (lowest.index >= index) return false;
      const { blockingSince } = lowest;
      if (blockingSince !== null && this.monotonic() - blockingSince <= blockingMsMax) return true;
    }
    this.forgetStalledReaders(positions, index);
    positions.lowest = findLowest(positions.byReader.values());
    return positions.lowest !== null && positions.lowest.index < index;
  }

  /** Marks the readers before `index` as blocking, and forgets those that have blocked too long. */
  private forgetStalledReaders({ byReader }: PartitionPositions, index: number): void {
    const now = this.monotonic();
    for (const position of byReader.values()) {
      if (position.index >= index) continue;
      position.blockingSince ??= now;
      if (now - position.blockingSince > blockingMsMax) byReader.delete(position.reader);
    }
  }
}

/** Of several equal positions, returns the newest reader's, which is usually the last to move. */
function findLowest(positions: Iterable<ReaderPosition>): ReaderPosition | null {
  let lowest: ReaderPosition | null = null;
  for (const position of positions) {
    if (lowest === null || position.index <= lowest.index) lowest = position;
  }
  return lowest;
}
