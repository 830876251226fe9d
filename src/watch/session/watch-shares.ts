import { Injectable } from '@nestjs/common';
import type { Shares } from '../../limits/shares.js';
import { replaysKeptMax } from '../../events/event-source.js';
import { NodeShares } from '../../limits/node-shares.js';

/** Open watches of a node, and those of them that are being sent all records. */
const watchesMax = 4_096;
const snapshotsMax = 8;
/** Fewer than the replays that are kept: projections read old entries, too. */
const replaysMax = replaysKeptMax - 1;

/** The concurrency limits of watches. A snapshot reads all records, so the `lists` quota applies. */
@Injectable()
export class WatchShares {
  readonly watches: Shares;
  readonly snapshots: Shares;
  readonly replays: Shares;

  constructor(shares: NodeShares) {
    this.watches = shares.open('watches', 'watches', watchesMax);
    this.snapshots = shares.open('snapshots', 'lists', snapshotsMax);
    this.replays = shares.open('replays', 'replays', replaysMax);
  }
}
