import type { Shares } from '../../limits/shares.js';
import { replaysKeptMax } from '../../events/event-source.js';
import type { NodeShares } from '../../limits/node-shares.js';

/** Open watches of a node, and those of them that are being sent all records. */
const watchesMax = 4_096;
const snapshotsMax = 8;
/** Fewer than the replays that are kept: projections read old entries, too. */
const replaysMax = replaysKeptMax - 1;

/** What watches take of a node. A snapshot is a list from memory, and is limited like one. */
export type WatchShares = Readonly<Record<'watches' | 'snapshots' | 'replays', Shares>>;

export const watchShares = (shares: NodeShares): WatchShares => ({
  watches: shares.open('watches', 'watches', watchesMax),
  snapshots: shares.open('snapshots', 'lists', snapshotsMax),
  replays: shares.open('replays', 'replays', replaysMax),
});
