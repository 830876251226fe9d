import { Injectable } from '@nestjs/common';
import type { ConcurrencyLimiter } from '../../limits/concurrency-limiter.js';
import { cachedReplaysMax } from '../../events/event-source.js';
import { NamespaceLimiters } from '../../limits/namespace-limiters.js';

/** Maximum number of open watches per node, and of watches that are receiving a snapshot. */
const watchesMax = 4_096;
const snapshotsMax = 8;
/**
 * Maximum number of concurrent log replays for watches. It is one less than the replay cache holds,
 * which leaves room for a projection's replay.
 */
const replaysMax = cachedReplaysMax - 1;

/**
 * Limits the number of open watches, of initial snapshots being sent, and of log replays. Snapshots
 * use the namespace's quota for list queries, because they also read all records.
 */
@Injectable()
export class WatchConcurrencyLimits {
  readonly watches: ConcurrencyLimiter;
  readonly snapshots: ConcurrencyLimiter;
  readonly replays: ConcurrencyLimiter;

  constructor(shares: NamespaceLimiters) {
    this.watches = shares.open('watches', 'watches', watchesMax);
    this.snapshots = shares.open('snapshots', 'lists', snapshotsMax);
    this.replays = shares.open('replays', 'replays', replaysMax);
  }
}
