import type { HardState, Ready } from '../../core/index.js';
import type { PartitionWrite } from '../../storage/log-port.js';
import type { Partition } from '../partition/partition.js';

/**
 * The commit index is persisted only after it advances by this many entries, so that a partition
 * that writes one entry at a time does not write two records each time. The stored value only lets
 * a restarted node apply entries before it hears from the leader.
 */
const commitHintEntries = 64;

/** One Ready in a write batch, with the data to write, if any, and the partition to notify. */
interface BatchItem extends PartitionWrite {
  readonly owner: Partition;
  readonly ready: Ready;
}

/**
 * The Readys that one durable write persists, in the order in which they were taken. A Ready with
 * nothing to write is included if an earlier Ready of its partition is, so that acknowledgements
 * stay in order.
 */
export class AppendBatch {
  readonly items: BatchItem[] = [];
  entries = 0;
  durable = false;

  add(owner: Partition, ready: Ready): void {
    const { entries, snapshot } = ready;
    const hardState = dueHardState(owner);
    this.entries += entries.length;
    this.items.push({ partition: owner.id, hardState, snapshot, entries, owner, ready });
    owner.openBatch = this;
  }

  /**
   * Adds a Ready with nothing to write, to be acknowledged after its partition's earlier Readys.
   */
  acknowledge(owner: Partition, ready: Ready): void {
    const { entries, snapshot } = ready;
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
