import { parseLogPosition, type RecordBody } from '@metad/contract';
import { delay, type Clock, type PartitionId } from '@metad/foundation';
import { toNestedRecord } from '@metad/kinds';
import type { Watcher, WatchService, WatchSink } from '../watch/index.js';
import { BucketError } from './bucket-error.js';
import type { BucketMapping } from './bucket-mapping.js';

/** A batch has at most this many keys. */
export const batchKeysMax = 256;
/** A confirmation fails if the watch has not reached the leaders' indexes within this time. */
const catchUpMsMax = 5_000;
const catchUpCheckMs = 10;

export type Confirmation =
  /** This batch and the earlier ones contain every write that was acknowledged before the time. */
  { readonly confirmedAt: number } | { readonly problem: string };

export interface FeedBatch {
  /** The newest value of each changed key, or null if the key must be deleted. */
  readonly values: Map<string, string | null>;
  /** True for the last batch of the snapshot. Later batches contain changes. */
  endsSnapshot: boolean;
  confirmation: Confirmation | null;
}

type WatchMessage =
  | { readonly event: 'snapshot'; readonly record: RecordBody }
  | {
      readonly event: 'change';
      readonly record: RecordBody | null;
      readonly before?: RecordBody;
      readonly left?: true;
    }
  | { readonly event: 'reset'; readonly reason: string }
  | { readonly event: 'snapshot-end' | 'progress' };

type QueueItem = { readonly message: Uint8Array; readonly mark: number | null } | Confirmation;

export interface FeedPorts {
  readonly watches: Pick<WatchService, 'close' | 'positionOf'>;
  readonly clock: Clock;
  /** Returns, by partition, an index that covers every write acknowledged before the call. */
  readonly readIndexes: (watcher: Watcher) => Promise<ReadonlyMap<PartitionId, number>>;
}

/**
 * Presents a watch inside the node as batches of keys and values.
 *
 * A message is acknowledged only when its batch is taken. The watch's flow control therefore limits
 * the queue, and a writer that waits for JetStream falls behind in the log like any slow watcher.
 */
export class BucketFeed implements WatchSink {
  private watcher: Watcher | null = null;
  private readonly queue: QueueItem[] = [];
  private endedBy: BucketError | null = null;
  private wake: () => void = () => undefined;
  private cancelConfirmation: () => void = () => undefined;

  constructor(
    private readonly mapping: BucketMapping,
    private readonly ports: FeedPorts,
  ) {}

  /** Connects the feed to the watch that was opened with it as the sink. */
  attach(watcher: Watcher): void {
    this.watcher = watcher;
  }

  send(message: Uint8Array, mark: number | null): void {
    this.enqueue({ message, mark });
  }

  /** Called by the watch after its last message. */
  close(): void {
    const last = this.queue.at(-1);
    const message = last && 'message' in last ? parse(last.message) : null;
    const reason = message?.event === 'reset' ? message.reason : 'CLOSED';
    this.end(new BucketError('reset', `the watch of the records has ended (${reason})`));
  }

  /** Closes the watch. `take` and `next` then throw the first error that was passed here. */
  end(error = new BucketError('reset', 'the watch of the records was closed')): void {
    if (this.endedBy !== null) return;
    this.endedBy = error;
    this.queue.length = 0;
    this.cancelConfirmation();
    if (this.watcher !== null) this.ports.watches.close(this.watcher);
    this.wake();
  }

  /** Waits for a message or a confirmation, and returns the next batch. */
  async next(): Promise<FeedBatch> {
    if (this.queue.length === 0 && this.endedBy === null) {
      await new Promise<void>((resolve) => (this.wake = resolve));
      // The node first replies to the commands of its current round, whose changes join the batch.
      await new Promise(setImmediate);
    }
    return this.take();
  }

  /** Returns what has arrived so far, which may be nothing. */
  take(): FeedBatch {
    if (this.endedBy !== null) throw this.endedBy;
    const batch: FeedBatch = { values: new Map(), endsSnapshot: false, confirmation: null };
    let taken = 0;
    let newestMark: number | null = null;
    for (const item of this.queue) {
      taken += 1;
      if ('message' in item) {
        this.addMessage(batch, parse(item.message));
        newestMark = item.mark ?? newestMark;
      } else batch.confirmation = item;
      if (batch.endsSnapshot || batch.confirmation || batch.values.size === batchKeysMax) break;
    }
    this.queue.splice(0, taken);
    if (newestMark !== null) this.watcher?.answered(newestMark);
    return batch;
  }

  /** Makes a later batch carry a confirmation. Call this method only after the snapshot has ended. */
  requestConfirmation(afterMs: number): void {
    if (this.endedBy !== null) return;
    this.cancelConfirmation = this.ports.clock.after(afterMs, () => {
      this.confirm().then(
        (confirmation) => this.enqueue(confirmation),
        (error: Error) => this.enqueue({ problem: error.message }),
      );
    });
  }

  private async confirm(): Promise<Confirmation> {
    const { clock, watches, readIndexes } = this.ports;
    const watcher = this.watcher as Watcher;
    const confirmedAt = Math.floor(clock.now());
    const wanted = [...(await readIndexes(watcher))];
    const endsAt = clock.monotonic() + catchUpMsMax;
    while (clock.monotonic() < endsAt) {
      const position = watches.positionOf(watcher);
      if (position === null) break;
      const sent = parseLogPosition(position).indexes;
      if (wanted.every(([partition, index]) => (sent.get(partition) ?? 0) >= index))
        return { confirmedAt };
      await delay(clock, catchUpCheckMs);
    }
    return { problem: `the records' watch has not caught up within ${catchUpMsMax} ms` };
  }

  private enqueue(item: QueueItem): void {
    if (this.endedBy !== null) return;
    this.queue.push(item);
    this.wake();
  }

  private addMessage(batch: FeedBatch, message: WatchMessage): void {
    if (message.event === 'snapshot-end') batch.endsSnapshot = true;
    if (message.event !== 'snapshot' && message.event !== 'change') return;
    // The id comes from a record, because the flat form shortens the id of a change.
    const known = message.event === 'change' ? (message.record ?? message.before) : message.record;
    if (known === undefined) return;
    const record = toNestedRecord(known);
    const isGone = message.event === 'change' && (message.record === null || message.left === true);
    batch.values.set(this.mapping.keyOf(record.id), isGone ? null : this.mapping.valueOf(record));
  }
}

const decoder = new TextDecoder();
const parse = (message: Uint8Array): WatchMessage =>
  JSON.parse(decoder.decode(message)) as WatchMessage;
