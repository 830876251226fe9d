import type { MetadError } from '@metad/contract';
import type { Clock } from '@metad/foundation';
import {
  counterLabel,
  labelledNamespacesMax,
  OTHER_NAMESPACES,
  type ResourceLoad,
} from './resource-load.js';

/**
 * Maximum number of requests per namespace that may wait for a slot. `waitMsMax` limits how long
 * each waits.
 */
const waitingMax = 1_024;
const waitMsMax = 2_000;

interface ConcurrencyLimiterOptions {
  /** The field of a namespace's quota that sets the concurrency limit. */
  readonly quota: string;
  /** Returns the number of slots that a namespace may hold at once. */
  readonly of: (namespace: string) => number;
  /** Number of slots that all namespaces together may hold. */
  readonly max: number;
}

/**
 * Limits how many slots of a shared resource each namespace holds, so that no namespace can take
 * them all. A caller either takes slots immediately or waits for one. Each namespace has its own
 * wait queue, and the queues are served round-robin.
 */
export class ConcurrencyLimiter {
  /** The refusals by this limiter since startup. `load` also counts those of other limits. */
  readonly refusals = new Map<string, number>();
  private readonly taken = new Map<string, number>();
  private total = 0;
  /** Wait queues by namespace, in the order in which they are served. Empty queues are removed. */
  private readonly queues = new Map<string, Set<() => void>>();

  constructor(
    readonly load: ResourceLoad,
    private readonly limits: ConcurrencyLimiterOptions,
    private readonly clock: Pick<Clock, 'after'>,
  ) {}

  /**
   * Returns true if a waiting request would get the concurrency slot if `namespace` released one.
   */
  isWanted(namespace: string): boolean {
    return this.queues.has(namespace) || (this.total >= this.limits.max && this.queues.size > 0);
  }

  /**
   * Takes `count` concurrency slots, or throws OVERLOADED if none is free. One free slot is enough,
   * even if `count` exceeds the limit, so that large requests are not starved by small ones. With
   * `ignoresNarrowing`, the limit that `narrow` has set does not apply.
   */
  take(namespace: string, count = 1, ignoresNarrowing = false): void {
    if (this.roomOf(namespace, ignoresNarrowing) <= 0) throw this.refuse(namespace);
    this.add(namespace, count);
  }

  /** A request that a later stage has refused does not count towards the namespace's rate. */
  release(namespace: string, count = 1, wasRefused = false): void {
    this.add(namespace, -count);
    if (!wasRefused) this.load.of(namespace).countCompletion();
    if (this.queues.size > 0) this.grant();
  }

  /**
   * Called when a later stage has refused a request that holds a slot, because it gets too many. For a
   * while, the namespace then gets only `slots`, so that its excess is refused here. By default, each
   * refusal leaves it one slot fewer than it was using.
   */
  narrow(namespace: string, slots?: number): void {
    const load = this.load.of(namespace);
    load.narrow(slots ?? Math.min(load.slotsMax, this.taken.get(namespace) ?? 0) - 1);
  }

  /**
   * Takes a slot as soon as one is free, possibly at once, and calls `granted`. Returns a function
   * that cancels the wait.
   */
  ask(namespace: string, granted: () => void): () => void {
    const queue = this.queues.get(namespace) ?? new Set();
    this.queues.set(namespace, queue.add(granted));
    this.grant();
    return () => {
      if (queue.delete(granted) && queue.size === 0) this.queues.delete(namespace);
    };
  }

  /**
   * Waits a limited time for a slot and holds it while `work` runs. Throws OVERLOADED if none
   * becomes free.
   */
  async during<Result>(namespace: string, work: () => Promise<Result>): Promise<Result> {
    await this.turn(namespace);
    try {
      return await work();
    } finally {
      this.release(namespace);
    }
  }

  /** Returns the slots in use by each of the busiest namespaces, and one sum for all others. */
  inUse(): readonly (readonly [namespace: string, places: number])[] {
    const most = [...this.taken].sort(([, one], [, other]) => other - one);
    const others = most.splice(labelledNamespacesMax).reduce((sum, [, slots]) => sum + slots, 0);
    return others === 0 ? most : [...most, [OTHER_NAMESPACES, others]];
  }

  private turn(namespace: string): Promise<void> {
    return new Promise((resolve, reject) => {
      if ((this.queues.get(namespace)?.size ?? 0) >= waitingMax) throw this.refuse(namespace);
      const cancel = this.clock.after(waitMsMax, () => {
        leave();
        reject(this.refuse(namespace));
      });
      const leave = this.ask(namespace, () => {
        cancel();
        resolve();
      });
    });
  }

  /** Grants free slots to the waiting requests, taking one from each namespace's queue in turn. */
  private grant(): void {
    for (const [namespace, queue] of this.queues) {
      if (this.total >= this.limits.max) return;
      const [first] = queue;
      if (first === undefined || !this.hasRoom(namespace)) continue;
      queue.delete(first);
      this.queues.delete(namespace);
      // Move this namespace's wait queue to the back of the round-robin order.
      if (queue.size > 0) this.queues.set(namespace, queue);
      this.add(namespace, 1);
      first();
    }
  }

  hasRoom(namespace: string): boolean {
    return this.roomOf(namespace) > 0;
  }

  /** Returns the number of slots that a namespace could still take, which may be negative. */
  roomOf(namespace: string, ignoresNarrowing = false): number {
    const { of, max } = this.limits;
    const narrowed = ignoresNarrowing ? Infinity : this.load.of(namespace).slotsMax;
    const share = Math.min(of(namespace), narrowed);
    return Math.min(max - this.total, share - (this.taken.get(namespace) ?? 0));
  }

  /** Returns true while `narrow` limits a namespace. */
  isNarrowed(namespace: string): boolean {
    return this.load.of(namespace).slotsMax !== Infinity;
  }

  private add(namespace: string, count: number): void {
    const slots = (this.taken.get(namespace) ?? 0) + count;
    this.total += count;
    if (slots > 0) this.taken.set(namespace, slots);
    else this.taken.delete(namespace);
  }

  /** Counts a refusal, and returns its error. */
  refuse(namespace: string): MetadError {
    const label = counterLabel(this.refusals, namespace);
    this.refusals.set(label, (this.refusals.get(label) ?? 0) + 1);
    const { quota, of, max } = this.limits;
    const { name } = this.load;
    const load = this.load.of(namespace);
    const share = of(namespace);
    if ((this.taken.get(namespace) ?? 0) >= share) {
      const message = `namespace ${namespace} has reached its limit of ${share} concurrent ${name} on a node (quota ${quota})`;
      return load.refuse(namespace, { message, limit: quota, max: share });
    }
    if (this.total < max) return load.refuseBacklog(namespace);
    const message = `this node has reached its limit of ${max} ${name}; try another node`;
    return load.refuse(namespace, { message, limit: `${name}Max`, max });
  }
}
