import { MetadError } from '@metad/contract';
import type { Clock, LogIndex, NodeName, PartitionId } from '@metad/foundation';
import { entryFromJson, type Entry, type JsonEntry } from '@metad/raft';
import type { PeerAdminClient } from '../membership/peer-admin.js';

const askMs = 5_000;
/** How long a reader waits for an unreachable node before it treats the entries as lost. */
const giveUpMs = 300_000;

/**
 * Fetches committed entries from other nodes. A replica that was restored from a snapshot lacks the
 * earlier entries, but they are identical on all nodes, so any node that has them can supply them.
 * An unreachable node may be the only one that does, so the reader waits for it for up to
 * `giveUpMs`.
 */
export class PeerLogReader {
  /** By partition, the monotonic time since which no peer has supplied the requested entries. */
  private readonly waitingSince = new Map<PartitionId, number>();

  constructor(
    private readonly peers: PeerAdminClient,
    /** Returns the names of the other cluster members, sorted. */
    private readonly others: () => readonly NodeName[],
    private readonly clock: Clock,
  ) {}

  /**
   * Returns one or more consecutive entries that start at `from`, or null if no node has that
   * entry. Throws NO_LEADER while a node that may have it is unreachable; the caller should retry.
   */
  async read(partition: PartitionId, from: LogIndex): Promise<readonly Entry[] | null> {
    const silent: NodeName[] = [];
    for (const peer of this.others()) {
      const reply = await this.ask(peer, partition, from);
      if (reply === null) silent.push(peer);
      const entries = (reply ?? []).map(entryFromJson);
      const isWhole = entries.every(({ index }, at) => index === from + at);
      if (entries.length === 0 || !isWhole) continue;
      this.waitingSince.delete(partition);
      return entries;
    }
    if (silent.length > 0 && this.mayWait(partition)) {
      const message = `cannot read the log of partition ${partition} from index ${from}: this node lacks the entries, and the only copy may be on ${silent.join()}`;
      throw new MetadError('NO_LEADER', `${message}, which does not answer; retrying`);
    }
    this.waitingSince.delete(partition);
    return null;
  }

  private mayWait(partition: PartitionId): boolean {
    const now = this.clock.monotonic();
    const since = this.waitingSince.get(partition) ?? now;
    this.waitingSince.set(partition, since);
    return now - since < giveUpMs;
  }

  /**
   * Requests entries from one peer. Returns null if it does not reply, and an empty list if it
   * lacks the entry at `from`.
   */
  private async ask(
    peer: NodeName,
    partition: PartitionId,
    from: LogIndex,
  ): Promise<readonly JsonEntry[] | null> {
    const question = [peer, 'log', 'entries', { partition, from }, askMs] as const;
    const reply = await this.peers.askOrNull<{ entries: readonly JsonEntry[] }>(...question);
    return reply && reply.entries;
  }
}
