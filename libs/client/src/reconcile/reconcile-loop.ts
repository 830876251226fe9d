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
import { HandlerCaller } from './handler-caller.js';
import type { ReconciledKind } from './reconciled-kind.js';
import { ReconcilerCaches } from './reconciler-caches.js';
import type {
  FailingRecord,
  ReconcileContext,
  ReconcileHandler,
  ReconcileResult,
  ReconcilerOptions,
  ReconcilerStatus,
} from './reconciler-types.js';
import { isConflict, ResultWriter } from './result-writer.js';
import { WorkQueue, type Priority } from './work-queue.js';

const concurrencyDefault = 8;
const resyncMsDefault = 600_000;
const retryMsMin = 100;
const retryMsMax = 300_000;
/** The longest delay before a finalization that waits for the record's children is repeated. */
const childrenRetryMsMax = 30_000;
/** Losing a race with another writer is normal, and is reported only after this many failures. */
const quietRacesMax = 3;
/** Calls that do no I/O would otherwise keep the event loop from renewing the leadership. */
const callsPerTurnMax = 64;

export interface ReconcilerDefinition {
  readonly kind: ReconciledKind;
  readonly options: ReconcilerOptions;
  readonly handler: ReconcileHandler;
  readonly report: (error: unknown, id?: string) => void;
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
  private readonly workQueue = new WorkQueue();
  private readonly delayQueue: DelayQueue<Priority>;
  private readonly running = new Set<string>();
  /** The records that are due, but must wait for their running call or for the cache. */
  private readonly deferred = new Map<string, Priority>();
  private readonly failing = new Map<string, FailingRecord>();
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
    this.resultWriter = new ResultWriter(context, kind, this.signal);
    this.delayQueue = new DelayQueue(clock, (id, priority) => this.enqueue(id, priority));
    this.caches = new ReconcilerCaches(context.client, kind.name, options, {
      onChange: (record, before) => {
        const id = fullIdOf((record ?? before) as RecordBody);
        // The changes during a call are examined when the call ends.
        if (!this.running.has(id)) this.examine(id, before);
      },
      onMapped: (id) => this.enqueue(id, 'changed'),
      onError: report,
    });
  }

  get isIdle(): boolean {
    return this.running.size + this.workQueue.size + this.deferred.size === 0 && this.caches.isLive;
  }

  status(): ReconcilerStatus {
    return {
      isLeader: !this.signal.aborted,
      queued: this.workQueue.size,
      running: this.running.size,
      oldestWaitMs: this.workQueue.oldestWaitMs(this.context.core.clock.monotonic()),
      failing: [...this.failing.values()],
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
      this.enqueueAll();
      caches.startReporting();
      while (!signal.aborted || this.running.size > 0) {
        const woken = new Promise<void>((resolve) => (this.wake = resolve));
        this.startCalls();
        await woken;
      }
      signal.throwIfAborted();
    } finally {
      this.delayQueue.stopTimer();
      await caches.close();
    }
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
    } else if (deferred.has(id)) this.enqueue(id, 'routine');
  }

  private startCalls(): void {
    const { concurrency = concurrencyDefault } = this.definition.options;
    while (this.running.size < concurrency && this.callsInTurn < callsPerTurnMax) {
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
    this.caches.lookupTracker.begin(id, record);
    try {
      const result = await (this.resultWriter.hasUnsent(id)
        ? this.repeatWrites(id)
        : this.callAndWrite(id, record));
      if (result !== null) this.scheduleNextCall(id, priority, result);
    } catch (error) {
      // A step `unchanged` that stops an outdated call has done its job.
      const isOutdated = isConflict(error) && this.findUnchanged(id, record) === null;
      if (!isOutdated && !this.signal.aborted) this.recordFailure(id, error);
    }
    const failure = this.failing.get(id);
    if (failure !== undefined) this.delayQueue.set(id, priority, this.retryDelayMs(failure));
    this.running.delete(id);
    this.examine(id, record);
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
      cache: this.caches.get.bind(this.caches) as ReconcileContext['cache'],
    };
    const method = kind.methodFor(record) as keyof ReconcileHandler;
    const onTimeout = (error: Error): void => this.recordFailure(id, error);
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

  private recordFailure(id: string, thrown: unknown): void {
    const failures = (this.failing.get(id)?.failures ?? 0) + 1;
    const failure = { id, error: toError(thrown), failures };
    this.failing.set(id, failure);
    const hasLostRace = isConflict(thrown) || isRuleViolation(thrown, 'capacity');
    if (hasLostRace && failures <= quietRacesMax) return;
    if (!this.waitsForChildren(failure)) this.definition.report(failure.error, id);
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
