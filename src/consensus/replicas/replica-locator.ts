import { Inject, Injectable, type OnApplicationShutdown } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import type { Clock, NodeName, PartitionId } from '@metad/foundation';
import {
  desiredReplicas,
  diskIdsOfMembers,
  replicaHolders,
  settledReplicas,
} from '@metad/state-machine';
import { LocalNodeInfo } from '../../common/local-node-info.js';
import { CLOCK } from '../../common/tokens.js';
import { PeerAdminClient } from '../../transport/nats/peer-admin-client.js';
import { RaftNodeResources } from '../raft/raft-node-resources.js';
import { PartitionDirectory } from '../state/partition-directory.js';
import { LocalReplicaTracker, type LocalChangeListener } from './local-replica-tracker.js';
import {
  ADDRESSEE_FIELD,
  noLocalReplicaError,
  noReplicaAnswersError,
  partitionsPerRequestMax,
  type Addressee,
  type PartitionsReply,
} from './replica-requests.js';

const askMs = 2_000;
/** How long a node that did not answer is asked only after the other replicas. */
const silentMs = 5_000;
/** The errors with which a replica says that another replica may be able to answer. */
const TRY_NEXT_CODES: ReadonlySet<string> = new Set(['NO_LEADER', 'NOT_LEADER', 'PARTITION_MOVED']);

const mayTryNext = (error: unknown): error is MetadError =>
  error instanceof MetadError && TRY_NEXT_CODES.has(error.code);

/** Finds the replicas of a partition, on this node or on others, and sends requests to them. */
@Injectable()
export class ReplicaLocator implements OnApplicationShutdown {
  private readonly local: LocalReplicaTracker;
  /** The last known leader of each partition that this node cannot serve. */
  private readonly leaders = new Map<PartitionId, NodeName | null>();
  /** The monotonic time at which each node last failed to answer. */
  private readonly silentAt = new Map<NodeName, number>();

  constructor(
    private readonly raft: RaftNodeResources,
    private readonly directory: PartitionDirectory,
    private readonly peers: PeerAdminClient,
    @Inject(CLOCK) private readonly clock: Clock,
    private readonly nodeInfo: LocalNodeInfo,
  ) {
    this.local = new LocalReplicaTracker(raft.node, directory, clock);
    this.local.onChange((partition) => this.noteLeader(partition, raft.node.leaderOf(partition)));
  }

  onApplicationShutdown(): void {
    this.local.stop();
  }

  /**
   * Returns true if this node has a replica of the partition that may serve reads. The result is
   * always true without a replication factor. With a factor, the result can change across any
   * `await`, and is false for a replica that is still catching up or is being removed.
   */
  isLocal(partition: PartitionId): boolean {
    return this.local.isLocal(partition);
  }

  /** Throws a retryable error unless this node has a replica that may serve reads. */
  requireLocal(partition: PartitionId): void {
    if (!this.isLocal(partition)) throw noLocalReplicaError(partition);
  }

  /**
   * Throws a retryable error while this node is starting. Other nodes can reach a starting node,
   * whose replicas may still be replaying their logs, so reads without a read index must check.
   */
  requireStarted(): void {
    if (this.nodeInfo.state !== 'starting') return;
    const message = `node ${this.raft.node.self} is still starting`;
    throw new MetadError('NO_LEADER', message, { leader: null, retryAfterMs: 100 });
  }

  /** Returns the partitions for which `isLocal` is false, in ascending order. */
  remotePartitions(): PartitionId[] {
    return this.local.remotePartitions();
  }

  /** Registers a listener that is called whenever `isLocal` changes for a partition. */
  onLocalChange(listener: LocalChangeListener): void {
    this.local.onChange(listener);
  }

  /** Returns the last known leader of a partition, without asking any other node. */
  knownLeaderOf(partition: PartitionId): NodeName | null {
    if (this.isLocal(partition)) return this.raft.node.leaderOf(partition);
    return this.leaders.get(partition) ?? null;
  }

  /** Records the leader that another node has reported for a partition. */
  noteLeader(partition: PartitionId, leader: NodeName | null): void {
    this.leaders.set(partition, leader === this.raft.node.self ? null : leader);
  }

  /**
   * Returns the other nodes that hold a partition, in the order in which to ask them: the leader,
   * the replicas that stay, new replicas, replicas that are being removed, and last the nodes that
   * recently failed to answer.
   */
  replicasOf(partition: PartitionId): NodeName[] {
    const state = this.directory.cluster();
    const { voters, learners } = desiredReplicas(state, partition);
    const settled = settledReplicas(state, partition);
    const leader = this.knownLeaderOf(partition);
    const now = this.clock.monotonic();
    const rankOf = (node: NodeName): number => {
      if (now - (this.silentAt.get(node) ?? -Infinity) < silentMs) return 4;
      if (node === leader) return 0;
      if (!voters.includes(node) && !learners.includes(node)) return 3;
      return settled.includes(node) ? 1 : 2;
    };
    return replicaHolders(state, partition)
      .filter((node) => node !== this.raft.node.self)
      .sort((a, b) => rankOf(a) - rankOf(b));
  }

  /**
   * Sends the operation `noun.verb` to the other replicas of a partition in turn, and returns the
   * first reply. The operation runs only on a node whose replica may serve reads, and must be safe
   * to repeat. `timeoutMs` applies to each replica.
   *
   * The next replica is asked after NO_LEADER, NOT_LEADER or PARTITION_MOVED; any other error is
   * thrown. Throws NO_LEADER, naming the partition, if no replica answers.
   */
  async ask<Reply>(
    partition: PartitionId,
    noun: string,
    verb: string,
    body: object,
    timeoutMs = askMs,
  ): Promise<Reply> {
    const nodes = this.replicasOf(partition);
    let reason: string | undefined;
    for (const node of nodes) {
      try {
        return await this.askNode<Reply>(node, partition, noun, verb, body, timeoutMs);
      } catch (error) {
        if (!mayTryNext(error)) throw error;
        reason ??= error.message;
      }
    }
    throw noReplicaAnswersError(partition, nodes, reason);
  }

  /** Runs `local` if this node can serve the partition, and otherwise calls `ask`. */
  async runOnReplica<Reply>(
    partition: PartitionId,
    [noun, verb, body]: readonly [noun: string, verb: string, body: object],
    local: () => Reply | Promise<Reply>,
    timeoutMs = askMs,
  ): Promise<Reply> {
    return this.isLocal(partition)
      ? local()
      : this.ask<Reply>(partition, noun, verb, body, timeoutMs);
  }

  /**
   * Asks one other replica of each partition, with one request per node. The operation receives
   * `body` with the added field `partitions`, and returns a `PartitionsReply`. A partition whose
   * item is null is passed to its next replica, and is missing from the result if none answers.
   */
  async askEach<Item>(
    partitions: readonly PartitionId[],
    noun: string,
    verb: string,
    body: object = {},
    timeoutMs = askMs,
  ): Promise<Map<PartitionId, Item>> {
    const found = new Map<PartitionId, Item>();
    const untried = new Map(partitions.map((partition) => [partition, this.replicasOf(partition)]));
    const askGroup = async (node: NodeName, group: PartitionId[]): Promise<void> => {
      const request = { ...body, partitions: group };
      try {
        const reply = await this.askNode<PartitionsReply<Item>>(
          node,
          null,
          noun,
          verb,
          request,
          timeoutMs,
        );
        group.forEach((partition, at) => {
          const item = reply.items[at] ?? null;
          if (item !== null) found.set(partition, item);
        });
      } catch (error) {
        if (!mayTryNext(error)) throw error;
      }
      await askNext(group.filter((partition) => !found.has(partition)));
    };
    const askNext = async (open: readonly PartitionId[]): Promise<void> => {
      const groups = new Map<NodeName, PartitionId[]>();
      const requests: Promise<void>[] = [];
      for (const partition of open) {
        const node = untried.get(partition)?.shift();
        if (node === undefined) continue;
        const group = groups.get(node) ?? [];
        groups.set(node, group);
        if (group.push(partition) < partitionsPerRequestMax) continue;
        groups.delete(node);
        requests.push(askGroup(node, group));
      }
      for (const [node, group] of groups) requests.push(askGroup(node, group));
      await Promise.all(requests);
    };
    await askNext([...untried.keys()]);
    return found;
  }

  /**
   * Sends an operation to one node, which runs the operation only if it has the member's disk and
   * this node's incarnation. Unless `partition` is null, the node must also be able to serve reads
   * of that partition. Throws NO_LEADER otherwise, and if the node does not answer.
   */
  async askNode<Reply>(
    node: NodeName,
    partition: PartitionId | null,
    noun: string,
    verb: string,
    body: object,
    timeoutMs = askMs,
  ): Promise<Reply> {
    const state = this.directory.cluster();
    const addressee: Addressee = {
      disk: diskIdsOfMembers(state)[node] ?? '',
      incarnation: state.incarnation,
      ...(partition !== null && { partition }),
    };
    try {
      const request = { ...body, [ADDRESSEE_FIELD]: addressee };
      const reply = await this.peers.ask<Reply>(node, noun, verb, request, timeoutMs);
      this.silentAt.delete(node);
      return reply;
    } catch (error) {
      const isSilent = error instanceof MetadError && 'nobody' in error.details;
      if (isSilent) this.silentAt.set(node, this.clock.monotonic());
      throw error;
    }
  }

  /** Throws a retryable error unless this node is the one to which a peer addressed a request. */
  requireAddressee({ disk, incarnation, partition }: Addressee): void {
    const own = this.raft.source();
    if (disk !== own.disk || incarnation !== own.incarnation) {
      const message = `node ${this.raft.node.self} runs with another disk or incarnation than the request names`;
      throw new MetadError('NO_LEADER', message, { partition, leader: null, retryAfterMs: 100 });
    }
    if (partition !== undefined) this.requireLocal(partition as PartitionId);
  }
}
