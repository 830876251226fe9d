import type { AppliedEntry } from '@metad/eventsourcing';
import type { Clock, LogIndex, PartitionId } from '@metad/foundation';
import { coversSelection, type ChangeSelection } from '@metad/reads';

/** Maximum size of the cached entries, measured as the length of their JSON text. */
export const cachedEntryBytesMax = 8 * 1024 * 1024;
const batchesMax = 1_024;
/** Log entries fetched from another node stay cached for one to two times this duration. */
const keepMs = 5_000;

interface CachedBatch {
  readonly partition: PartitionId;
  readonly after: LogIndex;
  readonly entries: readonly AppliedEntry[];
  /** The selection by which the replica filtered the entries, or null if they are complete. */
  readonly selection: ChangeSelection | null;
  readonly bytes: number;
}

/**
 * Keeps the entries that were most recently fetched from other nodes, so that all readers on this
 * node share one fetch. A reader that finds nothing here asks a replica.
 */
export class RemoteBatchCache {
  private batches: CachedBatch[] = [];
  private bytes = 0;
  private cancelExpiry: (() => void) | null = null;

  constructor(private readonly clock: Pick<Clock, 'after'>) {}

  add(batch: CachedBatch): void {
    if (batch.entries.length === 0) return;
    while (
      this.batches.length >= batchesMax ||
      (this.batches.length > 0 && this.bytes + batch.bytes > cachedEntryBytesMax)
    ) {
      this.dropOldest(1);
    }
    this.batches.push(batch);
    this.bytes += batch.bytes;
    if (this.cancelExpiry === null) this.scheduleExpiry();
  }

  /** Returns the cached entries after `after` for a reader of `selection`, or null. */
  read(
    partition: PartitionId,
    after: LogIndex,
    entriesMax: number,
    selection: ChangeSelection | null,
  ): readonly AppliedEntry[] | null {
    for (let at = this.batches.length - 1; at >= 0; at -= 1) {
      const batch = this.batches[at] as CachedBatch;
      if (batch.partition !== partition || batch.after > after) continue;
      const { entries } = batch;
      if ((entries.at(-1)?.index ?? 0) <= after) continue;
      if (!coversSelection(batch.selection, selection)) continue;
      const first = entries.findIndex(({ index }) => index > after);
      return entries.slice(first, first + entriesMax);
    }
    return null;
  }

  clear(): void {
    this.cancelExpiry?.();
    this.cancelExpiry = null;
    this.dropOldest(this.batches.length);
  }

  private scheduleExpiry(): void {
    const newest = this.batches.at(-1);
    if (newest === undefined) return this.clear();
    this.cancelExpiry = this.clock.after(keepMs, () => {
      this.dropOldest(this.batches.indexOf(newest) + 1);
      this.scheduleExpiry();
    });
  }

  private dropOldest(count: number): void {
    for (const { bytes } of this.batches.splice(0, count)) this.bytes -= bytes;
  }
}
