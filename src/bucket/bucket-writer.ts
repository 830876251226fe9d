import type { BucketWriterReport } from '@metad/contract';
import { backoffMs, PeriodicTask } from '@metad/foundation';
import type { BucketDeclaration } from '@metad/state-machine';
import type { Logger } from '../common/logger.js';
import { BucketError, type PassReason } from './bucket-error.js';
import { BucketPass, type PassHistory } from './bucket-pass.js';
import { defaultWriterSettings, type BucketPorts, type WriterSettings } from './bucket-ports.js';
import { compareBucket } from './compare-bucket.js';
import { formatTakeOverCommand } from './declaration-text.js';

type Status = Pick<BucketWriterReport, 'state' | 'reason'>;

/** The reasons for a failed pass after which the next pass probably succeeds. */
const REPAIRABLE: readonly PassReason[] = ['conflict', 'mismatch', 'reset', 'verification'];

/**
 * Runs one pass over a bucket after another. A new pass is the only repair: it serves alike for an
 * edited key, a purge, a restored stream, lost writes and a reset of the watch. A change of the leader
 * or of the kind's defaults starts one too, as does a timeout or an unexpected reply of JetStream.
 *
 * The writer's watches count towards the namespace's quota, and each pass takes a consumer of the stream.
 */
export class BucketWriter {
  /** The number of passes that this writer has started, by reason. */
  readonly passes = new Map<PassReason, number>();
  private readonly history: PassHistory = {
    index: null,
    highestSequence: 0,
    rewriteThrough: 0,
    isRebuildDue: false,
    purgesAllMarkers: false,
    statusRevision: 0,
    warning: null,
    confirmedAt: null,
  };
  private readonly verifications: PeriodicTask;
  private readonly startedAt: number;
  private status: Status = { state: 'filling', reason: null };
  /** Aborts the current pass, or the delay after it. */
  private current = new AbortController();
  private isStopped = false;
  private rebuilding: { done: Promise<void>; end: (error: Error | null) => void } | null = null;

  constructor(
    readonly declaration: BucketDeclaration,
    private readonly ports: BucketPorts,
    private readonly logger: Pick<Logger, 'info' | 'warn'>,
    private readonly settings: WriterSettings = defaultWriterSettings,
  ) {
    this.startedAt = ports.clock.now();
    const onError = (error: unknown): void => {
      const bucket = declaration.name;
      if (!this.isStopped) logger.warn({ bucket, err: error }, 'failed to verify a bucket');
    };
    const verify = (): Promise<void> => this.verify();
    this.verifications = new PeriodicTask(ports.clock, settings.verificationMs, verify, onError);
  }

  start(): void {
    if (this.isRestored()) {
      this.hold('it was declared before the cluster was restored');
      return;
    }
    this.verifications.start();
    void this.runPasses();
  }

  /** Starts no further write. Those that are on their way cannot harm another writer. */
  stop(): void {
    this.isStopped = true;
    void this.verifications.stop();
    const error = new BucketError('reset', "the bucket's writer has stopped or moved");
    this.current.abort(error);
    this.rebuilding?.end(error);
  }

  /** Starts a new pass at once. */
  restart(): void {
    if (this.isRestored()) return;
    this.setStatus({ state: 'filling', reason: null });
    this.current.abort(new BucketError('request', 'an operator has asked for a new pass'));
  }

  /** Writes every key again. Resolves when the result is confirmed, and throws if the writer fails. */
  async rebuild(purgesAllMarkers = false): Promise<void> {
    if (this.isRestored()) throw new BucketError('held', this.status.reason ?? '');
    this.history.isRebuildDue = true;
    this.history.purgesAllMarkers ||= purgesAllMarkers;
    this.restart();
    if (this.rebuilding === null) {
      let end: (error: Error | null) => void = () => undefined;
      const done = new Promise<void>((resolve, reject) => {
        end = (error) => {
          this.rebuilding = null;
          this.history.purgesAllMarkers = false;
          if (error === null) resolve();
          else reject(error);
        };
      });
      this.rebuilding = { done, end };
    }
    return this.rebuilding.done;
  }

  report(): BucketWriterReport {
    const { index, confirmedAt, warning } = this.history;
    const unconfirmedMs = this.ports.clock.now() - (confirmedAt ?? this.startedAt);
    return {
      ...this.status,
      keys: index?.keysWithValues ?? null,
      confirmedAt: confirmedAt === null ? null : new Date(confirmedAt).toISOString(),
      unconfirmedMs: Math.max(0, Math.round(unconfirmedMs)),
      ...(warning !== null && { warning }),
    };
  }

  private isRestored(): boolean {
    return this.declaration.incarnation !== this.ports.incarnation;
  }

  private async runPasses(): Promise<void> {
    const { clock } = this.ports;
    const { retryMsMin, retryMsMax } = this.settings;
    let reason: PassReason = 'start';
    let retries = 0;
    while (!this.isStopped) {
      this.passes.set(reason, (this.passes.get(reason) ?? 0) + 1);
      this.current = new AbortController();
      const { signal } = this.current;
      const startedAt = clock.monotonic();
      const error = await this.runPass(signal);
      if (this.isStopped) return;
      reason = error.reason;
      if (reason === 'request') continue;
      this.recordFailure(error);
      if (clock.monotonic() - startedAt >= retryMsMax) retries = 0;
      const retryMs = backoffMs({ baseMs: retryMsMin, capMs: retryMsMax }, retries);
      await this.waitUnlessAborted(retryMs, signal);
      retries += 1;
    }
  }

  /** Runs a pass, and returns the error that ended it. */
  private async runPass(signal: AbortSignal): Promise<BucketError> {
    const { declaration, history, ports, settings } = this;
    try {
      const pass = await BucketPass.prepare(declaration, history, ports, settings, signal);
      return await pass.run((problem) => {
        if (signal.aborted) return;
        this.setStatus({ state: problem === null ? 'live' : 'failing', reason: problem });
        this.rebuilding?.end(problem === null ? null : new BucketError('error', problem));
      });
    } catch (thrown) {
      const error = (signal.aborted ? signal.reason : thrown) as Error;
      return error instanceof BucketError ? error : new BucketError('error', error.message);
    }
  }

  private recordFailure(error: BucketError): void {
    const { reason, message } = error;
    if (reason === 'limit') this.history.index = null;
    // The first repairable error of a healthy bucket is routine, and a second in a row is not.
    if (REPAIRABLE.includes(reason) && this.status.reason === null) {
      this.setStatus({ state: 'filling', reason: message });
      return;
    }
    if (reason !== 'held') this.setStatus({ state: 'failing', reason: message });
    else this.hold(message);
    this.rebuilding?.end(error);
  }

  private hold(cause: string): void {
    const advice = `to write it from this cluster, run ${formatTakeOverCommand(this.declaration)}`;
    this.setStatus({ state: 'held', reason: `${cause}; ${advice}` });
  }

  private setStatus(status: Status): void {
    const { state, reason } = status;
    if (state === this.status.state && reason === this.status.reason) return;
    this.status = status;
    const bucket = this.declaration.name;
    if (reason === null) this.logger.info({ bucket }, `a bucket is ${state}`);
    else this.logger.warn({ bucket, reason }, `a bucket is ${state}`);
  }

  private waitUnlessAborted(ms: number, signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      if (signal.aborted) return resolve();
      const cancel = this.ports.clock.after(ms, resolve);
      signal.addEventListener('abort', () => {
        cancel();
        resolve();
      });
    });
  }

  /** Finds the damage that leaves the stream's sequence and message count as they should be. */
  private async verify(): Promise<void> {
    if (this.status.state !== 'live') return;
    const { current, declaration, ports, settings } = this;
    const options = { settings, hasWriter: true, signal: current.signal };
    const { equal, missing, changed, unexpected } = await compareBucket(
      declaration.name,
      ports,
      options,
    );
    if (equal) return;
    const message = `a verification found ${missing} missing, ${changed} changed and ${unexpected} unexpected keys`;
    current.abort(new BucketError('verification', message));
  }
}
