import { READER_LIMITS } from '@metad/contract';
import { readerKeyOf, type ReaderAddress } from './registration.js';

/**
 * The readers that have closed most recently. A node that was frozen or cut off still has their
 * watches and requests, and would otherwise register them again.
 */
export class ClosedReaders {
  private readonly keys: Set<string>;

  constructor(captured: readonly string[] = []) {
    this.keys = new Set(captured);
  }

  has(namespace: string, address: ReaderAddress): boolean {
    return this.keys.has(`${namespace}/${readerKeyOf(address)}`);
  }

  add(namespace: string, address: ReaderAddress): void {
    const [oldest] = this.keys.add(`${namespace}/${readerKeyOf(address)}`);
    if (this.keys.size > READER_LIMITS.closedMax) this.keys.delete(oldest as string);
  }

  capture(): string[] {
    return [...this.keys];
  }
}
