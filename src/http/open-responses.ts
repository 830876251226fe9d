import type { ServerResponse } from 'node:http';

/**
 * Holds a value for each response until that response closes.
 *
 * A `Set` or `Map` of the responses themselves would keep the removed ones in memory until the next full
 * garbage collection, together with their requests and bodies. This class therefore clears each entry.
 */
export class OpenResponses<Value extends object> {
  private readonly entries = new Set<{ value: Value | null }>();

  get size(): number {
    return this.entries.size;
  }

  /** Calls `onClosed` after the value has been removed. */
  add(response: ServerResponse, value: Value, onClosed?: () => void): void {
    const entry: { value: Value | null } = { value };
    this.entries.add(entry);
    response.on('close', () => {
      entry.value = null;
      this.entries.delete(entry);
      onClosed?.();
    });
  }

  *[Symbol.iterator](): Iterator<Value> {
    for (const { value } of this.entries) if (value !== null) yield value;
  }
}
