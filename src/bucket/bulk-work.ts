import { BackgroundPacer, delay } from '@metad/foundation';
import { BucketError } from './bucket-error.js';
import type { BucketPorts, WriterSettings } from './bucket-ports.js';

/** An index with fewer keys takes too little memory to be given up when the node's memory is full. */
const smallIndexKeys = 10_000;
/**
 * While the node applies commands, each step is followed by a rest of this many times its duration.
 * Longer rests would protect commands better, but a bucket is not confirmed during a pass.
 */
const restFactor = 2;
const restMsMax = 200;

/** Keeps work on all keys of a bucket from taking the node's CPU time or its memory. */
export class BulkWork {
  private readonly pacer = new BackgroundPacer(restMsMax, restFactor);
  private stepStartedAt: number;

  constructor(
    private readonly ports: Pick<BucketPorts, 'clock' | 'isMemoryFull' | 'appliedCount'>,
    private readonly settings: Pick<WriterSettings, 'keysMax'>,
    private readonly signal: AbortSignal,
  ) {
    this.stepStartedAt = ports.clock.monotonic();
    // The pacer measures the load from this call on.
    this.pacer.isResting(this.stepStartedAt, ports.appliedCount());
  }

  /** Ends a step of the work. Throws if the work was aborted, or may not hold `keys` keys in memory. */
  async pause(keys: number): Promise<void> {
    const { ports, pacer } = this;
    this.requireKeyLimit(keys);
    if (keys > smallIndexKeys && ports.isMemoryFull())
      throw new BucketError('limit', "the node's memory is too full for the bucket's index");
    const now = ports.clock.monotonic();
    pacer.restAfterPass(this.stepStartedAt, now);
    const restMs = pacer.remainingRestMs(now, ports.appliedCount());
    await (restMs > 0 ? delay(ports.clock, restMs) : new Promise(setImmediate));
    this.stepStartedAt = ports.clock.monotonic();
    this.signal.throwIfAborted();
  }

  requireKeyLimit(keys: number): void {
    const { keysMax } = this.settings;
    if (keys <= keysMax) return;
    const message = `the bucket has more than ${keysMax} keys, including delete markers`;
    throw new BucketError('limit', message);
  }
}
