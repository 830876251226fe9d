import { MetadError } from '@metad/contract';
import type { Clock } from '@metad/foundation';

/** Requests of a namespace that wait for a place at once, and how long each waits at most. */
const waitingMax = 1_024;
const waitMsMax = 2_000;
const retryAfterMs = 250;
/** Namespaces whose numbers are shown by themselves, and what the sum of the others is called. */
const shownMax = 50;
const OTHERS = '_other';

interface ShareLimits {
  /** What there are places for, in the plural: `watches`. */
  readonly name: string;
  /** The field of a namespace's quota that limits them. */
  readonly quota: string;
  /** Places that a namespace may have at once. */
  readonly of: (namespace: string) => number;
  /** Places that all may have together. */
  readonly max: number;
}

/**
 * Counts the places that each namespace has at something that all share, so that none takes them
 * all. Places are taken at once or not at all, or they are waited for: each namespace has a queue
 * of its own, and the queues take turns.
 */
export class Shares {
  private readonly taken = new Map<string, number>();
  private total = 0;
  /** By namespace, in the order of their turns. No queue is empty. */
  private readonly queues = new Map<string, Set<() => void>>();
  private readonly refusals = new Map<string, number>();

  constructor(
    private readonly limits: ShareLimits,
    private readonly clock: Pick<Clock, 'after'>,
  ) {}

  get name(): string {
    return this.limits.name;
  }

  /** Whether somebody waits who would get a place that this namespace gives back. */
  isWanted(namespace: string): boolean {
    return this.queues.has(namespace) || (this.total >= this.limits.max && this.queues.size > 0);
  }

  /**
   * Takes `count` places if there is one: what needs many must not wait for ever. Throws OVERLOADED
   * naming the limit.
   */
  take(namespace: string, count = 1): void {
    if (!this.hasRoom(namespace)) throw this.refuse(namespace);
    this.add(namespace, count);
  }

  release(namespace: string, count = 1): void {
    this.add(namespace, -count);
    if (this.queues.size > 0) this.grant();
  }

  /**
   * Calls `granted` when there is a place, maybe at once; from then on it is taken. Returns what
   * ends the wait.
   */
  ask(namespace: string, granted: () => void): () => void {
    const queue = this.queues.get(namespace) ?? new Set();
    this.queues.set(namespace, queue.add(granted));
    this.grant();
    return () => {
      if (queue.delete(granted) && queue.size === 0) this.queues.delete(namespace);
    };
  }

  /** Waits a bounded time for a place, and has it while `work` runs. Throws OVERLOADED. */
  async during<Result>(namespace: string, work: () => Promise<Result>): Promise<Result> {
    await this.turn(namespace);
    try {
      return await work();
    } finally {
      this.release(namespace);
    }
  }

  /** Places taken now: by the namespaces that have most, and by the others together. */
  inUse(): readonly (readonly [namespace: string, places: number])[] {
    const most = [...this.taken].sort(([, one], [, other]) => other - one);
    const others = most.splice(shownMax).reduce((sum, [, places]) => sum + places, 0);
    return others === 0 ? most : [...most, [OTHERS, others]];
  }

  /**
   * Refusals since the start. The first namespaces that met one keep a number of their own: if it
   * went to whoever has most, the sum of the others could fall, which a counter must not.
   */
  refused(): ReadonlyMap<string, number> {
    return this.refusals;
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

  /** Gives a place to the first of every queue in turn, as long as there are any. */
  private grant(): void {
    for (const [namespace, queue] of this.queues) {
      if (this.total >= this.limits.max) return;
      const [first] = queue;
      if (first === undefined || !this.hasRoom(namespace)) continue;
      queue.delete(first);
      this.queues.delete(namespace);
      if (queue.size > 0) this.queues.set(namespace, queue); // Behind the others.
      this.add(namespace, 1);
      first();
    }
  }

  private hasRoom(namespace: string): boolean {
    const { of, max } = this.limits;
    return this.total < max && (this.taken.get(namespace) ?? 0) < of(namespace);
  }

  private add(namespace: string, count: number): void {
    const places = (this.taken.get(namespace) ?? 0) + count;
    this.total += count;
    if (places > 0) this.taken.set(namespace, places);
    else this.taken.delete(namespace);
  }

  private refuse(namespace: string): MetadError {
    const { name, quota, of, max } = this.limits;
    const { refusals } = this;
    const shown = refusals.has(namespace) || refusals.size < shownMax ? namespace : OTHERS;
    refusals.set(shown, (refusals.get(shown) ?? 0) + 1);
    const share = of(namespace);
    if ((this.taken.get(namespace) ?? 0) < share) {
      const message = `this node has ${max} ${name}, and takes no more; ask another`;
      return new MetadError('OVERLOADED', message, { limit: `${name}Max`, max, retryAfterMs });
    }
    const message = `${namespace} may have ${share} ${name} at once on a node (quota ${quota})`;
    const details = { namespace, limit: quota, max: share, retryAfterMs };
    return new MetadError('OVERLOADED', message, details);
  }
}
