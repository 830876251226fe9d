import { randomUUID } from 'node:crypto';
import { setTimeout as after } from 'node:timers/promises';
import type { EntityManager } from 'typeorm';
import { retryBackoffMs } from '../../call/backoff.js';
import { systemRandom } from '../../client-core.js';
import { HandlerCalls } from '../../cqrs/handler-calls.js';
import { isBehindPeer } from '../../typeorm/lock-watch.js';
import { BatchApplier } from '../batch-applier.js';
import type { FeedTransaction } from '../feed-checkpoints.js';
import { feedTitleOf } from '../model-definition.js';
import type { FeedDependencies } from '../model-dependencies.js';
import type { FeedRow, ModelState, ParkedNamespace, FeedName } from '../model-state.js';
import { isTransientRejection, type Rejection } from '../rejection.js';
import { TableBuffer } from '../tables/index.js';
import { WatchedCaller } from '../watched-caller.js';
import { CallTimeout, handlerTimeoutMsDefault } from './call-timeout.js';
import { afterFailure, findParked, withParked } from './parked-namespaces.js';

/** One transaction applies about this many parked events, because all other namespaces wait for it. */
const eventsPerRetry = 250;

/**
 * Applies the parked events of one feed, and releases a namespace with its last event. Every instance does
 * so, and the lock of the feed's row puts the retries and the feed's batches into one order.
 */
export class ParkedRetries {
  private readonly title: string;
  private readonly buffer: TableBuffer;
  private readonly calls: HandlerCalls;
  private readonly applier: BatchApplier;
  private readonly stopping = new AbortController();
  private readonly running: Promise<void>;
  /** Ends the wait for the next retry. */
  private pause = new AbortController();
  private parked: readonly ParkedNamespace[] = [];
  private skips: readonly string[] = [];
  /** The namespaces that were parked when this instance started. Its code may be mended, so it tries them at once. */
  private inherited: Set<string> | null = null;
  /** By namespace, the number of events that are applied entry by entry, because their batch has failed. */
  private readonly singleEvents = new Map<string, number>();
  /** The number of consecutive transactions that have failed. */
  private failures = 0;

  constructor(
    private readonly name: FeedName,
    private readonly dependencies: FeedDependencies,
  ) {
    const { model, store, handler, handlerLimits, logger, bufferBytesMax } = dependencies;
    this.title = feedTitleOf(model, name);
    this.buffer = new TableBuffer(store[name], { bytesMax: bufferBytesMax });
    this.calls = new HandlerCalls({ ...handlerLimits, title: this.title, logger });
    const timeout = new CallTimeout(this.buffer, model.handlerTimeoutMs ?? handlerTimeoutMsDefault);
    const caller = new WatchedCaller(this.calls, timeout, model, handler);
    this.applier = new BatchApplier(name, store, this.buffer, caller, dependencies);
    this.running = this.run();
  }

  stop(): Promise<void> {
    this.stopping.abort();
    this.pause.abort();
    return this.calls.finish(this.running);
  }

  observe(state: ModelState): void {
    const row = state[this.name];
    this.skips = state.model.skips;
    this.inherited ??= new Set(row.parked?.map(({ namespace }) => namespace));
    this.observeRow(row);
  }

  observeRow(row: FeedRow): void {
    this.parked = row.parked ?? [];
    for (const namespace of [...this.singleEvents.keys(), ...(this.inherited ?? [])]) {
      if (findParked(row, namespace) !== undefined) continue;
      this.singleEvents.delete(namespace);
      this.inherited?.delete(namespace);
    }
    if (this.parked.length > 0) this.pause.abort();
  }

  /** Returns the time until the next retry of a namespace, which is not positive if the retry is due. */
  private delayOf({ namespace, failure, retryAt }: ParkedNamespace): number {
    const mayBeMended = this.inherited?.has(namespace) === true || this.skips.includes(failure.key);
    return mayBeMended ? 0 : retryAt - Date.now();
  }

  private async run(): Promise<void> {
    const { signal: stopped } = this.stopping;
    while (!stopped.aborted) {
      const { signal } = (this.pause = new AbortController());
      const delays = this.parked.map((parked) => this.delayOf(parked));
      const pauseMs = Math.min(this.dependencies.backoff.capMs, ...delays);
      if (pauseMs > 0) await after(pauseMs, undefined, { signal }).catch(() => undefined);
      for (const parked of this.parked) {
        if (stopped.aborted || this.delayOf(parked) > 0) continue;
        await this.retry(parked.namespace).catch((error: unknown) => this.waitAfter(error));
      }
    }
  }

  private async retry(namespace: string): Promise<void> {
    const { name, singleEvents, dependencies } = this;
    const { store, logger } = dependencies;
    const work = async (manager: EntityManager): Promise<{ row: FeedRow; applied: number }> => {
      const stored = await store.lock(manager, name);
      const parked = findParked(stored, namespace);
      // Another instance may have made this retry.
      if (parked === undefined || this.delayOf(parked) > 0) return { row: stored, applied: 0 };
      const transaction = { manager, stored, row: stored };
      const applied = await this.applyFirstEvents(transaction, parked);
      await store.write(manager, { [name]: transaction.row });
      return { row: transaction.row, applied };
    };
    const { row, applied } = await store
      .transaction(work, store[name])
      .finally(() => this.buffer.discard());
    this.failures = 0;
    singleEvents.set(namespace, (singleEvents.get(namespace) ?? 0) - applied);
    if (applied > 0 && findParked(row, namespace) === undefined)
      logger.warn(`${this.title} has applied all parked events of the namespace ${namespace}`);
    this.observeRow(row);
    dependencies.onChanged(row);
  }

  /** Returns the number of events that have left the table. */
  private async applyFirstEvents(
    transaction: FeedTransaction,
    parked: ParkedNamespace,
  ): Promise<number> {
    const { applier, singleEvents } = this;
    const { manager } = transaction;
    const { namespace } = parked;
    const events = this.dependencies.store.parked[this.name];
    const isInherited = this.inherited?.delete(namespace) === true;
    const stored =
      isInherited || parked.failures > 0 ? await events.count(manager, namespace) : parked.events;
    const isSingle = parked.failures > 0 || (singleEvents.get(namespace) ?? 0) > 0;
    let count = 0;
    const apply = async (): Promise<Rejection | null> => {
      const taken = await events.take(manager, namespace, isSingle ? 1 : eventsPerRetry);
      count = taken.length;
      // A deferred constraint can still fail the commit, so a batch counts as failed until then.
      if (!isSingle) singleEvents.set(namespace, count);
      return applier.handle(transaction, taken, isSingle);
    };
    const isComplete = stored === parked.events;
    const rejection = isComplete ? await applier.undoIfRejected(transaction, apply) : null;
    if (count === 0) this.noteLoss(transaction, parked, isComplete ? 0 : stored);
    else if (rejection !== null) this.noteRejection(transaction, namespace, rejection);
    else {
      const next = { ...parked, events: parked.events - count, failures: 0, slowMs: 0, retryAt: 0 };
      // The checkpoint stays, so only `lastRetry` shows the feeds that their buffers are outdated.
      transaction.row = { ...withParked(transaction.row, next), lastRetry: randomUUID() };
    }
    return rejection === null ? count : 0;
  }

  private noteRejection(transaction: FeedTransaction, namespace: string, cause: Rejection): void {
    if (isTransientRejection(cause)) throw cause.error;
    if (!cause.isCertain) return;
    const next = afterFailure(transaction.row, namespace, cause, this.dependencies.backoff);
    transaction.row = withParked(transaction.row, next);
    // A slow failure stops all namespaces, and shows that the new code has not mended those of its kind.
    for (const other of next.slowMs > 0 ? this.parked : [])
      if (other.slowMs > 0) this.inherited?.delete(other.namespace);
    const waitMs = Math.max(0, next.retryAt - Date.now());
    this.applier.logRejection(
      cause,
      `failed in a parked namespace, and is retried in ${waitMs} ms`,
    );
  }

  private noteLoss(transaction: FeedTransaction, parked: ParkedNamespace, count: number): void {
    const { store, backoff } = this.dependencies;
    const { namespace, events } = parked;
    const message =
      `the table ${store.parked[this.name].table} has ${count} events of the namespace ${namespace}, but ` +
      `${events} were parked. Restore it together with the schema ${store.live.schema}, or rebuild the model`;
    const place = { record: null, position: null, namespace, key: '' };
    const failure = { ...place, message, time: new Date().toISOString() };
    const next = afterFailure(transaction.row, namespace, { failure, slowMs: 0 }, backoff);
    transaction.row = withParked(transaction.row, next);
    if (message !== parked.failure.message)
      this.dependencies.logger.error(`${this.title}: ${message}`);
  }

  private async waitAfter(error: unknown): Promise<void> {
    const { logger, backoff } = this.dependencies;
    const { signal } = this.stopping;
    // The other instance reports its slow handler.
    if (signal.aborted || isBehindPeer(error)) return;
    await this.reportFatalError().catch(() => undefined);
    this.failures += 1;
    logger.error(`${this.title} failed to retry its parked events: ${String(error)}`);
    const waitMs = retryBackoffMs(backoff, this.failures, systemRandom, 0);
    await after(waitMs, undefined, { signal }).catch(() => undefined);
  }

  /** Ends a job whose handler has written outside the scratch tables. */
  private async reportFatalError(): Promise<void> {
    const { fatalError } = this.applier;
    this.applier.fatalError = null;
    if (fatalError === null) return;
    await this.dependencies.store.update(['build'], ({ build }) =>
      build.parked === undefined ? {} : { build: { ...build, fatalError } },
    );
  }
}
