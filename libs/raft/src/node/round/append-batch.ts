import { totalEntryBytes, type HardState, type Ready } from '../../core/index.js';
import type { PartitionLogWrite } from '../../storage/log-port.js';
import type { Partition } from '../partition/partition.js';

/**
 * The commit index is written to disk only after it has advanced by this many entries. Writing it
 * every time would double the number of log records for a partition that appends one entry at a
 * time. A stale value is harmless: it only limits how many entries a restarted node can apply
 * before it hears from the leader.
 */
const commitHintEntries = 64;
/** The memory that is counted for each item of a batch, in addition to its entries. */
const itemBytes = 1_024;

/**
 * One item of a batched log write: a Raft `Ready`, the data to persist for it, and the partition to
 * notify when the write is durable.
 */
interface BatchItem extends PartitionLogWrite {
  readonly owner: Partition;
  readonly ready: Ready;
}

/**
 * Collects Raft `Ready` objects, in the order in which they were produced, so that one log write
 * persists them all.
 *
 * A partition's `Ready` objects must be reported as persisted in order. A `Ready` with nothing to
 * write therefore also joins the batch if an earlier `Ready` of its partition is in the batch.
 */
export class AppendBatch {
  readonly items: BatchItem[] = [];
  entries = 0;
  /** Approximate memory that the batch holds. */
  bytes = 0;
  durable = false;

  add(owner: Partition, ready: Ready): void {
    const { entries, snapshot } = ready;
    const hardState = dueHardState(owner);
    this.entries += entries.length;
    this.bytes += itemBytes + totalEntryBytes(entries);
    this.items.push({ partition: owner.id, hardState, snapshot, entries, owner, ready });
    owner.openBatch = this;
  }

  /**
   * Adds a Raft `Ready` that has nothing to write. The `Ready` waits in this batch so that it is
   * not reported as persisted before its partition's earlier `Ready` objects.
   */
  acknowledge(owner: Partition, ready: Ready): void {
    const { entries, snapshot } = ready;
    this.bytes += itemBytes;
    this.items.push({ partition: owner.id, hardState: null, snapshot, entries, owner, ready });
    owner.openBatch = this;
  }
}

/**
 * Returns the hard state if it must be written, because the term or vote changed or the commit
 * index advanced far enough.
 */
function dueHardState(partition: Partition): HardState | null {
  const { hardState: now, hardStateWritten: before, commit } = partition;
  if (now === null) return null;
  if (before !== null && now.term === before.term && now.vote === before.vote) {
    if (commit - before.commit < commitHintEntries) return null;
  }
  const due = { term: now.term, vote: now.vote, commit };
  partition.hardStateWritten = due;
  return due;
}
