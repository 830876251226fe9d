import { Inject, Injectable } from '@nestjs/common';
import { z } from 'zod';
import { MetadError } from '@metad/contract';
import { asPartitionId, type PartitionId } from '@metad/foundation';
import type { PartitionStatus, RaftNode } from '@metad/raft';
import { maxPartitionsPerDigestRequest } from '../consensus/comparison/replica-divergence-detector.js';
import { RAFT_NODE } from '../consensus/raft/raft-node-resources.js';
import { PartitionStateMachines } from '../consensus/state/partition-state-machines.js';
import { DecisionJournal } from '../consensus/rules/decision-journal.js';
import { MutatingAdminOperation, ReadOnlyAdminOperation } from './admin-operation.js';
import { MemberAdministration } from './members/member-administration.js';
import { PartitionTransfer } from './partition-transfer.js';
import { partitionNumberSchema, pinnedVotersSchema } from './schemas.js';

const replicasBody = z.strictObject({ partition: partitionNumberSchema });
const pinBody = z.strictObject({ partition: partitionNumberSchema, voters: pinnedVotersSchema });
const describeBody = z.strictObject({ partition: partitionNumberSchema.optional() });
const marksBody = z.strictObject({
  partitions: z.array(partitionNumberSchema).max(maxPartitionsPerDigestRequest),
  decidedAt: z.strictObject({ partition: partitionNumberSchema, index: z.int().min(1) }).optional(),
});
const transferBody = z.strictObject({
  partition: partitionNumberSchema,
  to: z.string().min(1).max(64),
  forwarded: z.boolean().optional(),
});

/** Reports the Raft status of partitions, and moves their voters and leaders. */
@Injectable()
export class PartitionOperations {
  constructor(
    @Inject(RAFT_NODE) private readonly node: RaftNode,
    private readonly machines: PartitionStateMachines,
    private readonly members: MemberAdministration,
    private readonly transfers: PartitionTransfer,
    private readonly decisionJournal: DecisionJournal,
  ) {}

  @ReadOnlyAdminOperation('partition.replicas', replicasBody)
  replicas(body: z.infer<typeof replicasBody>): Promise<object> {
    return this.members.replicas(asPartitionId(body.partition));
  }

  @MutatingAdminOperation('partition.pin', pinBody)
  pin(body: z.infer<typeof pinBody>): Promise<object> {
    return this.members.change({ type: 'PinVoters', ...body });
  }

  /** Describes this node's replica of one partition, or of all partitions. */
  @ReadOnlyAdminOperation('partition.describe', describeBody)
  describe(body: z.infer<typeof describeBody>): object {
    const { node, machines } = this;
    const wanted =
      body.partition === undefined ? node.partitions() : [asPartitionId(body.partition)];
    const statuses = wanted.map((id) => node.status(id));
    if (statuses.includes(null)) throw notHere(body.partition);
    return {
      items: statuses.map((status) => describeReplica(status as PartitionStatus, machines)),
    };
  }

  /**
   * Returns the latest state digests of this node's replicas, which a leader compares to detect
   * divergence. `decidedAt` also requests one digest of the decision journal.
   */
  @ReadOnlyAdminOperation('partition.marks', marksBody)
  marks({ partitions, decidedAt }: z.infer<typeof marksBody>): object {
    const { machines } = this;
    const isHere = (id: PartitionId): boolean => id === 0 || machines.has(id);
    const ids = partitions.map(asPartitionId);
    const marks = ids.map((id) => (isHere(id) ? machines.compared(id).mark : null));
    if (decidedAt === undefined) return { marks };
    const recorded = this.decisionJournal.read(asPartitionId(decidedAt.partition));
    return { marks, decision: recorded(decidedAt.index) };
  }

  @MutatingAdminOperation('partition.transfer', transferBody)
  transfer(body: z.infer<typeof transferBody>): Promise<object> {
    return this.transfers.run(body);
  }
}

/** Converts a replica's Raft status to a row of the `partition.describe` reply. */
function describeReplica(
  status: PartitionStatus,
  machines: PartitionStateMachines,
): Record<string, unknown> {
  const { partition: id, role, term, leader, commit, applied, lastIndex, firstIndex } = status;
  const { conf, state, reason, lastTerm } = status;
  return {
    partition: id,
    role,
    term,
    leader,
    commitIndex: commit,
    appliedIndex: applied,
    firstIndex,
    lastIndex,
    lastTerm,
    voters: conf.voters,
    learners: conf.learners,
    digest: digestOf(id, machines),
    state,
    ...(reason !== null && { reason }),
  };
}

function digestOf(id: PartitionId, machines: PartitionStateMachines): string | null {
  return machines.has(id) ? machines.user(id).digest() : null;
}

const notHere = (id: number | undefined): MetadError =>
  new MetadError('NOT_FOUND', `this node has no replica of partition ${id}`, { partition: id });
