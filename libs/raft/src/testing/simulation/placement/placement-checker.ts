import type { LogIndex, NodeName, PartitionId, Term } from '@metad/foundation';
import { membersOf } from '../../../core/membership/configuration.js';
import type { RaftState } from '../../../core/state/raft-state.js';
import type { SimulatedDisk } from '../../simulated-disk.js';
import type { SimulatedMemberRegistry } from '../members/simulated-member-registry.js';
import type { Oracle } from '../oracle/oracle.js';
import { assertInvariant } from '../oracle/violation.js';

/** What the checker needs to know about a node's copy of the log. */
export interface LogCopy {
  readonly name: NodeName;
  /** The last observed state of the node's replica, or null if the node has none. */
  readonly raft: RaftState | null;
  /** True if an injected disk fault or a disk replacement may have destroyed the copy. */
  readonly isDamaged: boolean;
}

/** Checks the invariants that must hold while replicas move, are deleted and return. */
export class PlacementChecker {
  /** The candidate that each disk has voted for in each term. */
  private readonly votes = new Map<string, NodeName>();
  /** The highest applied index, and the voters of the configuration at that index. */
  private newest: { readonly index: LogIndex; readonly voters: readonly NodeName[] } | null = null;

  constructor(
    private readonly oracle: Oracle,
    private readonly registry: SimulatedMemberRegistry,
  ) {}

  /** Called when a node sends a vote to a candidate, or acts as the leader that it voted for. */
  onVote(voter: NodeName, disk: string, term: Term, candidate: NodeName): void {
    const key = `${disk} ${term}`;
    const earlier = this.votes.get(key) ?? candidate;
    assertInvariant(
      earlier === candidate,
      () => `placement: ${voter} voted for ${earlier} and for ${candidate} in term ${term}`,
    );
    this.votes.set(key, candidate);
  }

  /**
   * Checks that a settled move left the node out, and that the deleted replica knew of no
   * committed change that added it again since that move.
   */
  onDeleted(name: NodeName, raft: RaftState | null): void {
    const settledIndex = this.registry.lastSettledWithout(name);
    assertInvariant(
      settledIndex !== null,
      () => `placement: ${name} deleted its replica although no settled move left it out`,
    );
    if (raft === null) return;
    const { latest, latestIndex } = raft.confs;
    assertInvariant(
      latestIndex <= settledIndex ||
        latestIndex > raft.log.commitIndex ||
        !membersOf(latest).includes(name),
      () =>
        `placement: ${name} deleted a replica that was a member at index ${latestIndex}, ` +
        `after the move that settled at ${settledIndex}`,
    );
  }

  /** Checks that every majority of the voters includes a copy of the newest applied entry. */
  checkCopies(copies: readonly LogCopy[]): void {
    for (const { raft, isDamaged } of copies) {
      if (raft === null || isDamaged || raft.log.appliedIndex <= (this.newest?.index ?? 0))
        continue;
      this.newest = { index: raft.log.appliedIndex, voters: raft.confs.applied.voters };
    }
    if (this.newest === null) return;
    const { index, voters } = this.newest;
    const term = this.oracle.applied.get(index)?.term ?? 0;
    const lacking = copies.filter(({ name, raft, isDamaged }) => {
      const hasEntry = raft !== null && raft.log.lastIndex >= index && raft.log.lastTerm >= term;
      return voters.includes(name) && !isDamaged && !hasEntry;
    });
    assertInvariant(
      lacking.length * 2 <= voters.length,
      () =>
        `placement: committed entry ${index} is missing on ` +
        `${lacking.map(({ name }) => name).join()}, a majority of the voters ${voters.join()}`,
    );
  }
}

/**
 * Returns the files that hold data of a partition, now or after a power failure: its snapshots, its
 * archive, and any file that contains a client's write.
 */
export function filesOfPartition(disk: SimulatedDisk, partition: PartitionId): string[] {
  const ownName = new RegExp(`/(snapshots|archive)/p0*${partition}\\.`);
  const found = [disk, disk.synced()].flatMap((files) =>
    files
      .paths()
      .filter((path) => ownName.test(path) || Buffer.from(files.bytesOf(path)).includes(' set r')),
  );
  return [...new Set(found)];
}
