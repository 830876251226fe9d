import { Inject, Injectable } from '@nestjs/common';
import { ERROR_CODES, MetadError } from '@metad/contract';
import type { NodeName, PartitionId } from '@metad/foundation';
import { placementOf, settledReplicas } from '@metad/state-machine';
import { NODE_NAME } from '../../common/tokens.js';
import { PartitionDirectory } from '../../consensus/state/partition-directory.js';
import { ReplicaLocator } from '../../consensus/replicas/replica-locator.js';
import { noReplicaAnswersError } from '../../consensus/replicas/replica-requests.js';

/** Time limit for one replica's reply. It includes the time in which the replica confirms a read. */
const askMs = 6_000;

/**
 * Routes a request for a partition's log or snapshots to a replica that has the partition's history.
 * A new replica can serve reads before it has copied that history, so settled replicas are preferred.
 */
@Injectable()
export class HistoryReplicaRouter {
  constructor(
    @Inject(NODE_NAME) private readonly self: NodeName,
    private readonly directory: PartitionDirectory,
    private readonly locator: ReplicaLocator,
  ) {}

  /** Returns true if this node should answer from its own replica. */
  answersLocally(partition: PartitionId): boolean {
    if (!this.directory.known) return true;
    const state = this.directory.cluster();
    if (placementOf(state, partition) === null) return true;
    return this.locator.isLocal(partition) && settledReplicas(state, partition).includes(this.self);
  }

  /**
   * Sends an operation to the other replicas in turn, until `isFinal` accepts a reply. Returns the
   * last reply if none is accepted, and throws NO_LEADER if no replica answers.
   */
  async forward<Reply>(
    [noun, verb]: readonly [noun: string, verb: string],
    body: { readonly partition: PartitionId },
    isFinal: (reply: Reply) => boolean = () => true,
  ): Promise<Reply> {
    const { partition } = body;
    const settled = settledReplicas(this.directory.cluster(), partition);
    const rankOf = (node: NodeName): number => (settled.includes(node) ? 0 : 1);
    const nodes = this.locator.replicasOf(partition).sort((a, b) => rankOf(a) - rankOf(b));
    let reply: Reply | undefined;
    let reason: string | undefined;
    for (const node of nodes) {
      try {
        reply = await this.locator.askNode<Reply>(node, partition, noun, verb, body, askMs);
        if (isFinal(reply)) break;
      } catch (error) {
        if (!(error instanceof MetadError) || !ERROR_CODES[error.code].retryable) throw error;
        reason ??= error.message;
      }
    }
    if (reply === undefined) throw noReplicaAnswersError(partition, nodes, reason);
    return reply;
  }
}
