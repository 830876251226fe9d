import { EMPTY_LIST } from '@metad/foundation';
import type { Entry } from '../../core/index.js';

/**
 * The committed entries of one partition that wait to be applied, in order. The core hands out a
 * batch only after the previous one is applied, so the queue usually holds a single batch.
 */
export class ApplyQueue {
  private entries: readonly Entry[] = EMPTY_LIST;
  private offset = 0;

  get isEmpty(): boolean {
    return this.offset === this.entries.length;
  }

  push(entries: readonly Entry[]): void {
    this.entries = this.isEmpty ? entries : this.entries.slice(this.offset).concat(entries);
    this.offset = 0;
  }

  peek(): Entry | null {
    return this.isEmpty ? null : (this.entries[this.offset] as Entry);
  }

  /** Removes the first entry from the queue. */
  shift(): void {
    this.offset += 1;
    if (this.isEmpty) this.clear();
  }

  clear(): void {
    this.entries = EMPTY_LIST;
    this.offset = 0;
  }
}
