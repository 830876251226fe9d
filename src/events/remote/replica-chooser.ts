import { MetadError } from '@metad/contract';
import { delay, type Clock, type PartitionId } from '@metad/foundation';
import { PositionCompacted, partitionUnavailableError } from '@metad/reads';
import type { ReplicaAccess } from '../replica-ports.js';

/** For this long after a replica has failed a request, the other replicas are asked first. */
const avoidMs = 10_000;
/** Number of times that all replicas are tried. Nodes learn of a move at slightly different times. */
const roundsMax = 3;
const roundPauseMs = 250;
/** A request that has been failing for this long does not start another round over the replicas. */
const retryMsMax = 2_000;

/** Decides which replica of a partition to ask, and fails over to the others. */
export class ReplicaChooser {
  /** The time of the last failure, by node and by the combination of node and partition. */
  private readonly failedAt = new Map<string, number>();

  constructor(
    private readonly access: Pick<ReplicaAccess, 'replicasOf'>,
    private readonly clock: Clock,
  ) {}

  /**
   * Returns the nodes to ask, best first. `preferred` comes first unless it has failed recently.
   * Nodes that have failed recently come last, in the order of their failures.
   */
  candidates(partition: PartitionId, preferred?: string): string[] {
    const since = this.clock.monotonic() - avoidMs;
    const rank = (node: string): number => {
      const failedAt = Math.max(
        this.failedAt.get(node) ?? -Infinity,
        this.failedAt.get(`${node} ${partition}`) ?? -Infinity,
      );
      return failedAt > since ? failedAt - since : node === preferred ? -1 : 0;
    };
    return [...this.access.replicasOf(partition)].sort((a, b) => rank(a) - rank(b));
  }

  /** Records that a node has failed to serve one partition, or has not answered at all. */
  noteFailure(node: string, partition?: PartitionId): void {
    const key = partition === undefined ? node : `${node} ${partition}`;
    this.failedAt.set(key, this.clock.monotonic());
  }

  /**
   * Calls `attempt` with one replica after another until it succeeds. Throws `PositionCompacted` if
   * the position is before the horizon or no replica that answers has the entries, and NO_LEADER if
   * no replica answers.
   */
  async askAny<Result>(
    partition: PartitionId,
    attempt: (node: string) => Promise<Result>,
    preferred?: string,
  ): Promise<Result> {
    const startedAt = this.clock.monotonic();
    let reason = 'no other node has a replica';
    for (let round = 1; ; round += 1) {
      let compacted: PositionCompacted | null = null;
      for (const node of this.candidates(partition, preferred)) {
        try {
          return await attempt(node);
        } catch (error) {
          if (error instanceof PositionCompacted && error.horizon === undefined) compacted = error;
          else if (error instanceof MetadError) {
            this.noteFailure(node, partition);
            reason = `no replica answers (${error.message})`;
          } else throw error;
        }
      }
      if (compacted !== null) throw compacted;
      if (round === roundsMax || this.clock.monotonic() - startedAt > retryMsMax) {
        throw partitionUnavailableError(partition, reason);
      }
      await delay(this.clock, roundPauseMs);
    }
  }
}
