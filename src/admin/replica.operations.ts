import { Inject, Injectable } from '@nestjs/common';
import { asPartitionId } from '@metad/foundation';
import type { RaftNode } from '@metad/raft';
import { z } from 'zod';
import { RAFT_NODE } from '../consensus/opened-raft.js';
import { ReplicaLagEstimator } from '../consensus/placement/replica-lag.js';
import { ReplicaLocator } from '../consensus/placement/replica-locator.js';
import {
  partitionsPerRequestMax,
  type PartitionsReply,
  type ReadIndexReport,
  type ReplicaReport,
} from '../consensus/placement/replica-requests.js';
import { PeerOperation } from './admin-operation.js';
import { partitionNumberSchema } from './schemas.js';

const statusBody = z.strictObject({
  partitions: z.array(partitionNumberSchema.transform(asPartitionId)).max(partitionsPerRequestMax),
});
const readIndexBody = statusBody.extend({ waitMs: z.number().int().min(1).max(10_000) });

/** Reports on this node's replicas to the nodes that have no replica of the same partitions. */
@Injectable()
export class ReplicaOperations {
  constructor(
    @Inject(RAFT_NODE) private readonly node: RaftNode,
    private readonly locator: ReplicaLocator,
    private readonly lag: ReplicaLagEstimator,
  ) {}

  @PeerOperation('replica.status', statusBody)
  status({ partitions }: z.infer<typeof statusBody>): PartitionsReply<ReplicaReport> {
    const items = partitions.map((partition) => {
      const status = this.locator.isLocal(partition) ? this.node.status(partition) : null;
      if (status?.state !== 'running' && status?.state !== 'quiet') return null;
      return { leader: status.leader, applied: status.applied, lagMs: this.lag.lagMs(partition) };
    });
    return { items };
  }

  @PeerOperation('replica.read-index', readIndexBody)
  async readIndexes(body: z.infer<typeof readIndexBody>): Promise<PartitionsReply<ReadIndexReport>> {
    const { node, locator } = this;
    const items = body.partitions.map(async (partition) => {
      if (!locator.isLocal(partition)) return null;
      const index = await node.readIndex(partition, body.waitMs).catch(() => null);
      return index === null ? null : { index, leader: node.leaderOf(partition) };
    });
    return { items: await Promise.all(items) };
  }
}
