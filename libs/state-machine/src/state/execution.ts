import type { LogAge } from '@metad/foundation';
import type { DecideContext, RecordChange, StoredRecord } from '@metad/eventsourcing';

/** What one entry did so far, and how to take it back. */
export class Execution {
  readonly changes: RecordChange[] = [];
  /** Size of the record after each change. */
  private readonly sizes: number[] = [];
  /** Pairs of a record before and after, renewals included, in order. */
  readonly steps: (StoredRecord | null)[] = [];
  /** Records whose leases tables are to show a later end of. */
  readonly prolonged: RecordChange[] = [];
  /** Size of the records that the outcome keeps alive. */
  recordBytes = 0;
  /** Changes that had a version of their own, and are part of a later one now. */
  private joined = 0;

  constructor(
    readonly context: DecideContext,
    /** Age of the partition: what leases are measured by. */
    readonly age: LogAge,
    /** Version of the partition's newest change before this execution. */
    private readonly versionBefore: number,
  ) {}

  /** Version of its newest change: every change counts one on, whatever its record. */
  get version(): number {
    return this.versionBefore + this.changes.length + this.joined;
  }

  /** `bytes`: size of the record that the change made. */
  add(change: RecordChange, bytes: number): void {
    this.sizes[this.changes.length] = bytes;
    this.changes.push(change);
    this.steps.push(change.before, change.after);
    this.recordBytes += bytes;
  }

  /**
   * The end of a batch. Changes that state a whole record, with nothing else about it between them,
   * become one: from the record as it was to what the last of them says. It stands in the place of
   * the first, so that a record is there before those that belong to it.
   */
  join(isWhole: (change: RecordChange) => boolean): void {
    const { changes, sizes } = this;
    const kept: RecordChange[] = [];
    /** By record: where its newest change is kept, and which it was, if that stated all of it. */
    const stated = new Map<string, { readonly place: number; at: number }>();
    for (const [at, change] of changes.entries()) {
      const name = `${change.kind}/${change.namespace}/${change.key}`;
      const earlier = stated.get(name);
      if (!isWhole(change)) {
        stated.delete(name);
        kept.push(change);
      } else if (earlier === undefined) {
        stated.set(name, { place: kept.push(change) - 1, at });
      } else {
        const { before } = kept[earlier.place] as RecordChange;
        kept[earlier.place] = { ...change, before };
        this.recordBytes -= sizes[earlier.at] as number;
        earlier.at = at;
      }
    }
    this.joined = changes.length - kept.length;
    changes.splice(0, changes.length, ...kept);
  }
}
