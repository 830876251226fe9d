import type { RecordKeys } from './record-keys.js';

/** `changed` goes before `routine`, which is the priority of the initial pass and of resyncs. */
export type Priority = 'changed' | 'routine';

const otherThan = (priority: Priority): Priority =>
  priority === 'changed' ? 'routine' : 'changed';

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

/** The ids of one namespace's records that are due. The queue holds an id once. */
class NamespaceQueue {
  private readonly changed = new Lane();
  private readonly routine = new Lane();

  get size(): number {
    return this.changed.size + this.routine.size;
  }

  get nextPriority(): Priority {
    return this.changed.size > 0 ? 'changed' : 'routine';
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

  take(): string | undefined {
    return this[this.nextPriority].take();
  }

  oldestWaitMs(now: number): number {
    let [oldest = now] = this.routine.values();
    // An id whose priority rose may have waited longer than the ids before it.
    for (const since of this.changed.values()) oldest = Math.min(oldest, since);
    return now - oldest;
  }
}

/**
 * The keys of the records that are due. No namespace can starve another:
 *
 * - Namespaces take turns, so the length of one backlog does not matter to the others.
 * - Turns alternate between the namespaces that have changed records and those that have only
 *   routine ones. A change thus does not wait for the initial pass over all namespaces, and a
 *   stream of changes does not stop that pass.
 * - One namespace gets at most half of the slots, because slow work would collect in all of them.
 */
export class WorkQueue {
  private readonly queues = new Map<string, NamespaceQueue>();
  /** The namespaces in `queues`, by the priority of their next record. */
  private readonly turns = { changed: new Fifo(), routine: new Fifo() };
  private lastPriority: Priority = 'routine';
  /** The keys that are taken and not yet released, by namespace. */
  private readonly taken = new Map<string, Set<string>>();
  private readonly takenPerNamespaceMax: number;

  /** `slots` is the number of keys on which the caller works at the same time. */
  constructor(
    private readonly keys: RecordKeys,
    slots: number,
  ) {
    this.takenPerNamespaceMax = keys.spansNamespaces ? Math.ceil(slots / 2) : Infinity;
  }

  get size(): number {
    let size = 0;
    for (const queue of this.queues.values()) size += queue.size;
    return size;
  }

  add(key: string, priority: Priority, now: number): void {
    const namespace = this.keys.namespaceOf(key);
    const queue = this.queues.get(namespace) ?? new NamespaceQueue();
    this.queues.set(namespace, queue);
    queue.add(this.keys.idOf(key), priority, now);
    this.updateTurn(namespace, queue);
  }

  delete(key: string): void {
    const namespace = this.keys.namespaceOf(key);
    const queue = this.queues.get(namespace);
    if (queue === undefined) return;
    queue.delete(this.keys.idOf(key));
    this.updateTurn(namespace, queue);
  }

  /** Returns the next key, which occupies a slot of its namespace until `release`. */
  take(): { readonly key: string; readonly priority: Priority } | null {
    const preferred = otherThan(this.lastPriority);
    const namespace = this.takeTurn(preferred) ?? this.takeTurn(this.lastPriority);
    if (namespace === null) return null;
    const queue = this.queues.get(namespace) as NamespaceQueue;
    const priority = (this.lastPriority = queue.nextPriority);
    const key = this.keys.join(namespace, queue.take() as string);
    this.updateTurn(namespace, queue);
    this.taken.set(namespace, (this.taken.get(namespace) ?? new Set<string>()).add(key));
    return { key, priority };
  }

  release(key: string): void {
    const namespace = this.keys.namespaceOf(key);
    const taken = this.taken.get(namespace);
    taken?.delete(key);
    if (taken?.size === 0) this.taken.delete(namespace);
  }

  oldestWaitMs(now: number): number {
    let waitMs = 0;
    for (const queue of this.queues.values()) waitMs = Math.max(waitMs, queue.oldestWaitMs(now));
    return waitMs;
  }

  /** Returns the next namespace that has a free slot. */
  private takeTurn(priority: Priority): string | null {
    const turns = this.turns[priority];
    for (let left = turns.size; left > 0; left -= 1) {
      const namespace = turns.take() as string;
      turns.add(namespace);
      if ((this.taken.get(namespace)?.size ?? 0) < this.takenPerNamespaceMax) return namespace;
    }
    return null;
  }

  private updateTurn(namespace: string, { size, nextPriority }: NamespaceQueue): void {
    this.turns[otherThan(nextPriority)].delete(namespace);
    if (size > 0) this.turns[nextPriority].add(namespace);
    else
      for (const collection of [this.turns[nextPriority], this.queues])
        collection.delete(namespace);
  }
}
