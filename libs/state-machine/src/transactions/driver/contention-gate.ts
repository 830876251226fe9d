import type { Clock, PartitionId } from '@metad/foundation';
import { TRANSACTION_LIMITS } from '../transaction-limits.js';
import { lockWaitError } from './transaction-errors.js';

const { runningPerKeyMax, lockWaitMs } = TRANSACTION_LIMITS;

export interface GatedKey {
  readonly partition: PartitionId;
  /** A partition key, qualified by its namespace. */
  readonly name: string;
}

interface KeyUse {
  running: number;
  /** The functions that resume the waiting transactions, in order of arrival. */
  readonly waiting: Set<() => void>;
}

/**
 * Limits the transactions that one node runs on the same key, whichever partition owns the key.
 *
 * A transaction that waits in the `KeyQueue` of a later part has already logged and locked its
 * earlier parts, and must abort them if the wait times out. A transaction that waits here has logged
 * nothing and holds nothing, so the cost of a hot key does not grow with the number of its callers.
 *
 * A transaction waits for each key at most once. It therefore cannot starve, but may exceed the limit
 * of a key for which it waited earlier. The quota `commands` bounds the number of waiters.
 */
export class ContentionGate {
  private readonly uses = new Map<string, KeyUse>();

  constructor(private readonly clock: Clock) {}

  /** Runs a transaction in its turn, which may be at once. Fails after waiting for `lockWaitMs`. */
  run<Result>(
    keys: readonly GatedKey[],
    transaction: () => Promise<Result>,
    onWait?: () => void,
  ): Promise<Result> {
    if (!keys.some(this.isBusy)) return this.start(keys, transaction);
    onWait?.();
    return new Promise((resolve, reject) => {
      let remaining = keys;
      let awaited: GatedKey;
      const cancelTimer = this.clock.after(lockWaitMs, () => {
        this.useOf(awaited).waiting.delete(resume);
        reject(lockWaitError(awaited.partition));
      });
      const resume = (): void => {
        const busy = remaining.find(this.isBusy);
        if (busy === undefined) {
          cancelTimer();
          resolve(this.start(keys, transaction));
          return;
        }
        awaited = busy;
        remaining = remaining.filter((key) => key !== busy);
        this.useOf(busy).waiting.add(resume);
      };
      resume();
    });
  }

  private async start<Result>(
    keys: readonly GatedKey[],
    transaction: () => Promise<Result>,
  ): Promise<Result> {
    for (const key of keys) this.useOf(key).running += 1;
    try {
      return await transaction();
    } finally {
      for (const key of keys) this.release(key);
    }
  }

  private release(key: GatedKey): void {
    const use = this.useOf(key);
    use.running -= 1;
    for (const resume of use.waiting) {
      if (this.isBusy(key)) break;
      use.waiting.delete(resume);
      resume();
    }
    if (use.running === 0) this.uses.delete(key.name);
  }

  private readonly isBusy = ({ name }: GatedKey): boolean =>
    (this.uses.get(name)?.running ?? 0) >= runningPerKeyMax;

  private useOf({ name }: GatedKey): KeyUse {
    let use = this.uses.get(name);
    if (use === undefined) this.uses.set(name, (use = { running: 0, waiting: new Set() }));
    return use;
  }
}
