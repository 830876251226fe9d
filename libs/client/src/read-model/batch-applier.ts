import type { LoggerService } from '@nestjs/common';
import type { EntityManager } from 'typeorm';
import { escapeControlCharacters, invariant } from '@metad/foundation';
import type { BatchMessage } from '../cqrs/batch-handler.js';
import { CheckpointMoved } from '../cqrs/event-subscription.js';
import type { HandlerFailure } from '../cqrs/handler-failure.js';
import { attemptEntry, type EntryTransaction, type Fault } from './entry-attempt.js';
import { namedRecordsMax } from './erased-reports.js';
import type { FeedName, FeedTransaction } from './feed-checkpoints.js';
import { isAppliedErasure } from './feed-messages.js';
import { createBuildRow, recordBatch } from './feed-row.js';
import { recordOf, type ModelCaller, type RecordMessage } from './model-caller.js';
import type { ModelDefinition } from './model-definition.js';
import type { FeedRow } from './model-state.js';
import type { ModelStore } from './model-store.js';
import { OutsideWrites } from './outside-writes.js';
import type { ReadModelError } from './read-model-handle.js';
import { failureKeyOf, isSkipped, splitIntoCommands, type Command } from './skips.js';
import { isConflict, type TableBuffer, type WriteMode } from './tables/index.js';

type Failure = NonNullable<FeedRow['failure']>;

interface Reporting {
  readonly model: Pick<ModelDefinition, 'title' | 'over'>;
  readonly logger: Pick<LoggerService, 'warn'>;
}

/** The state keeps this much of an error's message. */
const errorLengthMax = 1_000;
const firstSkippedMax = 10;

const isOfRecord = (message: BatchMessage): message is RecordMessage =>
  message.event !== 'restart' && message.event !== 'snapshot-end';

/** Passes the batches of one feed to the model, and writes the rows that it puts. */
export class BatchApplier {
  /** The failure of the latest entry that was repeated alone, or null if no handler failed in it. */
  failure: Failure | null = null;
  /** The reason why the latest batch must end the job, or null. */
  fatalError: string | null = null;
  private readonly outsideWrites: OutsideWrites;

  constructor(
    private readonly name: FeedName,
    private readonly store: ModelStore,
    private readonly buffer: TableBuffer,
    private readonly caller: ModelCaller,
    private readonly reporting: Reporting,
  ) {
    const { model, logger } = reporting;
    this.outsideWrites = new OutsideWrites(store[name].schema, model.title, logger);
  }

  async apply(
    transaction: FeedTransaction,
    messages: readonly BatchMessage[],
    isRepeated: boolean,
  ): Promise<void> {
    if (messages.some((message) => isAppliedErasure(message, transaction.row)))
      throw new CheckpointMoved();
    const restartAt = messages.findLastIndex(({ event }) => event === 'restart');
    if (restartAt >= 0) await this.emptyTables(transaction);
    const rest = messages.slice(restartAt + 1);
    const { handlerStatements } = this.buffer;
    this.failure = null;
    if (isRepeated) await this.callOrSkip(transaction, rest.filter(isOfRecord));
    else {
      const fault = await this.call(transaction.manager, rest, 'batched');
      if (fault !== null) throw this.caller.failure(fault.message, fault.cause);
    }
    await this.store.namespaces?.record(transaction.manager, this.name, rest);
    transaction.row = recordBatch(transaction.row, rest, this.reporting.model.over);
    if (this.buffer.handlerStatements === handlerStatements) return;
    if (this.name === 'live') return this.outsideWrites.record(transaction);
    this.fatalError = await this.outsideWrites.findJobError(transaction.manager);
    if (this.fatalError !== null) throw new Error(this.fatalError);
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

  /** A skipped command is tried like any other, because the model's code may have been corrected since. */
  private async callOrSkip(
    transaction: FeedTransaction,
    messages: readonly RecordMessage[],
  ): Promise<void> {
    const { skips } = (await this.store.readIn(transaction.manager)).model;
    const { over } = this.reporting.model;
    const entry = splitIntoCommands(messages);
    const entryTransaction = await this.beginEntry(transaction.manager);
    const passed = new Map<Command, ReadModelError>();
    for (let rest = messages; ;) {
      const fault = await attemptEntry(entryTransaction, rest);
      if (fault === null) return this.recordPassed(transaction, passed);
      const command = entry.find((one) => one.includes(fault.message));
      invariant(command !== undefined, 'every message of an entry belongs to a command');
      const failure = this.caller.failure(fault.message, fault.cause);
      const error = describeFailure(failure, command);
      if (!isSkipped(skips, command, entry)) {
        const key = failureKeyOf(fault.message, entry, over);
        this.failure = { ...error, key, ...(isConflict(fault.cause) && { isConflict: true }) };
        throw failure;
      }
      await entryTransaction.undo();
      passed.set(command, error);
      rest = rest.filter((message) => !command.includes(message));
    }
  }

  private async beginEntry(manager: EntityManager): Promise<EntryTransaction> {
    await manager.query('SAVEPOINT metad_entry');
    return {
      manager,
      call: (...args) => this.call(manager, ...args),
      undo: async () => {
        await manager.query('ROLLBACK TO SAVEPOINT metad_entry');
        this.buffer.discard();
      },
    };
  }

  private recordPassed(
    transaction: FeedTransaction,
    passed: ReadonlyMap<Command, ReadModelError>,
  ): void {
    if (passed.size === 0) return;
    const { model, logger } = this.reporting;
    const owner = this.name === 'live' ? model.title : `the job of ${model.title}`;
    for (const [command, { position, namespace }] of passed) {
      const records = recordsOf(command).map(({ kind, id }) => `${kind} ${id}`);
      const listed = escapeControlCharacters(records.join(', '));
      const place = namespace === undefined ? '' : ` in namespace ${namespace}`;
      logger.warn(`${owner} skips the change of ${listed}${place} at position ${position}`);
    }
    const { row } = transaction;
    const firstSkipped = [...row.firstSkipped, ...passed.values()].slice(0, firstSkippedMax);
    transaction.row = { ...row, skippedEntries: row.skippedEntries + 1, firstSkipped };
  }

  private async call(
    manager: EntityManager,
    messages: readonly BatchMessage[],
    mode: WriteMode,
    afterEach?: (message: RecordMessage) => Promise<void>,
  ): Promise<Fault | null> {
    const { buffer, caller } = this;
    let current: RecordMessage | null = null;
    let isAtEnd = false;
    buffer.begin(manager, mode);
    try {
      for (const message of messages) {
        if (!isOfRecord(message)) continue;
        buffer.origin = current = message;
        await caller.call(message, buffer, this.name === 'build');
        if (buffer.isFlushDue) await buffer.flush();
        if (afterEach !== undefined) await afterEach(message);
      }
      isAtEnd = true;
      await buffer.flush();
      return null;
    } catch (cause) {
      const message = (buffer.rejectedOrigin as RecordMessage | null) ?? current;
      if (message === null) throw cause;
      return { message, cause, isAtEnd };
    } finally {
      buffer.end();
    }
  }
}

function recordsOf(command: Command): { kind: string; id: string }[] {
  const records = command.map(recordOf);
  return [...new Map(records.map((record) => [`${record.kind}/${record.id}`, record])).values()];
}

function describeFailure({ message, place }: HandlerFailure, command: Command): ReadModelError {
  const records = recordsOf(command).slice(0, namedRecordsMax);
  return {
    message: message.slice(0, errorLengthMax),
    time: new Date().toISOString(),
    record: place.record ?? null,
    position: place.position ?? null,
    ...(place.namespace && { namespace: place.namespace }),
    ...(records.length > 1 && { records }),
  };
}
