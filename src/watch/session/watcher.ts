import { ALL_NAMESPACES } from '@metad/contract';
import type { PartitionId } from '@metad/foundation';
import type { WatchFilter } from '@metad/kinds/queries';
import type { WatchSink } from '../watch-ports.js';
import { FlowControlWindow, type FlowControlLimits } from './watch-window.js';

/** A watcher's position in a partition in which it is still catching up. */
export interface CatchUpPosition {
  /** The log index up to which all matching events have been sent. */
  readonly cursor: number;
  /** The index of the last matching event, or the index at which the watch started. */
  readonly previous: number;
}

/**
 * One open watch. In each partition it is either live, receiving events from the hub as they are
 * applied, or behind, catching up from its own cursor. It buffers no messages: when its window is
 * full it falls behind, and the missed events are later read from the log.
 */
export class Watcher {
  readonly behind = new Map<PartitionId, CatchUpPosition>();
  /** The watcher's index in live partitions where it is ahead of the hub, to avoid duplicates. */
  private readonly ahead = new Map<PartitionId, number>();
  private readonly window: FlowControlWindow;
  private wake: (() => void) | null = null;
  private hasEnded = false;
  /** True while a catch-up is running for this watcher. */
  catchingUp = false;
  /** Removes the watcher from the queue of those waiting for a snapshot. */
  leaveQueue: () => void = () => undefined;
  /** The time of the watcher's last progress message, or of its start. */
  progressAt: number;
  /** Number of messages sent to this watcher. */
  messages = 0;

  constructor(
    readonly filter: WatchFilter,
    private readonly sink: WatchSink,
    private readonly now: () => number,
    limits?: FlowControlLimits,
  ) {
    this.window = new FlowControlWindow(limits);
    this.progressAt = now();
  }

  /** The namespace whose concurrency limits the watch counts against. */
  get namespace(): string {
    return this.filter.namespace ?? ALL_NAMESPACES;
  }

  get ended(): boolean {
    return this.hasEnded;
  }

  get hasRoom(): boolean {
    return this.window.isOpen;
  }

  /** True if the watcher is at the hub's position in every partition. */
  get isLiveEverywhere(): boolean {
    return this.behind.size === 0 && this.ahead.size === 0;
  }

  silenceMs(): number {
    return this.window.silenceMs(this.now());
  }

  /**
   * Returns true if the hub should send this entry. With a full window, the watcher falls behind.
   */
  takes(partition: PartitionId, index: number, previous: number): boolean {
    if (this.behind.has(partition)) return false;
    const skipped = this.ahead.get(partition);
    if (skipped !== undefined) {
      if (index <= skipped) return false;
      this.ahead.delete(partition);
    }
    if (this.window.isOpen) return true;
    this.behind.set(partition, { cursor: index - 1, previous });
    return false;
  }

  /** Switches a partition to live delivery, once the catch-up has reached or passed the hub. */
  becomeLive(partition: PartitionId, hubCursor: number): void {
    const { cursor = hubCursor } = this.behind.get(partition) ?? {};
    this.behind.delete(partition);
    if (cursor > hubCursor) this.ahead.set(partition, cursor);
  }

  /** Returns the watcher's index in a partition in which the hub is at `hubCursor`. */
  positionIn(partition: PartitionId, hubCursor: number): number {
    return (
      this.behind.get(partition)?.cursor ?? Math.max(this.ahead.get(partition) ?? 0, hubCursor)
    );
  }

  send(message: Uint8Array, mustMark = false): void {
    if (this.hasEnded) return;
    this.messages += 1;
    this.sink.send(message, this.window.sent(message.length, this.now(), mustMark));
  }

  answered(mark: number): void {
    this.window.answered(mark);
    if (this.window.isOpen) this.resume();
  }

  /** Resolves when the flow-control window has room again or the watch has ended. */
  untilRoom(): Promise<void> {
    if (this.hasEnded || this.window.isOpen) return Promise.resolve();
    return new Promise((resolve) => {
      this.wake = resolve;
    });
  }

  end(last: Uint8Array | null): void {
    if (this.hasEnded) return;
    if (last !== null) this.sink.send(last, null);
    this.hasEnded = true;
    this.behind.clear();
    this.ahead.clear();
    this.sink.close();
    this.resume();
  }

  private resume(): void {
    const { wake } = this;
    this.wake = null;
    wake?.();
  }
}
