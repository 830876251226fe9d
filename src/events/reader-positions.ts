import type { LogIndex, PartitionId } from '@metad/foundation';
import type { LogReader } from './event-source.js';

/** The position of one reader, which still needs the entries after `index`. */
interface ReaderPosition {
  readonly reader: LogReader;
  index: LogIndex;
  /**
   * The monotonic time at which this position first prevented an eviction, or null if it has not
   * done so since the reader last reported it.
   */
  blockingSince: number | null;
}

const readersPerTypeMax = 16;
const blockingMsMax = 60_000;

/**
 * Tracks each reader's position in each partition's log, so that entries that all readers have
 * consumed can be evicted from memory. The positions are only hints: a wrong position wastes memory
 * or forces a log replay, but never loses an entry.
 *
 * A reader is forgotten when it has prevented an eviction for a minute without reporting a
 * position. At most 16 readers of one type are tracked per partition. Beyond that, the reader of
 * that type that is furthest ahead is forgotten, so watches cannot displace the table writer.
 */
export class ReaderPositions {
  private readonly positions = new Map<PartitionId, ReaderPosition[]>();

  constructor(private readonly monotonic: () => number) {}

  /** Records that `reader` needs the entries after `index`, and no earlier ones. */
  set(partition: PartitionId, index: LogIndex, reader: LogReader): void {
    let positions = this.positions.get(partition);
    if (positions === undefined) {
      positions = [];
      this.positions.set(partition, positions);
    }
    const own = positions.find((position) => position.reader === reader);
    if (own) {
      own.index = index;
      own.blockingSince = null;
      return;
    }
    positions.push({ reader, index, blockingSince: null });
    const sameType = positions.filter((other) => other.reader.readerType === reader.readerType);
    if (sameType.length <= readersPerTypeMax) return;
    const furthest = sameType.reduce((a, b) => (b.index > a.index ? b : a));
    positions.splice(positions.indexOf(furthest), 1);
  }

  /** Forgets a reader's position in one partition, or in all if `partition` is omitted. */
  delete(reader: LogReader, partition?: PartitionId): void {
    for (const id of partition === undefined ? this.positions.keys() : [partition]) {
      const positions = this.positions.get(id) ?? [];
      const at = positions.findIndex((position) => position.reader === reader);
      if (at >= 0) positions.splice(at, 1);
    }
  }

  /** Returns true if a reader still needs the entry at `index`, which is about to be evicted. */
  isNeeded(partition: PartitionId, index: number): boolean {
    const positions = this.positions.get(partition) ?? [];
    let isNeeded = false;
    for (let at = positions.length - 1; at >= 0; at -= 1) {
      const position = positions[at] as ReaderPosition;
      if (position.index >= index) continue;
      const now = this.monotonic();
      position.blockingSince ??= now;
      if (now - position.blockingSince > blockingMsMax) positions.splice(at, 1);
      else isNeeded = true;
    }
    return isNeeded;
  }
}
