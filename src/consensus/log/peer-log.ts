import { MetadError } from '@metad/contract';
import type { Clock, LogIndex, NodeName, PartitionId } from '@metad/foundation';
import { heardEntry, type Entry, type ToldEntry } from '@metad/raft';
import type { PeerAdmin } from '../membership/peer-admin.js';

const askMs = 5_000;
/** How long a reader waits for a node that is away before the entries count as gone. */
const giveUpMs = 300_000;

/**
 * Committed entries from other nodes. A replica that was brought up to date by a snapshot never had
 * the entries before it; they are the same everywhere, so whoever holds them can tell them. A node
 * that is away may be the one that does: it is waited for, up to `giveUpMs`.
 */
export class PeerLog {
  /** Monotonic time since which nobody has answered with a partition's entries. */
  private readonly waitingSince = new Map<PartitionId, number>();

  constructor(
    private readonly peers: PeerAdmin,
    /** The other members, sorted. */
    private readonly others: () => readonly NodeName[],
    private readonly clock: Clock,
  ) {}

  /**
   * Consecutive entries from `from`, at least one; null when nobody holds it. Throws NO_LEADER
   * while a node that may hold it does not answer: ask again.
   */
  async read(partition: PartitionId, from: LogIndex): Promise<readonly Entry[] | null> {
    const silent: NodeName[] = [];
    for (const peer of this.others()) {
      const told = await this.ask(peer, partition, from);
      if (told === null) silent.push(peer);
      const entries = (told ?? []).map(heardEntry);
      const isWhole = entries.every(({ index }, at) => index === from + at);
      if (entries.length === 0 || !isWhole) continue;
      this.waitingSince.delete(partition);
      return entries;
    }
    if (silent.length > 0 && this.mayWait(partition)) {
      const message = `entries of partition ${partition} from ${from} may be with ${silent.join()}`;
      throw new MetadError('NO_LEADER', `${message}, which does not answer; asking again`);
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

  /** Null when it does not answer; empty when it does not hold `from`. */
  private async ask(
    peer: NodeName,
    partition: PartitionId,
    from: LogIndex,
  ): Promise<readonly ToldEntry[] | null> {
    const question = [peer, 'log', 'entries', { partition, from }, askMs] as const;
    const told = await this.peers.askOrNull<{ entries: readonly ToldEntry[] }>(...question);
    return told && told.entries;
  }
}
