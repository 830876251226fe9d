import { Inject, Injectable } from '@nestjs/common';
import { MetadError, type ErrorCode } from '@metad/contract';
import { Consensus } from '../consensus.js';
import { KnownKinds } from '../known-kinds.js';
import { SYSTEM_PARTITION } from '../system-partition.js';

/**
 * Time limit for getting a read index from the leader of partition 0, and again for applying up to
 * that index.
 */
const timeoutMs = 1_000;

/**
 * Error codes that a request can get because this node has not yet learned of a new or changed
 * kind.
 */
const STALE_KINDS_CODES: readonly ErrorCode[] = [
  ...(['UNKNOWN_COMMAND', 'UNKNOWN_QUERY', 'UNKNOWN_KIND', 'INVALID_ARGUMENT'] as const),
];

const mayBeCausedByStaleKinds = (refusal: unknown): boolean =>
  refusal instanceof MetadError && STALE_KINDS_CODES.includes(refusal.code);

/**
 * Refreshes this node's kinds before a request is finally rejected, because the request may use a
 * kind that was just declared through another node. At most one read of partition 0 runs at a time,
 * however many requests fail.
 */
@Injectable()
export class KindsRefresher {
  /** Resolves when the most recently requested catch-up with the system partition has finished. */
  private last: Promise<void> = Promise.resolve();
  /**
   * The next catch-up with the system partition, if one is queued. New callers can share it because
   * it has not started yet.
   */
  private next: Promise<void> | null = null;

  constructor(
    @Inject(Consensus) private readonly consensus: Pick<Consensus, 'linearize'>,
    @Inject(KnownKinds) readonly known: Pick<KnownKinds, 'now'>,
  ) {}

  /**
   * Waits until this node knows every kind that was declared before the call. Returns true if the
   * kinds changed. Never rejects.
   */
  async refresh(): Promise<boolean> {
    const before = this.known.now;
    this.next ??= this.last = this.last.then(() => this.read());
    await this.next;
    return this.known.now !== before;
  }

  /**
   * Runs `ask`. If it fails with an error that outdated kinds could explain, refreshes the kinds
   * and, if they changed, runs it once more.
   */
  async withRefresh<Answer>(ask: () => Answer | Promise<Answer>): Promise<Answer> {
    try {
      return await ask();
    } catch (refusal) {
      if (!mayBeCausedByStaleKinds(refusal) || !(await this.refresh())) throw refusal;
      return ask();
    }
  }

  private async read(): Promise<void> {
    this.next = null;
    try {
      await this.consensus.linearize(SYSTEM_PARTITION, timeoutMs);
    } catch {
      // The kind declarations cannot be refreshed while the system partition has no leader. The
      // client then receives its request's original error.
    }
  }
}
