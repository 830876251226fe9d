import { Inject, Injectable } from '@nestjs/common';
import { MetadError, type ErrorCode } from '@metad/contract';
import { Consensus } from '../consensus.js';
import { KnownKinds } from '../known-kinds.js';
import { SYSTEM_PARTITION } from '../system-partition.js';

/** For the leader of partition 0 to answer, and again for what it said to be applied here. */
const timeoutMs = 1_000;

/** Refusals that a kind which this node does not know yet may have caused. */
const REFUSALS: readonly ErrorCode[] = [
  ...(['UNKNOWN_COMMAND', 'UNKNOWN_QUERY', 'UNKNOWN_KIND', 'INVALID_ARGUMENT'] as const),
];

const mayBeForKinds = (refusal: unknown): boolean =>
  refusal instanceof MetadError && REFUSALS.includes(refusal.code);

/**
 * Brings this node's knowledge of kinds up to date before a request is refused for good: what it
 * names may have been applied a moment ago, through another node. However many requests are
 * refused, there is one read of partition 0 at a time.
 */
@Injectable()
export class KindsBarrier {
  /** Ends with the read that was asked for last. */
  private last: Promise<void> = Promise.resolve();
  /** A read that has not begun: it also answers those who ask now. */
  private next: Promise<void> | null = null;

  constructor(
    @Inject(Consensus) private readonly consensus: Pick<Consensus, 'linearize'>,
    @Inject(KnownKinds) readonly known: Pick<KnownKinds, 'now'>,
  ) {}

  /**
   * Learns every kind that was applied before the call. Returns whether there was anything new.
   * Never rejects.
   */
  async learned(): Promise<boolean> {
    const before = this.known.now;
    this.next ??= this.last = this.last.then(() => this.read());
    await this.next;
    return this.known.now !== before;
  }

  /** Asks once more where the first answer is a refusal that newer kinds may change. */
  async through<Answer>(ask: () => Answer | Promise<Answer>): Promise<Answer> {
    try {
      return await ask();
    } catch (refusal) {
      if (!mayBeForKinds(refusal) || !(await this.learned())) throw refusal;
      return ask();
    }
  }

  private async read(): Promise<void> {
    this.next = null;
    try {
      await this.consensus.linearize(SYSTEM_PARTITION, timeoutMs);
    } catch {
      // Without a leader of partition 0 nobody can say more: the refusal stands.
    }
  }
}
