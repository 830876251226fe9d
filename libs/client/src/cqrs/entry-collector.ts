import type { ChangeMessage } from '../watch/watch-types.js';

/** Groups events by log entry. After a reconnection, other partitions can interrupt an entry. */
export class EntryCollector {
  private readonly incomplete = new Map<string, ChangeMessage[]>();

  /** Returns the events of the entry if `change` completes it, and otherwise null. */
  add(change: ChangeMessage): readonly ChangeMessage[] | null {
    const entry = this.incomplete.get(change.position) ?? [];
    entry.push(change);
    if (change.more === true) this.incomplete.set(change.position, entry);
    else this.incomplete.delete(change.position);
    return change.more === true ? null : entry;
  }
}
