import type { BatchMessage } from '../cqrs/batch-handler.js';
import { HandlerFailure } from '../cqrs/handler-failure.js';
import type { FeedName, FeedTransaction } from './feed-checkpoints.js';
import { createBuildRow, recordBatch, skipKeyOf } from './feed-row.js';
import type { ModelCaller } from './model-caller.js';
import type { FeedRow } from './model-state.js';
import type { ModelStore } from './model-store.js';
import type { TableBuffer } from './tables/index.js';

type Failure = NonNullable<FeedRow['failure']>;

/** The state keeps this much of an error's message. */
const errorLengthMax = 1_000;
const firstSkippedMax = 10;

/** Passes the batches of one feed to the model, and writes the rows that it puts. */
export class BatchApplier {
  /** The failure of the latest entry that was repeated alone, or null if no handler failed in it. */
  failure: Failure | null = null;

  constructor(
    private readonly name: FeedName,
    private readonly store: ModelStore,
    private readonly buffer: TableBuffer,
    private readonly caller: ModelCaller,
  ) {}

  async apply(
    transaction: FeedTransaction,
    messages: readonly BatchMessage[],
    isRepeated: boolean,
  ): Promise<void> {
    const restartAt = messages.findLastIndex(({ event }) => event === 'restart');
    if (restartAt >= 0) await this.emptyTables(transaction);
    const rest = messages.slice(restartAt + 1);
    this.failure = null;
    if (isRepeated) await this.callOrSkip(transaction, rest);
    else await this.call(transaction, rest, false);
    transaction.row = recordBatch(transaction.row, rest);
  }

  private async emptyTables(transaction: FeedTransaction): Promise<void> {
    const { store, buffer } = this;
    const { model, live } = await store.readIn(transaction.manager);
    // The runner stops this feed as soon as it has read the state too.
    if (model.job === null) throw new Error('the job has ended');
    await store.emptyBuildTables(transaction.manager);
    buffer.discard();
    buffer.markEmpty();
    transaction.row = createBuildRow(live);
  }

  /** A skipped entry is tried like any other, because the model's code may have been corrected since. */
  private async callOrSkip(
    transaction: FeedTransaction,
    entry: readonly BatchMessage[],
  ): Promise<void> {
    const { manager, row } = transaction;
    const { skips } = (await this.store.readIn(manager)).model;
    if (skips.length === 0) return this.call(transaction, entry, true);
    await manager.query('SAVEPOINT metad_entry');
    try {
      await this.call(transaction, entry, true);
    } catch (error) {
      if (!(error instanceof HandlerFailure) || this.failure === null) throw error;
      const { key, ...skipped } = this.failure;
      if (!skips.includes(key)) throw error;
      await manager.query('ROLLBACK TO SAVEPOINT metad_entry');
      this.buffer.discard();
      this.failure = null;
      const firstSkipped = [...row.firstSkipped, skipped].slice(0, firstSkippedMax);
      transaction.row = { ...row, skippedEntries: row.skippedEntries + 1, firstSkipped };
    }
  }

  private async call(
    { manager }: FeedTransaction,
    messages: readonly BatchMessage[],
    writesAtOnce: boolean,
  ): Promise<void> {
    const { buffer, caller } = this;
    buffer.begin(manager, writesAtOnce);
    try {
      for (const message of messages) {
        if (message.event === 'restart' || message.event === 'snapshot-end') continue;
        try {
          await caller.call(message, buffer, this.name === 'build');
          if (writesAtOnce || buffer.isFull) await buffer.flush();
        } catch (cause) {
          const failure = caller.failure(message, cause);
          if (writesAtOnce) this.failure = describeFailure(failure, skipKeyOf(message));
          throw failure;
        }
      }
      await buffer.flush();
    } finally {
      buffer.end();
    }
  }
}

const describeFailure = ({ message, place }: HandlerFailure, key: string): Failure => ({
  message: message.slice(0, errorLengthMax),
  time: new Date().toISOString(),
  record: place.record ?? null,
  position: place.position ?? null,
  key,
});
