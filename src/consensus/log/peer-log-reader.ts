import { MetadError } from '@metad/contract';
import type { Clock, LogIndex, NodeName, PartitionId } from '@metad/foundation';
import { requestWholeEntries, type Entry, type JsonEntriesReply } from '@metad/raft';
import type { PeerAdminClient } from '../../transport/nats/peer-admin-client.js';

const askMs = 5_000;
/**
 * How long to wait for an unreachable node that may hold the only copy of some log entries. After
 * this time, the entries are treated as lost.
 */
const giveUpMs = 300_000;

/**
 * Identifies the log from which a node answers. A process that was started from a replaced disk, or
 * from a disk that predates a restore, answers under a member's name but can have other entries.
 */
export interface LogSource {
  readonly disk: string;
  readonly incarnation: string;
}

/** The reply to `log.entries`. */
interface EntriesReply extends JsonEntriesReply {
  readonly source: LogSource;
}

/**
 * Fetches committed log entries from other nodes. A replica that was restored from a snapshot lacks
 * the entries before the snapshot. Committed entries are identical on all nodes, so any node that
 * has them can supply them. If only an unreachable node may have them, the reader waits for that
 * node for up to `giveUpMs`.
 */
export class PeerLogReader {
  /**
   * For each partition, the monotonic time at which this node began waiting for an unreachable peer
   * to supply log entries.
   */
  private readonly waitingSince = new Map<PartitionId, number>();

  constructor(
    private readonly peers: PeerAdminClient,
    /** Returns the names of the other members that hold a replica of a partition, sorted. */
    private readonly others: (partition: PartitionId) => readonly NodeName[],
    private readonly clock: Clock,
    private readonly isMemberSource: (peer: NodeName, source: LogSource) => boolean,
  ) {}

  /**
   * Returns one or more consecutive entries that start at `from`, or null if no node has that
   * entry. Throws NO_LEADER while a node that may have it is unreachable; the caller should retry.
   */
  async read(partition: PartitionId, from: LogIndex): Promise<readonly Entry[] | null> {
    const silent: NodeName[] = [];
    for (const peer of this.others(partition)) {
      const reply = await this.ask(peer, partition, from);
      if (reply === null) silent.push(peer);
      const entries = reply ?? [];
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
   * Requests entries from one peer. Returns null if the member does not reply, and an empty list if it
   * lacks the entry at `from`.
   */
  private async ask(
    peer: NodeName,
    partition: PartitionId,
    from: LogIndex,
  ): Promise<readonly Entry[] | null> {
    const answer = await requestWholeEntries(async (continuation) => {
      const body = { partition, from, ...continuation };
      const reply = await this.peers.askOrNull<EntriesReply>(peer, 'log', 'entries', body, askMs);
      return reply !== null && this.isMemberSource(peer, reply.source) ? reply : null;
    });
    return answer && answer.entries;
  }
}
