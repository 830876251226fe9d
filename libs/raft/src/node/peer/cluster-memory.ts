import type { NodeName, PartitionId } from '@metad/foundation';
import { highestValueReachedByQuorum } from '../../core/index.js';
import type { LeaderPlacement } from '../leadership/preferred-leaders.js';
import type { Partition } from '../partition/partition.js';
import type { PeerLinks } from './peer-links.js';

const RANK = { unreachable: 0, full: 1, enough: 2 } as const;

/**
 * Decides from the peers' reports whether a partition's followers have memory for more data. As with
 * disk space, a quorum must have some. With a replication factor every replica must, because nodes
 * then hold different records, and one of them can fill up long before the others.
 */
export class ClusterMemory {
  /** The live peers whose memory was full at the last tick, sorted by name. */
  private readonly fullPeers: NodeName[] = [];
  /** The results of `shortageOf` since the last tick. */
  private readonly shortages = new Map<PartitionId, readonly NodeName[] | null>();

  constructor(
    private readonly peers: PeerLinks,
    private readonly placement: () => LeaderPlacement | null = () => null,
  ) {}

  tick(): void {
    this.fullPeers.length = 0;
    for (const { peer, liveness } of this.peers.all()) {
      if (liveness.state === 'alive' && liveness.beat?.memoryFull) this.fullPeers.push(peer);
    }
    this.fullPeers.sort();
    if (this.shortages.size > 0) this.shortages.clear();
  }

  /** See `RaftNode.memoryShortage`. */
  shortageOf(partition: Partition): readonly NodeName[] | null {
    if (this.fullPeers.length === 0) return null;
    let shortage = this.shortages.get(partition.id);
    if (shortage === undefined) {
      shortage = this.findShortage(partition);
      this.shortages.set(partition.id, shortage);
    }
    return shortage;
  }

  private findShortage({ id, replica }: Partition): readonly NodeName[] | null {
    const conf = replica.status().confInForce;
    const placed = this.placement()?.voters.get(id);
    const holders =
      placed === undefined
        ? [...conf.voters, ...conf.votersOutgoing]
        : [...placed, ...conf.learners];
    const nodes = this.fullPeers.filter((peer) => holders.includes(peer));
    if (placed !== undefined) return nodes.length > 0 ? nodes : null;
    // Without a reachable quorum, the partition's problem is not the memory of the followers.
    const rank = highestValueReachedByQuorum(conf, (voter: NodeName) => this.rankOf(voter));
    return rank === RANK.full ? nodes : null;
  }

  private rankOf(node: NodeName): number {
    if (this.fullPeers.includes(node)) return RANK.full;
    return node === this.peers.self || this.peers.isAlive(node) ? RANK.enough : RANK.unreachable;
  }
}
