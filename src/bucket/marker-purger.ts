import { BucketError } from './bucket-error.js';
import type { BucketIndex } from './bucket-index.js';
import type { BucketStream, StreamState } from './bucket-ports.js';

/** The number of delete markers that are purged together. */
export const purgesMax = 16;

/**
 * Removes delete markers from a bucket and from its index, oldest first. nats-server 2.9.10 returns
 * their room to the account only when it restarts.
 */
export class MarkerPurger {
  constructor(
    private readonly stream: BucketStream,
    private readonly state: StreamState,
    private readonly index: BucketIndex,
    private readonly signal: AbortSignal,
  ) {}

  /** Purges about `count` of the markers from before `time`. Returns false if there are none. */
  async purgeBefore(time: number, count: number): Promise<boolean> {
    let purged = 0;
    while (purged < count) {
      const keys = this.index.markersBefore(time, purgesMax);
      if (keys.length === 0 || !this.stream.canPurgeKeys(this.state)) break;
      this.signal.throwIfAborted();
      await Promise.all(keys.map((key) => this.purge(key)));
      purged += keys.length;
    }
    return purged > 0;
  }

  /** Adds to the description of a lack of room how to remove the markers, if there are any. */
  addAdvice(problem: string): string {
    if (this.index.markersBefore(Infinity, 1).length === 0) return problem;
    const { bucket } = this.stream;
    const remedy = this.stream.canPurgeKeys(this.state)
      ? `metactl bucket rebuild ${bucket} --purge-markers removes them`
      : `this nats-server cannot purge them safely, so upgrade it and run metactl bucket rebuild ${bucket} --purge-markers`;
    return `${problem}; delete markers take up room, and ${remedy}`;
  }

  private async purge(key: string): Promise<void> {
    if (!(await this.stream.purge(key, this.index.get(key)?.revision ?? 0)))
      throw new BucketError('conflict', `the delete marker of ${key} has been replaced`);
    this.index.removeMarker(key);
  }
}
