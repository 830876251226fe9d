import type { Clock, NodeName } from '@metad/foundation';
import type { ReplyHandler, SendFailure } from './transport-port.js';

/** Milliseconds between checks for expired requests, which is the resolution of timeouts. */
const sweepMs = 25;
/**
 * Number of slots in the timer wheel for request timeouts. A request whose deadline is more than
 * one revolution away is placed in the furthest slot, and is rescheduled when that slot is checked.
 */
const slotsCount = 256;

/**
 * A request that awaits a reply. The reply is accepted only if it comes from the node `to` and
 * repeats the request's sequence `counter`.
 */
export interface PendingRequest {
  readonly to: NodeName;
  counter: number;
  /**
   * The encoded request, kept so that it can be resent once if the receiver rejects its sequence
   * counter. Null if the request cannot be resent.
   */
  frame: Uint8Array | null;
  readonly onReply: ReplyHandler;
  readonly deadline: number;
}

/**
 * Tracks the requests that await replies. One timer wheel handles all timeouts, so a request costs
 * two map operations and one array push instead of a timer. The wheel runs only while requests are
 * pending.
 */
export class PendingReplies {
  private readonly byId = new Map<number, PendingRequest>();
  /**
   * The timer wheel. Each slot lists the ids of the requests whose timeout is checked when the
   * wheel reaches that slot. Ids of answered requests stay in their slot and are skipped.
   */
  private readonly slots: number[][] = Array.from({ length: slotsCount }, () => []);
  private sweeps = 0;
  private lastId = 0;
  private cancelSweep: (() => void) | null = null;

  constructor(private readonly clock: Clock) {}

  get size(): number {
    return this.byId.size;
  }

  /** Registers a request and returns its id. */
  add(timeoutMs: number, to: NodeName, counter: number, onReply: ReplyHandler): number {
    const id = ++this.lastId;
    const deadline = this.clock.monotonic() + timeoutMs;
    this.byId.set(id, { to, counter, frame: null, onReply, deadline });
    this.place(id, timeoutMs);
    this.cancelSweep ??= this.clock.after(sweepMs, this.sweep);
    return id;
  }

  get(id: number): PendingRequest | undefined {
    return this.byId.get(id);
  }

  /** Completes a request. Returns false if it was already completed, as for a late reply. */
  settle(id: number, failure: SendFailure | null, reply: Uint8Array | null): boolean {
    const pending = this.byId.get(id);
    if (pending === undefined) return false;
    this.byId.delete(id);
    pending.onReply(failure, reply);
    return true;
  }

  /** Fails every pending request with the given reason. */
  failAll(failure: SendFailure): void {
    this.cancelSweep?.();
    this.cancelSweep = null;
    for (const slot of this.slots) slot.length = 0;
    for (const id of [...this.byId.keys()]) this.settle(id, failure, null);
  }

  private place(id: number, delayMs: number): void {
    const ahead = Math.min(Math.ceil(delayMs / sweepMs) + 1, slotsCount - 1);
    this.slots[(this.sweeps + Math.max(1, ahead)) % slotsCount]?.push(id);
  }

  private readonly sweep = (): void => {
    this.cancelSweep = null;
    this.sweeps += 1;
    const at = this.sweeps % slotsCount;
    const due = this.slots[at] ?? [];
    this.slots[at] = [];
    const now = this.clock.monotonic();
    for (const id of due) {
      const pending = this.byId.get(id);
      if (pending === undefined) continue;
      if (pending.deadline > now) this.place(id, pending.deadline - now);
      else this.settle(id, 'timeout', null);
    }
    if (this.byId.size > 0) this.cancelSweep ??= this.clock.after(sweepMs, this.sweep);
  };
}
