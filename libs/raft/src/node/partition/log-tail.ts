import { asLogIndex } from '@metad/foundation';
import type { LogIndex, NodeName, PartitionId } from '@metad/foundation';
import { isAtLeastAsUpToDate } from '../../core/index.js';
import type { Entry, LogPosition, StoredLog } from '../../core/index.js';
import type { Transport } from '../../transport/transport-port.js';
import { decodeLogTail, encodeLogTailRequest } from '../frame/tail-frame.js';
import type { LogTail } from '../frame/tail-frame.js';
import { sendSideRequest } from './inquire.js';

/** Maximum total size of the log entries that a replica copies from a peer after data loss. */
const tailBytesMax = 16 * 1024 * 1024;

/** Returns the entries from index `from` for a recovering peer, or null if the log lacks them. */
export function readLogTail(stored: StoredLog, from: LogIndex, bytesMax: number): LogTail | null {
  if (from < 1 || from > stored.lastIndex()) return null;
  const termBefore = stored.termAt(asLogIndex(from - 1));
  const entries = stored.entries(from, asLogIndex(stored.lastIndex() + 1), bytesMax);
  return termBefore === null || entries === null ? null : { termBefore, entries };
}

/**
 * Fetches log entries from the peer `holder`. The entries start after index `applied` and extend at
 * least to the log position `floor`. Returns null if the peer does not answer or no longer has the
 * entries, or if their total size exceeds `tailBytesMax`.
 */
export async function fetchLogTail(
  transport: Transport,
  holder: NodeName,
  partition: PartitionId,
  stored: StoredLog,
  applied: LogIndex,
  floor: LogPosition,
): Promise<readonly Entry[] | null> {
  const tail: Entry[] = [];
  let before = { index: applied, term: stored.termAt(applied) };
  let bytes = 0;
  while (
    before.term === null ||
    !isAtLeastAsUpToDate({ index: before.index, term: before.term }, floor)
  ) {
    const from = asLogIndex(before.index + 1);
    const inquiry = encodeLogTailRequest({ partition, from });
    const more = await sendSideRequest(transport, holder, inquiry, decodeLogTail);
    const first = more?.entries[0];
    const last = more?.entries.at(-1);
    if (!more || !first || !last || more.termBefore !== before.term || first.index !== from) {
      return null;
    }
    for (const entry of more.entries) {
      tail.push(entry);
      bytes += entry.data.length;
    }
    if (bytes > tailBytesMax) return null;
    before = { index: last.index, term: last.term };
  }
  return tail;
}
