import { Inject, Injectable } from '@nestjs/common';
import {
  invalidFieldError,
  MetadError,
  type RetentionCheckReply,
  type RetentionReply,
  type RetentionTarget,
} from '@metad/contract';
import { asLogIndex, asPartitionId, type PartitionId, mapInGroups } from '@metad/foundation';
import { replicaHolders, retentionPolicyOf } from '@metad/state-machine';
import { PeerAdminClient } from '../../transport/nats/peer-admin-client.js';
import { RaftNodeResources } from '../../consensus/raft/raft-node-resources.js';
import { PartitionDirectory } from '../../consensus/state/partition-directory.js';
import { PartitionStateMachines } from '../../consensus/state/partition-state-machines.js';
import { ProjectionService } from '../../projection/projection.service.js';
import { HistoryInspector } from './history-inspector.js';
import { timeOfHorizon } from './history-trim.service.js';
import type { CheckBody } from './request-schemas.js';

const askMs = 5_000;

/** What one node's files hold of each partition. */
export interface NodeRetention {
  readonly items: readonly {
    readonly partition: number;
    readonly base: number;
    readonly removedThrough: number;
    readonly archiveBytes: number;
  }[];
}

/** The parts of a trim or an erasure that one node has not yet carried out. */
export interface PendingRemovals {
  readonly items: readonly Omit<RetentionCheckReply['behind'][number], 'node'>[];
}

/** Reports how far the members have followed the horizons and the erasures. */
@Injectable()
export class RetentionStatusService {
  constructor(
    private readonly raft: RaftNodeResources,
    private readonly machines: PartitionStateMachines,
    private readonly directory: PartitionDirectory,
    private readonly peers: PeerAdminClient,
    @Inject(ProjectionService) private readonly projections: ProjectionService | null,
    private readonly inspector: HistoryInspector,
  ) {}

  async show(): Promise<RetentionReply> {
    const { answers, unreachable } = await this.askMembers('files', {}, () => this.localFiles());
    const { keepMs, maxEntries } = retentionPolicyOf(this.directory.cluster());
    const replicas = new Map<number, typeof answers>();
    for (const answer of answers) {
      replicas.set(answer.partition, [...(replicas.get(answer.partition) ?? []), answer]);
    }
    const items = await mapInGroups(this.directory.map().partitions(), async (partition) => {
      const horizon = await this.inspector.horizonOf(partition);
      const nodes = (replicas.get(partition) ?? []).map(
        ({ node, base, removedThrough, archiveBytes }) => ({
          node,
          base,
          removedThrough,
          archiveBytes,
        }),
      );
      return { partition, horizon: horizon.index, at: timeOfHorizon(horizon), nodes };
    });
    return { keepMs, maxEntries, items, unreachable };
  }

  async check(body: CheckBody): Promise<RetentionCheckReply> {
    const known = new Set<number>(this.directory.map().partitions());
    const unknown = body.targets.find(({ partition }) => !known.has(partition));
    if (unknown !== undefined) {
      throw invalidFieldError(
        'targets',
        `name partition ${unknown.partition}, which holds no records`,
      );
    }
    const { answers, unreachable } = await this.askMembers('pending', body, () =>
      this.localPending(body),
    );
    return { done: answers.length === 0 && unreachable.length === 0, unreachable, behind: answers };
  }

  localFiles(): NodeRetention {
    const { node, archive } = this.raft;
    const items = this.machines.localPartitions().map((partition) => {
      const { base, removedThrough } = node.retentionStatus(partition);
      return { partition, base, removedThrough, archiveBytes: archive.stats(partition).bytes };
    });
    return { items };
  }

  async localPending({ targets }: CheckBody): Promise<PendingRemovals> {
    const items: PendingRemovals['items'][number][] = [];
    for (const target of targets) {
      const partition = asPartitionId(target.partition);
      const inFiles = this.pendingInFiles(partition, target);
      if (inFiles !== null) items.push({ partition, where: 'files', reason: inFiles });
      const inTables = await this.pendingInTables(partition, target);
      if (inTables !== null) items.push({ partition, where: 'tables', reason: inTables });
    }
    return { items };
  }

  /** Returns the reason why this node's files do not meet the target, or null if they do. */
  private pendingInFiles(
    partition: PartitionId,
    { horizon = 0, erasure = 0 }: RetentionTarget,
  ): string | null {
    if (!this.machines.has(partition)) {
      const { node } = this.raft;
      const holders = replicaHolders(this.directory.cluster(), partition);
      if (holders.includes(node.self)) return 'the replica is not open';
      const isStored = node.storedPartitions().includes(partition);
      return isStored ? 'the replica has moved to another node, but is not yet deleted here' : null;
    }
    const applied = this.machines.user(partition).appliedIndex();
    if (applied < erasure) return `the replica has applied the log only up to index ${applied}`;
    const { removedThrough } = this.raft.node.retentionStatus(partition);
    if (removedThrough >= horizon) return null;
    return `the files still hold history between index ${removedThrough + 1} and ${horizon}`;
  }

  /** Returns the reason why this node's tables do not meet the target, or null if they do. */
  private async pendingInTables(
    partition: PartitionId,
    { horizon = 0, erasure = 0 }: RetentionTarget,
  ): Promise<string | null> {
    const { projections } = this;
    if (projections === null) return null;
    try {
      if (horizon > 0 && (await projections.trimmedThrough(partition)) < horizon) {
        return `the history table is not yet trimmed up to index ${horizon}`;
      }
      if (erasure === 0) return null;
      const obstacles = await projections.erasureObstacles(partition, asLogIndex(erasure));
      return obstacles.length === 0 ? null : obstacles.join('; ');
    } catch (error) {
      if (error instanceof MetadError) return error.message;
      throw error;
    }
  }

  /** Runs the operation `retention.<verb>` on every member, and labels each item with its node. */
  private async askMembers<Item>(
    verb: string,
    body: object,
    local: () => { items: readonly Item[] } | Promise<{ items: readonly Item[] }>,
  ): Promise<{ answers: (Item & { node: string })[]; unreachable: string[] }> {
    const members = this.directory.members();
    const replies = await Promise.all(
      members.map(async (node) =>
        node === this.raft.node.self
          ? local()
          : this.peers.askOrNull<{ items: readonly Item[] }>(node, 'retention', verb, body, askMs),
      ),
    );
    return {
      answers: members.flatMap(
        (node, at) => replies[at]?.items.map((item) => ({ node, ...item })) ?? [],
      ),
      unreachable: members.filter((_, at) => replies[at] === null),
    };
  }
}
