import type { EntityManager } from 'typeorm';
import { invariant } from '@metad/foundation';
import type { CheckpointStore } from '../cqrs/checkpoint-store.js';
import { hasReached } from '../cqrs/checkpoint.js';
import { CheckpointMoved } from '../cqrs/event-subscription.js';
import { isBehindPeer } from '../typeorm/lock-watch.js';
import { positionOf, type FeedRow, type FeedName } from './model-state.js';
import type { ModelStore } from './model-store.js';
import { withCheckpoint } from './received.js';
import type { TableBuffer } from './tables/index.js';

export interface FeedTransaction {
  readonly manager: EntityManager;
  /** The row as the transaction has locked it. */
  readonly stored: FeedRow;
  /** The row as it will be written with the next checkpoint. */
  row: FeedRow;
}

/** Is called after a transaction has ended, with the row that it had locked as `before`. */
interface TransactionListener {
  onSaved(row: FeedRow, before: FeedRow): void;
  onFailed(before: FeedRow): Promise<void>;
}

const hasSameTables = (a: FeedRow, b: FeedRow): boolean =>
  a.generation === b.generation && a.checkpoint === b.checkpoint && a.lastRetry === b.lastRetry;

/**
 * Keeps the checkpoint of a feed in its row of the model's state, and keeps the feed's buffer true.
 *
 * The buffer outlasts a transaction only if that transaction has committed, and only until the next
 * one finds another generation, checkpoint or retry than this instance has written.
 */
export class FeedCheckpoints implements CheckpointStore {
  /** The row that this instance has last read or written. */
  latest: FeedRow | null = null;
  private open: FeedTransaction | null = null;
  /** The row that the buffer's contents belong to. */
  private buffered: FeedRow | null = null;

  constructor(
    private readonly name: FeedName,
    private readonly store: ModelStore,
    private readonly buffer: TableBuffer,
    private readonly listener: TransactionListener,
  ) {}

  get current(): FeedTransaction {
    invariant(this.open !== null, 'a read model is called only inside a transaction');
    return this.open;
  }

  async load(): Promise<string | null> {
    this.latest = this.open?.stored ?? (await this.store.read())[this.name];
    return this.latest.checkpoint;
  }

  /** Also returns false for a checkpoint after the feed's limit. */
  async save(name: string, checkpoint: string, before: string | null): Promise<boolean> {
    const { open } = this;
    if (open === null) {
      let isSaved = false;
      const work = async (): Promise<void> =>
        void (isSaved = await this.save(name, checkpoint, before));
      // The checkpoint only passes entries that the model ignores, as it does while the model is idle.
      await this.transaction(work, true);
      return isSaved;
    }
    const row = { ...withCheckpoint(open.row, checkpoint), failure: null, lost: null };
    if (open.stored.checkpoint !== before) return false;
    if (row.limit !== null && !hasReached(row.limit, positionOf(row))) return false;
    await this.store.write(open.manager, { [this.name]: row });
    open.row = row;
    return true;
  }

  async transaction(work: () => Promise<void>, isQuiet = false): Promise<void> {
    const { buffered, store, name } = this;
    this.buffered = null;
    const run = async (manager: EntityManager): Promise<FeedTransaction> => {
      const stored = (this.latest = await store.lock(manager, name));
      if (buffered === null || !hasSameTables(stored, buffered)) this.buffer.discard();
      const open = (this.open = { manager, stored, row: stored });
      await work().finally(() => (this.open = null));
      return open;
    };
    try {
      const { row, stored } = await store.transaction(run, store[name], isQuiet);
      this.buffered = row;
      this.latest = row;
      if (row !== stored) this.listener.onSaved(row, stored);
    } catch (error) {
      // The other instance reports its slow handler, and this one stands by.
      if (isBehindPeer(error)) throw new CheckpointMoved();
      // The transaction's own error is the one to report.
      if (this.latest !== null) await this.listener.onFailed(this.latest).catch(() => undefined);
      throw error;
    }
  }
}
