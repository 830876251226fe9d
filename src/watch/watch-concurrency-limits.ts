import { Injectable } from '@nestjs/common';
import type { ConcurrencyLimiter } from '../limits/concurrency-limiter.js';
import { cachedReplaysMax } from '@metad/reads';
import { NamespaceLimiters } from '../limits/namespace-limiters.js';

/** Maximum number of open watches per node. */
const watchesMax = 4_096;
/** Maximum number of watches per node that may be receiving their initial snapshot at once. */
const snapshotsMax = 8;
/**
 * Maximum number of concurrent log replays for watches. The limit is one less than the number of
 * replays that can be cached, which leaves room in the cache for a projection's replay.
 */
const replaysMax = cachedReplaysMax - 1;

/**
 * Limits how many watches are open, how many are receiving their initial snapshot, and how many are
 * replaying old log entries. A snapshot counts against the namespace's quota for list queries,
 * because it reads all records as a list query does.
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
