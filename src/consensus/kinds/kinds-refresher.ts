import { Inject, Injectable } from '@nestjs/common';
import { MetadError, SYSTEM_PARTITION, type ErrorCode } from '@metad/contract';
import { SerialQueue } from '@metad/foundation';
import { ConsensusService } from '../consensus.service.js';
import { KnownKinds } from '../state/known-kinds.js';

/**
 * Timeout for each of the two steps of catching up with the system partition: getting a read index
 * from its leader, and applying entries up to that index.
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
 * Refreshes this node's kind declarations (record types) before a request is rejected, because the
 * request may use a kind that was just declared through another node. A refresh is a linearizable
 * read of the system partition. At most one runs at a time, however many requests fail.
 */
@Injectable()
export class KindsRefresher {
  private readonly refreshes = new SerialQueue();
  /**
   * The queued refresh of the kind declarations, or null if none is queued. New callers can share
   * this refresh, because it has not started yet and will therefore see all earlier declarations.
   */
  private next: Promise<void> | null = null;

  constructor(
    @Inject(ConsensusService) private readonly consensus: Pick<ConsensusService, 'linearize'>,
    @Inject(KnownKinds) readonly known: Pick<KnownKinds, 'now' | 'presented' | 'onChange'>,
  ) {}

  /**
   * Waits until this node knows every record kind that was declared before the call. Returns true
   * if the known declarations changed. Never rejects.
   */
  async refresh(): Promise<boolean> {
    const before = this.known.now;
    this.next ??= this.refreshes.run(() => this.read());
    await this.next;
    return this.known.now !== before;
  }

  /**
   * Refreshes the kind declarations if outdated ones could have caused `refusal`. Returns true if
   * they have changed.
   */
  async refreshAfter(refusal: unknown): Promise<boolean> {
    return mayBeCausedByStaleKinds(refusal) && (await this.refresh());
  }

  /**
   * Runs `ask`. If outdated kind declarations could have caused its error, refreshes them, and runs
   * `ask` once more if they have changed.
   */
  async withRefresh<Answer>(ask: () => Answer | Promise<Answer>): Promise<Answer> {
    try {
      return await ask();
    } catch (refusal) {
      if (!(await this.refreshAfter(refusal))) throw refusal;
      return ask();
    }
  }

  private async read(): Promise<void> {
    this.next = null;
    try {
      await this.consensus.linearize(SYSTEM_PARTITION, timeoutMs);
    } catch {
      // Ignore the error. The kind declarations cannot be refreshed while the system partition has
      // no leader, so the client gets the error that its request first failed with.
    }
  }
}
