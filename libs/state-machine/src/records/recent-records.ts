import type { StoredRecord } from '@metad/eventsourcing';

/** A move reads and writes three records: the one that moves, and its old and new targets. */
const recordsMax = 3;

/** Caches the last records that a store read or wrote, because they are usually needed again at once. */
export class RecentRecords {
  private readonly slots = Array.from({ length: recordsMax }, () => ({
    row: -1,
    record: null as StoredRecord | null,
  }));
  private oldest = 0;

  find(kind: string, namespace: string, key: string): StoredRecord | null {
    for (const { record } of this.slots) {
      if (record?.key === key && record.namespace === namespace && record.kind === kind)
        return record;
    }
    return null;
  }

  inRow(row: number): StoredRecord | null {
    return this.slots.find((slot) => slot.row === row)?.record ?? null;
  }

  /** Returns undefined unless this very object is cached. */
  rowOf(record: StoredRecord): number | undefined {
    return this.slots.find((slot) => slot.record === record)?.row;
  }

  /** Must be called whenever the record in a row changes, with null if the record is removed. */
  set(row: number, record: StoredRecord | null): void {
    let slot = this.slots.find((one) => one.row === row);
    if (slot === undefined) {
      slot = this.slots[this.oldest]!;
      slot.row = row;
      this.oldest = (this.oldest + 1) % recordsMax;
    }
    slot.record = record;
  }
}
