import { MetadError } from '@metad/contract';
import { byteSizeText } from '@metad/foundation';
import type { RecordStore } from '../records/record-store.js';

const retryAfterMs = 5_000;

/** Of a node, in bytes: what is free, and the reading that says so. */
interface Memory {
  readonly left: number;
  readonly latest: { readonly usedBytes: number };
}
type Store = Pick<RecordStore, 'shareOf' | 'bytes'>;

/**
 * A namespace without a quota of its own takes no more of a node's memory than it leaves for the
 * others. So there is always room for them, and who is alone may have everything.
 */
export class Room {
  /** What those take that take too much, and null of others: since memory was last measured. */
  private readonly found = new Map<string, number | null>();
  private asOf: object | null = null;

  constructor(private readonly stores: () => Iterable<Store>) {}

  /** Before a namespace grows. `grownBytes`: see `checkQuota`. Throws QUOTA_EXCEEDED. */
  check(namespace: string, { left, latest }: Memory, grownBytes: () => number): void {
    if (left >= latest.usedBytes) return; // Nobody can have taken more than is left.
    if (this.asOf !== latest) this.found.clear();
    this.asOf = latest;
    const known = this.found.get(namespace);
    const taken = known === undefined ? this.tooMuchOf(namespace, left) : known;
    this.found.set(namespace, taken);
    if (taken === null || grownBytes() <= 0) return;
    const message =
      `records of namespace ${namespace} take more of this node's memory ` +
      `(${byteSizeText(taken)}) than they leave for others (${byteSizeText(left)}): remove some, ` +
      'or have an operator give it a quota';
    throw new MetadError('QUOTA_EXCEEDED', message, { limit: 'room', max: left, retryAfterMs });
  }

  private tooMuchOf(namespace: string, left: number): number | null {
    let [own, all] = [0, 0];
    for (const store of this.stores()) {
      own += store.shareOf(namespace).bytes;
      all += store.bytes.live;
    }
    return own <= left || own === all ? null : own;
  }
}
