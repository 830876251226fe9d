import type { RecordBody } from '@metad/contract';
import { ERROR_FIELDS } from '@metad/kinds';
import { isTransient } from '../coordination/errors.js';
import { DelayQueue } from './delay-queue.js';
import type { ReconciledKind, StoredError } from './reconciled-kind.js';
import type { ReconcilerDependencies } from './reconciler-dependencies.js';
import type { FailingRecord } from './reconciler-types.js';
import type { RecordKeys } from './record-keys.js';
import { isConflict } from './result-writer.js';
import { WorkQueue } from './work-queue.js';

/** The shortest time between two errors that are stored for one generation of a record. */
const errorIntervalMsMin = 10_000;
const writesPerSecondMax = 50;
const writesInFlightMax = 16;
const messageCharsMax = ERROR_FIELDS.lastError.fields.message.maxLength;

/** What `lastError` should be in one generation of a record. */
interface Report {
  readonly generation: unknown;
  /** Null after a success. */
  error: StoredError | null;
  /** The monotonic time from which the next error may be stored. */
  allowedAt: number;
  /** True if the record may have an error of this writer, even if the cache shows none. */
  mayBeStored: boolean;
}

interface ErrorWriterOptions {
  readonly kind: ReconciledKind;
  readonly keys: RecordKeys;
  readonly signal: AbortSignal;
  readonly cached: (key: string) => RecordBody | null;
  readonly report: (error: unknown, key: string) => void;
}

/**
 * Keeps `lastError` in step with the outcome of each record's latest call. It works beside the calls,
 * so its limits and failures change no backoff. A record has at most one write in flight, and a
 * newer outcome replaces one that is still waiting.
 */
export class ErrorWriter {
  private readonly reports = new Map<string, Report>();
  private readonly delayQueue: DelayQueue<true>;
  private readonly due: WorkQueue;
  /** The records that are due, but must wait for their write in flight. */
  private readonly deferred = new Set<string>();
  private readonly inFlight = new Set<string>();
  private writesInSecond = 0;
  private cancelSecond = (): void => {};

  constructor(
    private readonly context: ReconcilerDependencies,
    private readonly options: ErrorWriterOptions,
  ) {
    this.due = new WorkQueue(options.keys, writesInFlightMax);
    this.delayQueue = new DelayQueue(context.core.clock, (key) => this.schedule(key, 0));
  }

  get isIdle(): boolean {
    return this.inFlight.size === 0;
  }

  /** Stores the failure of a call that received `seen`. */
  store(seen: RecordBody, { error, failures: attempts }: Omit<FailingRecord, 'id'>): void {
    const key = this.options.keys.keyOf(seen);
    const { clock } = this.context.core;
    const report = this.reportFor(key, seen);
    if (report === null) return;
    report.error = { message: messageOf(error), at: new Date(clock.now()).toISOString(), attempts };
    this.schedule(key, report.allowedAt - clock.monotonic());
  }

  /** Removes this reconciler's error after a successful call that received `seen`. */
  clear(key: string, seen: RecordBody): void {
    if (!this.reports.has(key) && !this.options.kind.hasOwnError(seen)) return;
    const report = this.reportFor(key, seen);
    if (report === null) return;
    report.error = null;
    this.schedule(key, 0);
  }

  /** Forgets a record that is gone or has a new generation, which begins without an error. */
  observe(key: string): void {
    const report = this.reports.get(key);
    if (report === undefined || this.hasGeneration(key, report.generation)) return;
    for (const collection of [this.reports, this.due, this.deferred, this.delayQueue])
      collection.delete(key);
  }

  stopTimers(): void {
    this.delayQueue.stopTimer();
    this.cancelSecond();
  }

  private hasGeneration(key: string, generation: unknown): boolean {
    return generation !== undefined && this.options.cached(key)?.data['generation'] === generation;
  }

  private reportFor(key: string, { data: { generation } }: RecordBody): Report | null {
    if (!this.options.kind.storesErrors || !this.hasGeneration(key, generation)) return null;
    const report = this.reports.get(key) ?? {
      generation,
      error: null,
      allowedAt: -Infinity,
      mayBeStored: false,
    };
    this.reports.set(key, report);
    return report;
  }

  private schedule(key: string, delayMs: number): void {
    if (this.options.signal.aborted) return;
    this.delayQueue.delete(key);
    if (delayMs > 0) {
      this.due.delete(key);
      this.deferred.delete(key);
      this.delayQueue.set(key, true, delayMs);
    } else if (this.inFlight.has(key)) this.deferred.add(key);
    else this.due.add(key, 'routine', this.context.core.clock.monotonic());
    this.startWrites();
  }

  private startWrites(): void {
    const { signal } = this.options;
    while (this.writesInSecond < writesPerSecondMax && this.inFlight.size < writesInFlightMax) {
      const next = signal.aborted ? null : this.due.take();
      if (next === null) return;
      if (!this.startWrite(next.key)) this.due.release(next.key);
    }
  }

  /** Returns false if the record needs no write. */
  private startWrite(key: string): boolean {
    const { kind, cached } = this.options;
    const [report, record] = [this.reports.get(key), cached(key)];
    if (!report || !record || record.data['generation'] !== report.generation) return false;
    if (report.error === null && !report.mayBeStored && !kind.hasOwnError(record)) return false;
    this.countWrite();
    this.inFlight.add(key);
    void this.write(key, record, report).finally(() => {
      this.inFlight.delete(key);
      this.due.release(key);
      if (this.deferred.delete(key)) this.schedule(key, 0);
      else this.startWrites();
    });
    return true;
  }

  private countWrite(): void {
    if (this.writesInSecond++ > 0) return;
    this.cancelSecond = this.context.core.clock.after(1_000, () => {
      this.writesInSecond = 0;
      this.startWrites();
    });
  }

  private async write(key: string, record: RecordBody, report: Report): Promise<void> {
    const { core } = this.context;
    const { kind, keys, signal } = this.options;
    const { error } = report;
    if (error !== null) report.allowedAt = core.clock.monotonic() + errorIntervalMsMin;
    report.mayBeStored = error !== null;
    try {
      const { command, data, expect } = kind.errorWrite(record, error);
      await keys.clientFor(key).command(command, data, { expect, brief: true, signal });
    } catch (cause) {
      if (signal.aborted || isConflict(cause)) return;
      if (!isTransient(cause)) this.options.report(cause, key);
      else if (!this.deferred.has(key)) this.schedule(key, errorIntervalMsMin);
    }
  }
}

/** Returns a text that the field accepts. Stacks and causes are never stored. */
function messageOf({ message, name }: Error): string {
  const text = (message || name || 'Error').slice(0, 2 * messageCharsMax + 1);
  const characters = [...text.replace(/[\p{Cc}\p{Cs}]/gu, ' ')];
  if (characters.length <= messageCharsMax) return characters.join('');
  return `${characters.slice(0, messageCharsMax - 1).join('')}…`;
}
