/** `changed` goes before `routine`, which is the priority of the initial pass and of resyncs. */
export type Priority = 'changed' | 'routine';

/** The ids of one priority in order of arrival, each with the time of its arrival. */
class Lane extends Map<string, number> {
  /** One iterator serves all removals, because a new one would scan the deleted entries first. */
  private readonly cursor = this.keys();

  take(): string | undefined {
    // An iterator that has reached the end ignores later additions.
    if (this.size === 0) return undefined;
    const id = this.cursor.next().value as string;
    this.delete(id);
    return id;
  }
}

/** The ids of the records that are due. The queue holds an id once. */
export class WorkQueue {
  private readonly changed = new Lane();
  private readonly routine = new Lane();

  get size(): number {
    return this.changed.size + this.routine.size;
  }

  /** An id that is already queued keeps its place, unless its priority rises. */
  add(id: string, priority: Priority, now: number): void {
    if (this.changed.has(id)) return;
    const since = this.routine.get(id) ?? now;
    if (priority === 'changed') this.routine.delete(id);
    this[priority].set(id, since);
  }

  delete(id: string): void {
    this.changed.delete(id);
    this.routine.delete(id);
  }

  take(): { readonly id: string; readonly priority: Priority } | null {
    const priority = this.changed.size > 0 ? 'changed' : 'routine';
    const id = this[priority].take();
    return id === undefined ? null : { id, priority };
  }

  oldestWaitMs(now: number): number {
    let [oldest = now] = this.routine.values();
    // An id whose priority rose may have waited longer than the ids before it.
    for (const since of this.changed.values()) oldest = Math.min(oldest, since);
    return now - oldest;
  }
}
