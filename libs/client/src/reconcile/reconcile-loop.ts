import { setMaxListeners } from 'node:events';
import type { RecordBody } from '@metad/contract';
import { rejectOnAbort } from '../call/abort.js';
import { fullIdOf } from '../compat/record-identity.js';
import type { CoordinationContext } from '../coordination/context.js';
import type { Leadership } from '../coordination/election.js';
import { toError } from '../coordination/errors.js';
import { checkBeforeReading } from '../coordination/lease.js';
import { isRuleViolation } from '../kinds/rule-violation.js';
import { DelayQueue } from './delay-queue.js';
import { ErrorWriter } from './error-writer.js';
import { HandlerCaller } from './handler-caller.js';
import type { ReconciledKind } from './reconciled-kind.js';
import { ReconcilerCaches } from './reconciler-caches.js';
import type {
  FailingRecord,
  KindReference,
  ReconcileContext,
  ReconcileHandler,
  ReconcileResult,
  ReconcilerOptions,
  ReconcilerStatus,
} from './reconciler-types.js';
import { isConflict, ResultWriter } from './result-writer.js';
import { UnsettledCalls } from './unsettled-calls.js';
import { WorkQueue, type Priority } from './work-queue.js';

const concurrencyDefault = 8;
const resyncMsDefault = 600_000;
const retryMsMin = 100;
const retryMsMax = 300_000;
/** The longest delay before a finalization that waits for the record's children is repeated. */
const childrenRetryMsMax = 30_000;
/** Losing a race with another writer is normal, and is reported only after this many failures. */
const quietRacesMax = 3;
/**
 * The number of times that watches may end the delay of a record that keeps failing. A failed call
 * may itself cause the watched change, for example by releasing what it had reserved.
 */
const immediateWakesMax = 3;
/** After those times, a watch only shortens the delay to this length. */
const wokenRetryMsMax = 10_000;
/** Calls that do no I/O would otherwise keep the event loop from renewing the leadership. */
const callsPerTurnMax = 64;

export interface ReconcilerDefinition {
  readonly kind: ReconciledKind;
  readonly options: ReconcilerOptions;
  readonly handler: ReconcileHandler;
  readonly report: (error: unknown, id?: string) => void;
  readonly closeSignal: AbortSignal;
  readonly isReconciled: (kind: KindReference) => Promise<boolean>;
}

interface Failure extends FailingRecord {
  /** The number of the consecutive failed calls that a watch had asked for. */
  readonly wakes: number;
  /** The monotonic time from which a watch may queue the record. */
  wakeableAt: number;
  isWoken: boolean;
}

/**
 * Schedules the calls of one period of leadership.
 *
 * Invariants:
 * - A record that needs calls is queued, running, deferred or delayed. No collection holds an id
 *   twice, or after its record and its call are gone.
 * - A record is not queued while its call runs, or while the cache lacks the last write to it.
 */
export class ReconcileLoop {
  private readonly stopping = new AbortController();
  private readonly signal: AbortSignal;
  private readonly caches: ReconcilerCaches;
  private readonly handlerCaller: HandlerCaller;
  private readonly resultWriter: ResultWriter;
  private readonly errorWriter: ErrorWriter;
  private readonly workQueue = new WorkQueue();
  private readonly delayQueue: DelayQueue<Priority>;
  private readonly running = new Set<string>();
  /** The running calls that have timed out or are inherited. `concurrency` does not count them. */
  private readonly overdue = new Set<string>();
  private readonly unsettledCalls: UnsettledCalls;
  /** The records that are due, but must wait for their running call or for the cache. */
  private readonly deferred = new Map<string, Priority>();
  private readonly failing = new Map<string, Failure>();
  private callsInTurn = 0;
  private wake = (): void => {};

  constructor(
    private readonly context: CoordinationContext,
    private readonly definition: ReconcilerDefinition,
    private readonly leadership: Leadership,
  ) {
    const { clock } = context.core;
    const { kind, options, handler, report } = definition;
    this.signal = checkBeforeReading(this.stopping.signal, () => leadership.signal.aborted);
    // Every write in flight listens to the signal.
    setMaxListeners(0, this.signal);
    leadership.signal.addEventListener('abort', () => this.stop(leadership.signal.reason));
    this.handlerCaller = new HandlerCaller(clock, handler, options.timeoutMs, this.signal);
    const scope = `${context.client.namespace}/${options.name}/${kind.name}`;
    this.unsettledCalls = new UnsettledCalls(context.core, scope);
    this.resultWriter = new ResultWriter(context, kind, this.signal);
    const cached = (id: string): RecordBody | null => this.caches.reconciled.get(id);
    this.errorWriter = new ErrorWriter(context, { kind, signal: this.signal, cached, report });
    this.delayQueue = new DelayQueue(clock, (id, priority) => this.enqueue(id, priority));
    this.caches = new ReconcilerCaches(context.client, kind.name, options, {
      onChange: (record, before) => {
        const id = fullIdOf((record ?? before) as RecordBody);
        this.errorWriter.observe(id);
        // The changes during a call are examined when the call ends.
        if (!this.running.has(id)) this.examine(id, before);
      },
      onMapped: (id) => this.enqueueOrDelay(id, 'changed'),
      onError: report,
      isReconciled: definition.isReconciled,
    });
  }

  get isIdle(): boolean {
    const pending = this.running.size + this.workQueue.size + this.deferred.size;
    return pending === 0 && this.errorWriter.isIdle && this.caches.isConnected;
  }

  status(): ReconcilerStatus {
    return {
      isLeader: !this.signal.aborted,
      queued: this.workQueue.size,
      running: this.running.size,
      oldestWaitMs: this.workQueue.oldestWaitMs(this.context.core.clock.monotonic()),
      failing: [...this.failing.values()].map(({ id, error, failures }) => ({
        id,
        error,
        failures,
      })),
    };
  }

  /**
   * Works until the leadership ends or a cache fails, waits for the running calls, and throws the
   * reason. All calls start here, so that `close()` can recognize them as the election's handler.
   */
  async run(): Promise<void> {
    const { caches, signal } = this;
    try {
      await rejectOnAbort(caches.ready(), signal);
      void caches.firstEnded().then((kind) => this.stop(new Error(`the watch of ${kind} ended`)));
      this.inheritCalls();
      this.enqueueAll();
      caches.startReporting();
      while (!signal.aborted || this.mustWaitForCalls) {
        const woken = new Promise<void>((resolve) => (this.wake = resolve));
        this.startCalls();
        await woken;
      }
      signal.throwIfAborted();
    } finally {
      this.delayQueue.stopTimer();
      this.errorWriter.stopTimers();
      await caches.close();
    }
  }

  /** Only `close()` waits for overdue calls. They must not keep the instance from leading again. */
  private get mustWaitForCalls(): boolean {
    return this.running.size > (this.definition.closeSignal.aborted ? 0 : this.overdue.size);
  }

  private inheritCalls(): void {
    for (const id of this.unsettledCalls.inherit((settled) => this.endCall(settled, null))) {
      this.running.add(id);
      this.markOverdue(id, new Error('a call of an earlier leadership has not finished'));
    }
  }

  private markOverdue(id: string, error: Error): void {
    this.overdue.add(id);
    this.caches.lookupTracker.end(id, null);
    // An overdue call also holds up the generations that followed its own.
    if (!this.signal.aborted) this.recordFailure(id, this.find(id), error);
    this.wake();
  }

  private stop(reason: unknown): void {
    this.stopping.abort(reason);
    this.wake();
  }

  /** Queues the initial pass, beginning with the records that changed while nobody was leading. */
  private enqueueAll(): void {
    for (const isUnfinished of [true, false]) {
      for (const record of this.caches.reconciled.all()) {
        if (this.definition.kind.isUnfinished(record) !== isUnfinished) continue;
        this.enqueue(fullIdOf(record), 'routine');
      }
    }
  }

  /** Returns the cached record, or null if it is gone or needs no further calls. */
  private find(id: string): RecordBody | null {
    const record = this.caches.reconciled.get(id);
    return record !== null && this.definition.kind.methodFor(record) !== null ? record : null;
  }

  /** Returns the cached record if it still has the generation of `seen`. */
  private findUnchanged(id: string, seen: RecordBody | null): RecordBody | null {
    const { kind } = this.definition;
    const record = this.find(id);
    return seen && record && kind.generationOf(record) === kind.generationOf(seen) ? record : null;
  }

  private enqueue(id: string, wanted: Priority): void {
    if (this.find(id) === null) return;
    const priority = this.deferred.get(id) === 'changed' ? 'changed' : wanted;
    this.delayQueue.delete(id);
    if (this.running.has(id) || this.resultWriter.isAheadOfCache(id)) {
      this.deferred.set(id, priority);
      return;
    }
    this.deferred.delete(id);
    this.workQueue.add(id, priority, this.context.core.clock.monotonic());
    this.wake();
  }

  /** Queues a record that has not changed itself, as early as its failures allow. */
  private enqueueOrDelay(id: string, priority: Priority): void {
    const failure = this.failing.get(id);
    if (failure === undefined || this.running.has(id)) return this.enqueue(id, priority);
    failure.isWoken = true;
    this.deferred.delete(id);
    this.delayQueue.set(id, priority, failure.wakeableAt - this.context.core.clock.monotonic());
  }

  /** Compares the cached record with an earlier state, and queues or forgets the record. */
  private examine(id: string, before: RecordBody | null): void {
    const { resultWriter, workQueue, delayQueue, deferred, failing } = this;
    const record = this.find(id);
    const isOwnWrite = record !== null && resultWriter.hasWritten(id, record);
    resultWriter.observe(id, record);
    const wasMissed = !resultWriter.isAheadOfCache(id) && this.caches.lookupTracker.end(id, record);
    if (wasMissed) deferred.set(id, 'changed');
    if (record === null) {
      for (const collection of [workQueue, delayQueue, deferred, failing]) collection.delete(id);
    } else if (!isOwnWrite && this.findUnchanged(id, before) === null) {
      failing.delete(id);
      this.enqueue(id, 'changed');
    } else if (deferred.has(id)) this.enqueueOrDelay(id, deferred.get(id) as Priority);
  }

  private startCalls(): void {
    const { concurrency = concurrencyDefault } = this.definition.options;
    while (
      this.running.size - this.overdue.size < concurrency &&
      this.callsInTurn < callsPerTurnMax
    ) {
      const next = this.signal.aborted ? null : this.workQueue.take();
      if (next === null) return;
      if (this.callsInTurn === 0) setImmediate(() => this.beginTurn());
      this.callsInTurn += 1;
      void this.process(next.id, next.priority);
    }
  }

  private beginTurn(): void {
    this.callsInTurn = 0;
    this.wake();
  }

  private async process(id: string, priority: Priority): Promise<void> {
    const record = this.find(id) as RecordBody;
    this.running.add(id);
    const reportSettled = this.unsettledCalls.add(id);
    this.caches.lookupTracker.begin(id, record);
    try {
      const result = await (this.resultWriter.hasUnsent(id)
        ? this.repeatWrites(id)
        : this.callAndWrite(id, record));
      if (result !== null) {
        this.errorWriter.clear(id, record);
        this.scheduleNextCall(id, priority, result);
      }
    } catch (error) {
      // A step `unchanged` that stops an outdated call has done its job.
      const isOutdated = isConflict(error) && this.findUnchanged(id, record) === null;
      if (!isOutdated && !this.signal.aborted) this.recordFailure(id, record, error);
    }
    if (!this.signal.aborted) this.scheduleRetry(id, priority);
    reportSettled();
    this.endCall(id, record);
  }

  private endCall(id: string, seen: RecordBody | null): void {
    this.running.delete(id);
    this.overdue.delete(id);
    if (!this.signal.aborted) this.examine(id, seen);
    this.wake();
  }

  /** A call follows unless the record is finalized, because a watch may have asked for one. */
  private async repeatWrites(id: string): Promise<ReconcileResult> {
    await this.resultWriter.send(id);
    return { requeueAfterMs: 0 };
  }

  /** Returns null if the call was aborted, or if the record has changed in the meantime. */
  private async callAndWrite(id: string, record: RecordBody): Promise<ReconcileResult | null> {
    const { kind } = this.definition;
    const context = {
      fence: this.leadership.fence,
      unchanged: kind.unchangedStep(id, record),
      cache: this.caches.createViews() as ReconcileContext['cache'],
    };
    const method = kind.methodFor(record) as keyof ReconcileHandler;
    const onTimeout = (error: Error): void => this.markOverdue(id, error);
    const result = await this.handlerCaller.call(method, record, context, onTimeout);
    const current = this.findUnchanged(id, record);
    if (result === null || current === null) return null;
    this.resultWriter.add(id, kind.generationOf(current), kind.writesFor(current, result));
    await this.resultWriter.send(id);
    return result;
  }

  private scheduleNextCall(id: string, priority: Priority, result: ReconcileResult): void {
    const { resyncMs = resyncMsDefault } = this.definition.options;
    const { requeueAfterMs = Infinity } = result;
    this.failing.delete(id);
    if (requeueAfterMs <= resyncMs) this.delayQueue.set(id, priority, requeueAfterMs);
    else this.delayQueue.set(id, 'routine', this.withJitter(resyncMs));
  }

  private scheduleRetry(id: string, priority: Priority): void {
    const failure = this.failing.get(id);
    if (failure === undefined) return;
    const delayMs = this.retryDelayMs(failure);
    const wokenDelayMs = failure.wakes < immediateWakesMax ? 0 : Math.min(delayMs, wokenRetryMsMax);
    failure.wakeableAt = this.context.core.clock.monotonic() + wokenDelayMs;
    this.delayQueue.set(id, priority, delayMs);
  }

  private recordFailure(id: string, seen: RecordBody | null, thrown: unknown): void {
    const previous = this.failing.get(id);
    const failures = (previous?.failures ?? 0) + 1;
    const wakes = previous?.isWoken === true ? previous.wakes + 1 : 0;
    const failure = { id, error: toError(thrown), failures, wakes, wakeableAt: 0, isWoken: false };
    this.failing.set(id, failure);
    const hasLostRace = isConflict(thrown) || isRuleViolation(thrown, 'capacity');
    if (hasLostRace && failures <= quietRacesMax) return;
    if (this.waitsForChildren(failure)) {
      if (seen !== null) this.errorWriter.clear(id, seen);
      return;
    }
    if (seen !== null) this.errorWriter.store(seen, failure);
    this.definition.report(failure.error, id);
  }

  private waitsForChildren({ id, error }: FailingRecord): boolean {
    return this.resultWriter.hasUnsent(id) && isRuleViolation(error, 'removed-without-dependents');
  }

  private retryDelayMs(failure: FailingRecord): number {
    const maxMs = this.waitsForChildren(failure) ? childrenRetryMsMax : retryMsMax;
    return this.withJitter(Math.min(retryMsMin * 2 ** (failure.failures - 1), maxMs));
  }

  /** Shortens a delay by up to half, so that records that were called together drift apart. */
  private withJitter(delayMs: number): number {
    return delayMs * (1 - this.context.core.random.fraction() / 2);
  }
}
