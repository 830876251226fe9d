import { Injectable } from '@nestjs/common';
import type { ConcurrencyLimiter } from '../../limits/concurrency-limiter.js';
import { cachedReplaysMax } from '../../events/event-source.js';
import { NamespaceLimiters } from '../../limits/namespace-limiters.js';

/** Maximum number of open watches per node, and of watches that are receiving a snapshot. */
const watchesMax = 4_096;
const snapshotsMax = 8;
/** Watches may use all cached replays but one, because projections also read old entries. */
const replaysMax = cachedReplaysMax - 1;

/** The concurrency limits of watches. A snapshot reads all records, so the `lists` quota applies. */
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
