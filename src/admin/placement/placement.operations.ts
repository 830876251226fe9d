import { Injectable } from '@nestjs/common';
import type { ClusterReplicasReply } from '@metad/contract';
import { asPartitionId } from '@metad/foundation';
import { z } from 'zod';
import { ReplicaMover, type LeaderReport } from '../../consensus/placement/replica-mover.js';
import {
  partitionsPerRequestMax,
  type PartitionsReply,
} from '../../consensus/replicas/replica-requests.js';
import {
  EMPTY_BODY_SCHEMA,
  MutatingAdminOperation,
  PeerOperation,
  ReadOnlyAdminOperation,
} from '../admin-operation.js';
import { partitionNumberSchema } from '../schemas.js';
import { SystemLeaderRouter } from '../system-leader-router.js';
import { PlacementStatusService } from './placement-status.service.js';
import { ReplicationFactorService } from './replication-factor.service.js';

const factorSchema = z.literal(['all', 3, 5], { error: 'must be "all", 3 or 5' });
const replicasBody = z.strictObject({
  factor: factorSchema.optional(),
  dryRun: z.boolean().default(false),
});
const setBody = z.strictObject({ factor: factorSchema, dryRun: z.boolean() });
const reportBody = z.strictObject({
  partitions: z.array(partitionNumberSchema).max(partitionsPerRequestMax),
});
const settledBody = z.strictObject({
  partition: partitionNumberSchema,
  generation: z.int().min(1),
  index: z.int().min(1),
});

/** Shows and sets the replication factor, and handles the requests between nodes about moves. */
@Injectable()
export class PlacementOperations {
  constructor(
    private readonly status: PlacementStatusService,
    private readonly factors: ReplicationFactorService,
    private readonly mover: ReplicaMover,
    private readonly leader: SystemLeaderRouter,
  ) {}

  @MutatingAdminOperation('cluster.replicas', replicasBody)
  replicas({ factor, dryRun }: z.infer<typeof replicasBody>): Promise<ClusterReplicasReply> {
    return factor === undefined ? this.status.show() : this.factors.set(factor, dryRun);
  }

  /** Answers like `cluster.replicas` without a factor, but is open to readers and is not audited. */
  @ReadOnlyAdminOperation('cluster.placement', EMPTY_BODY_SCHEMA)
  placement(): Promise<ClusterReplicasReply> {
    return this.status.show();
  }

  @PeerOperation('placement.show', EMPTY_BODY_SCHEMA)
  showAsLeader(): Promise<ClusterReplicasReply> {
    return this.status.showAsLeader();
  }

  @PeerOperation('placement.set', setBody)
  setAsLeader({ factor, dryRun }: z.infer<typeof setBody>): Promise<ClusterReplicasReply> {
    return this.factors.setAsLeader(factor, dryRun);
  }

  @PeerOperation('placement.report', reportBody)
  report({ partitions }: z.infer<typeof reportBody>): PartitionsReply<LeaderReport> {
    const state = this.status.state();
    return { items: partitions.map((id) => this.mover.report(state, asPartitionId(id))) };
  }

  @PeerOperation('placement.settled', settledBody)
  settled(report: z.infer<typeof settledBody>): Promise<object> {
    return this.leader.runIfLeader(async () => {
      await this.mover.recordSettled(report, this.status.state().featureLevel);
      return {};
    });
  }
}
