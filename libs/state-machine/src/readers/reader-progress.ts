import {
  formatReaderInstance,
  READER_LIMITS,
  type ClusterLogPosition,
  type ReaderStatus,
} from '@metad/contract';
import { reaches, withClockMargin } from './reader-rules.js';
import type { Registration } from './registration.js';

/** A position that covers every write that was acknowledged before the monotonic time `at`. */
export interface TimedPosition {
  readonly position: ClusterLogPosition;
  readonly at: number;
}

/** What a reader has last reported on one of its watches. */
export interface WatchReport {
  readonly position: ClusterLogPosition | null;
  readonly failure: string | undefined;
}

/** What a leader has learned about one registered reader. A new leader starts without it. */
export class ReaderProgress {
  /** Null until the first survey. */
  isConnected: boolean | null = null;
  /** True if the latest comparison has found the reader at the newest position. */
  isCurrent = false;
  /** The failure in the reader's newest report. */
  failure: string | undefined;
  private report: ClusterLogPosition | null = null;
  private connectedAt: number;
  private currentAt: number;
  /** The oldest position that the reader has missed. A slow reader may never reach the newest in time. */
  private missed: TimedPosition | null = null;
  private lapse: { readonly version: number; readonly seenAt: number } | null = null;

  constructor(now: number) {
    this.connectedAt = now;
    this.currentAt = now;
  }

  /** A reader never goes back behind a position that it has reported, so a report outlasts its watch. */
  hasReached(target: ClusterLogPosition): boolean {
    return reaches(this.report, target);
  }

  /** `reports` has one element for each of the reader's watches, of which it has two while it moves. */
  recordSurvey(reports: readonly (ClusterLogPosition | null)[], now: number): void {
    this.isConnected = reports.length > 0;
    if (this.isConnected) this.connectedAt = now;
    for (const report of reports)
      if (report !== null && !this.hasReached(report)) this.report = report;
  }

  /** Like `recordSurvey`, and also takes the failure of the newest report. */
  recordReports(reports: readonly WatchReport[], now: number): void {
    this.recordSurvey(
      reports.map(({ position }) => position),
      now,
    );
    for (const { position, failure } of reports)
      if (this.report !== null && reaches(position, this.report)) this.failure = failure;
  }

  /** Compares the reader with the newest position of its kind, which is null if it could not be read. */
  compare(newest: TimedPosition | null): void {
    const isReached = (one: TimedPosition | null): boolean =>
      one !== null && this.isConnected === true && this.hasReached(one.position);
    const reached = [newest, this.missed].find(isReached);
    this.isCurrent = isReached(newest);
    if (reached) this.currentAt = Math.max(this.currentAt, reached.at);
    if (reached || this.missed === null) this.missed = this.isCurrent ? null : newest;
  }

  isLapseDue({ maxStaleMs, isLapsed }: Registration, now: number): boolean {
    const isMissing = this.isConnected === false && now - this.connectedAt >= READER_LIMITS.lapseMs;
    return isMissing && maxStaleMs !== undefined && !isLapsed;
  }

  /** Starts timing a lapse, and returns true once the confirmations from before it have expired. */
  hasOutlastedLapse({ isLapsed, version, maxStaleMs = 0 }: Registration, now: number): boolean {
    if (!isLapsed) return false;
    if (this.lapse?.version !== version) this.lapse = { version, seenAt: now };
    return now - this.lapse.seenAt >= withClockMargin(maxStaleMs);
  }

  behindMs(now: number, isCurrent = this.isCurrent): number {
    return this.isConnected && isCurrent ? 0 : Math.ceil(now - this.currentAt);
  }

  describe(
    namespace: string,
    registration: Registration,
    now: number,
    isCurrent = this.isCurrent,
  ): ReaderStatus {
    const { kind, name, maxStaleMs = null } = registration;
    const connectedState = isCurrent ? 'current' : 'behind';
    const state = this.isConnected ? connectedState : 'missing';
    const behindMs = this.behindMs(now, isCurrent);
    const instance = formatReaderInstance(registration);
    const status = {
      namespace,
      kind,
      reader: name,
      instance,
      state,
      behindMs,
      maxStaleMs,
    } as const;
    return this.failure === undefined ? status : { ...status, failure: this.failure };
  }
}
