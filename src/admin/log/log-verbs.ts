import { z } from 'zod';
import { formatPosition, MetadError } from '@metad/contract';
import { logIndex, partitionId } from '@metad/foundation';
import { tellEntry, type Entry } from '@metad/raft';
import type { OpenedRaft } from '../../consensus/opened-raft.js';
import { decodeEntry } from '@metad/state-machine';
import { reads, type AdminRouter } from '../admin-router.js';

const readBytesMax = 256 * 1024;
const entriesBytesMax = 256 * 1024;
/** Room for all of them, and under the broker's usual payload of 1 MiB in base64. */
const replyBytesMax = 384 * 1024;
const entryOverheadBytes = 64;

const place = { partition: z.int().min(0).max(1_000_000), from: z.int().min(1) };

/** `unconfirmed`: also those that may never have been committed, for recovery. */
const whole = z.strictObject({ ...place, unconfirmed: z.boolean().default(false) });

/** What stands in a partition's log on this node, committed entries only. */
export function registerLogVerbs(
  router: AdminRouter,
  raft: OpenedRaft,
  incarnation: () => string,
): void {
  const { node, readArchived } = raft;
  const entries = reads(whole, async ({ partition, from, unconfirmed }) => {
    const id = partitionId(partition);
    const first = logIndex(from);
    const kept = unconfirmed
      ? node.readStored(id, first, entriesBytesMax)
      : node.readCommitted(id, first, entriesBytesMax);
    // Not "gone": this replica is starting, or has not heard yet that the entry is committed.
    if (node.status(id) === null || kept?.length === 0) throw notYet(partition, from);
    const found = kept ?? (await readArchived(id, first)) ?? [];
    return { entries: withinReply(found).map(tellEntry) };
  });
  router.register('log', {
    read: reads(
      z.strictObject({ ...place, limit: z.int().min(1).max(1_000).default(100) }),
      ({ partition, from, limit }) => {
        const id = partitionId(partition);
        const entries = node.readCommitted(id, logIndex(from), readBytesMax);
        if (entries !== null) return { items: entries.slice(0, limit).map(describe) };
        const first = node.status(id)?.firstIndex ?? logIndex(1);
        const gone = `index ${from} of partition ${partition} was compacted`;
        const message = `${gone}; the log begins at ${first}`;
        const available = formatPosition(incarnation(), partition, first);
        throw new MetadError('POSITION_COMPACTED', message, { available });
      },
    ),
    // For backups, and for a node that was given a snapshot in their place.
    entries: { ...entries, isPrivate: true },
  });
}

const notYet = (partition: number, from: number): MetadError =>
  new MetadError('NO_LEADER', `entry ${from} of partition ${partition} is not known here yet`, {
    partition,
    retryAfterMs: 250,
  });

/** At least one entry, then as many as one reply carries. */
function withinReply(entries: readonly Entry[]): readonly Entry[] {
  let bytes = 0;
  const fits = entries.findIndex(({ data }, at) => {
    bytes += data.length + entryOverheadBytes;
    return at > 0 && bytes > replyBytesMax;
  });
  return fits < 0 ? entries : entries.slice(0, fits);
}

function describe(entry: Entry): Record<string, unknown> {
  const { index, term, kind } = entry;
  return { index, term, kind, ...(kind === 'command' && describeCommand(entry.data)) };
}

function describeCommand(data: Uint8Array): Record<string, unknown> {
  const decoded = decodeEntry(data, true);
  if (decoded.type !== 'command') return { type: decoded.type };
  const { commandId } = JSON.parse(decoded.body) as { commandId: string };
  return { type: decoded.type, commandId, command: decoded.command, namespace: decoded.namespace };
}
