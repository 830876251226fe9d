import { asLogIndex } from '@metad/foundation';
import type { Clock, LogIndex } from '@metad/foundation';
import type { Entry } from '../../core/index.js';
import type { LogEntryArchive } from '../archive-port.js';
import type { PartitionLog } from './partition/partition-log.js';

const RUN_BYTES = 256 * 1024;
const RETRY_MS = 5000;

/** Called when the entries up to `upTo` are archived and can be removed from the log. */
type Release = (log: PartitionLog, upTo: LogIndex) => void;

/** A request to archive a partition's entries up to `upTo`. */
interface ArchiveRequest {
  readonly upTo: LogIndex;
  /** The log's restart count when the request was made. A later restart voids the request. */
  readonly restarts: number;
}

/**
 * Copies committed entries to the archive before they are removed from the log. It works in the
 * background, one partition at a time, and merges repeated requests for a waiting partition.
 * Entries stay in the log until they are archived, so a full archive disk costs log space but never
 * loses entries.
 */
export class Archiver {
  private readonly wanted = new Map<PartitionLog, ArchiveRequest>();
  private running: Promise<void> | null = null;
  private cancelRetry: (() => void) | null = null;
  private closed = false;
  /** The error that made the last archiving attempt fail, or null if the attempt succeeded. */
  fault: string | null = null;

  constructor(
    private readonly archive: LogEntryArchive,
    private readonly clock: Clock,
    private readonly release: Release,
  ) {}

  enqueue(log: PartitionLog, upTo: LogIndex): void {
    this.wanted.set(log, { upTo, restarts: log.restarts });
    this.wake();
  }

  async close(): Promise<void> {
    this.closed = true;
    this.cancelRetry?.();
    while (this.running !== null) await this.running;
  }

  private wake(): void {
    if (this.closed || this.cancelRetry !== null) return;
    this.running ??= this.run().finally(() => {
      this.running = null;
    });
  }

  private async run(): Promise<void> {
    for (;;) {
      const next = this.wanted.entries().next();
      if (next.done === true || this.closed) return;
      const [log, request] = next.value;
      this.wanted.delete(log);
      try {
        if (request.restarts === log.restarts) await this.archiveUpTo(log, request);
        this.fault = null;
      } catch (fault) {
        this.fault = fault instanceof Error ? fault.message : String(fault);
        if (!this.wanted.has(log)) this.wanted.set(log, request);
        this.retryLater();
        return;
      }
    }
  }

  private retryLater(): void {
    this.cancelRetry = this.clock.after(RETRY_MS, () => {
      this.cancelRetry = null;
      void Promise.resolve(this.running).then(() => this.wake());
    });
  }

  private async archiveUpTo(log: PartitionLog, request: ArchiveRequest): Promise<void> {
    const { upTo, restarts } = request;
    const start = log.firstIndex();
    const archived = this.archive
      .ranges(log.partition)
      .find(({ first, last }) => first <= start && start <= last);
    const from = archived === undefined ? start : asLogIndex(archived.last + 1);
    if (from <= upTo) await this.archive.write(log.partition, this.runs(log, from, request));
    if (restarts === log.restarts && start !== log.firstIndex()) {
      // A purge removed entries during the write, so the archive file may end before `upTo`.
      if (!this.wanted.has(log)) this.wanted.set(log, request);
      return;
    }
    // Skip the compaction if a snapshot or a deletion replaced the log during archiving, because the
    // archived entries are then already gone.
    if (restarts === log.restarts && upTo >= log.firstIndex()) this.release(log, upTo);
  }

  private async *runs(
    log: PartitionLog,
    from: LogIndex,
    { upTo, restarts }: ArchiveRequest,
  ): AsyncGenerator<readonly Entry[]> {
    for (let next: number = from; next <= upTo;) {
      if (restarts !== log.restarts) return;
      const run = log.entries(asLogIndex(next), asLogIndex(upTo + 1), RUN_BYTES) ?? [];
      if (run.length === 0) return;
      next += run.length;
      yield run;
    }
  }
}
