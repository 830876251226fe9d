import { Inject, Injectable } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import { delay, type Clock } from '@metad/foundation';
import { CLOCK } from '../common/tokens.js';
import type { IncomingRequest } from '../transport/incoming-request.js';

/** A refusal is delayed only if its `retryAfterMs` is this high, which shows a flood of requests. */
const retryAfterMsMin = 2_000;
/** The longest delay of a refusal. It is below the five seconds that a client waits for the reply. */
const delayMsMax = 3_500;
/** At most this many refusals are delayed at a time. Further refusals are sent at once. */
const delayedMax = 16_384;

/**
 * Slows down the clients that repeat a refused request for a watch. Those before release 0.7 ignore
 * `retryAfterMs` and return within two seconds, so thousands of them would take all of a node's time.
 */
@Injectable()
export class RefusalDelayer {
  private delayed = 0;

  constructor(@Inject(CLOCK) private readonly clock: Clock) {}

  /** Throws `error`, after a part of the delay that it asks for. */
  async rethrow(error: unknown, request: Pick<IncomingRequest, 'markParked'>): Promise<never> {
    if (!(error instanceof MetadError) || error.code !== 'OVERLOADED') throw error;
    const askedMs = Number(error.details['retryAfterMs'] ?? 0);
    if (askedMs < retryAfterMsMin || this.delayed >= delayedMax) throw error;
    request.markParked();
    this.delayed += 1;
    await delay(this.clock, Math.min(askedMs / 2, delayMsMax));
    this.delayed -= 1;
    throw error;
  }
}
