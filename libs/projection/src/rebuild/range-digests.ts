import { asLogIndex, type LogIndex, type PartitionId } from '@metad/foundation';
import { RowDigest } from '../table/row-digest.js';

/** Number of log entries in a range. A comparison holds the rows of one range in memory. */
const rangeEntries = 1_024;

const rangeOf = (index: number): number => Math.ceil(index / rangeEntries);

/** Returns the last log index of the range that contains `index`. */
export const endOfRange = (index: number): LogIndex => asLogIndex(rangeOf(index) * rangeEntries);

/**
 * The digests of the rows of append-only tables, by partition and by range of log indexes. They are
 * computed in the scan that checks the checkpoints, so the comparison with the log has to read only
 * the ranges that differ a second time.
 */
export class RangeDigests {
  private readonly digests = new Map<PartitionId, Map<number, RowDigest>>();

  /** Returns the digest of the range that contains `index`, which is empty until rows are added. */
  at(partition: PartitionId, index: number): RowDigest {
    let ranges = this.digests.get(partition);
    if (!ranges) this.digests.set(partition, (ranges = new Map<number, RowDigest>()));
    const range = rangeOf(index);
    let digest = ranges.get(range);
    if (!digest) ranges.set(range, (digest = new RowDigest()));
    return digest;
  }
}
