/** `changed` goes before `routine`, which is the priority of the initial pass and of resyncs. */
export type Priority = 'changed' | 'routine';

/** A set whose members are taken in order of arrival. */
class Fifo extends Set<string> {
  /** One iterator serves all removals, because a new one would scan the deleted entries first. */
  private readonly cursor = this.keys();

  take(): string | undefined {
    // An iterator that has reached the end ignores later additions.
    if (this.size === 0) return undefined;
    const member = this.cursor.next().value as string;
    this.delete(member);
    return member;
  }
}

const groupOf = (id: string): string => id.split('/', 1)[0] as string;

/**
 * The ids of one priority, each with the time of its arrival. Ids with the same first key field
 * form a group, and the groups take turns. A group usually shares a partition key, so its
 * transactions run one at a time, and would otherwise occupy all calls while they wait.
 */
class Lane extends Map<string, number> {
  private readonly groups = new Map<string, Fifo>();
  private readonly turns = new Fifo();

  override set(id: string, since: number): this {
    const group = groupOf(id);
    this.groups.set(group, (this.groups.get(group) ?? new Fifo()).add(id));
    this.turns.add(group);
    return super.set(id, since);
  }

  override delete(id: string): boolean {
    const group = groupOf(id);
    const ids = this.groups.get(group);
    ids?.delete(id);
    if (ids?.size === 0) {
      this.groups.delete(group);
      this.turns.delete(group);
    }
    return super.delete(id);
  }

  take(): string | undefined {
    const group = this.turns.take();
    if (group === undefined) return undefined;
    const id = this.groups.get(group)?.take() as string;
    this.turns.add(group);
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
