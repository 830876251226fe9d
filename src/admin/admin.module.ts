import { Module } from '@nestjs/common';
import { DiscoveryModule } from '@nestjs/core';
import { CommandModule } from '../command/command.module.js';
import { DueModule } from '../due/due.module.js';
import { CommonModule } from '../common/common.module.js';
import { ConsensusLifecycleModule } from '../consensus/lifecycle/consensus-lifecycle.module.js';
import { ConsensusModule } from '../consensus/consensus.module.js';
import { EntriesModule } from '../consensus/entries/entries.module.js';
import { FeatureLevelModule } from '../consensus/feature-level/feature-level.module.js';
import { InternalWritesModule } from '../consensus/internal-writes/internal-writes.module.js';
import { JoiningModule } from '../consensus/joining/joining.module.js';
import { KindChangesModule } from '../consensus/kind-changes/kind-changes.module.js';
import { KindsModule } from '../consensus/kinds/kinds.module.js';
import { LogModule } from '../consensus/log/log.module.js';
import { MembershipModule } from '../consensus/membership/membership.module.js';
import { PlacementModule } from '../consensus/placement/placement.module.js';
import { ProposersModule } from '../consensus/proposers/proposers.module.js';
import { QuotasModule } from '../consensus/quotas/quotas.module.js';
import { RaftModule } from '../consensus/raft/raft.module.js';
import { ReplicasModule } from '../consensus/replicas/replicas.module.js';
import { RetentionModule } from '../consensus/retention/retention.module.js';
import { RulesModule } from '../consensus/rules/rules.module.js';
import { ClusterStateModule } from '../consensus/state/cluster-state.module.js';
import { TransactionsModule } from '../consensus/transactions/transactions.module.js';
import { ProjectionModule } from '../projection/projection.module.js';
import { FieldKeysModule } from '../secrets/field-keys.module.js';
import { NatsModule } from '../transport/nats/nats.module.js';
import { AdminOperationExplorer } from './admin-operation-explorer.js';
import { AdminRequestHandler } from './admin-request-handler.js';
import { AdminRouter } from './admin-router.js';
import { AdminController } from './admin.controller.js';
import { ClusterRecords } from './cluster-records.js';
import { ClusterOperations } from './cluster.operations.js';
import { FindingsModule } from './health/findings.module.js';
import { KindAdministration } from './kind-administration.js';
import { KindOperations } from './kind.operations.js';
import { LogLevelOperations } from './log-level.operations.js';
import { BackupVerificationOperations } from './log/backup-verification.operations.js';
import { BackupOperations } from './log/backup.operations.js';
import { EntryStreamOperations } from './log/entry-stream.operations.js';
import { HistoryReplicaRouter } from './log/history-replica-router.js';
import { HistoryOperations } from './log/history.operations.js';
import { LogOperations } from './log/log.operations.js';
import { MemberAdministration } from './members/member-administration.js';
import { MemberOperations } from './members/member.operations.js';
import { NodeOperations } from './node.operations.js';
import { PartitionLeaderRouter } from './partition-leader-router.js';
import { PartitionTransfer } from './partition-transfer.js';
import { PartitionOperations } from './partition.operations.js';
import { PauseOperations } from './pause.operations.js';
import { PlacementStatusService } from './placement/placement-status.service.js';
import { PlacementOperations } from './placement/placement.operations.js';
import { QuorumCheckService } from './placement/quorum-check.service.js';
import { ReplicationFactorService } from './placement/replication-factor.service.js';
import { JobOperations } from './projections/job.operations.js';
import { PendingTableOperations } from './projections/pending-table.operations.js';
import { ProjectionOperations } from './projections/projection.operations.js';
import { SchemaOperations } from './projections/schema.operations.js';
import { TableAccessOperations } from './projections/table-access.operations.js';
import { VerificationMetricsProvider } from './projections/verification-metrics.provider.js';
import { QuotaOperations } from './quota.operations.js';
import { RecordOperations } from './record.operations.js';
import { ReplicaOperations } from './replica.operations.js';
import { DescendantSearch } from './retention/descendant-search.js';
import { ErasureTargetSearch } from './retention/erasure-target-search.js';
import { ErasureService } from './retention/erasure.service.js';
import { HistoryInspector } from './retention/history-inspector.js';
import { HistoryRowCounter } from './retention/history-row-counter.js';
import { HistoryTrimService } from './retention/history-trim.service.js';
import { RetentionEntrySender } from './retention/retention-entry-sender.js';
import { RetentionStatusService } from './retention/retention-status.service.js';
import { RetentionOperations } from './retention/retention.operations.js';
import { FieldKeyAdministration } from './secrets/field-key-administration.js';
import { SecretOperations } from './secrets/secret.operations.js';
import { SetupRevisionTracker } from './setup-revision-tracker.js';
import { SystemLeaderRouter } from './system-leader-router.js';
import { TransactionOperations } from './transaction.operations.js';

/** Provides the administrative operations, which inspect and control this node and the cluster. */
@Module({
  imports: [
    ClusterStateModule,
    CommandModule,
    CommonModule,
    ConsensusLifecycleModule,
    ConsensusModule,
    DiscoveryModule,
    DueModule,
    EntriesModule,
    FeatureLevelModule,
    FieldKeysModule,
    FindingsModule,
    InternalWritesModule,
    JoiningModule,
    KindChangesModule,
    KindsModule,
    LogModule,
    MembershipModule,
    NatsModule,
    PlacementModule,
    ProjectionModule,
    ProposersModule,
    QuotasModule,
    RaftModule,
    ReplicasModule,
    RetentionModule,
    RulesModule,
    TransactionsModule,
  ],
  controllers: [AdminController],
  providers: [
    AdminRouter,
    AdminRequestHandler,
    AdminOperationExplorer,
    KindAdministration,
    MemberAdministration,
    PartitionTransfer,
    SystemLeaderRouter,
    PartitionLeaderRouter,
    PauseOperations,
    LogOperations,
    EntryStreamOperations,
    HistoryOperations,
    HistoryReplicaRouter,
    LogLevelOperations,
    BackupOperations,
    BackupVerificationOperations,
    ClusterOperations,
    ClusterRecords,
    NodeOperations,
    SetupRevisionTracker,
    MemberOperations,
    PlacementOperations,
    PlacementStatusService,
    QuorumCheckService,
    ReplicationFactorService,
    PartitionOperations,
    ReplicaOperations,
    QuotaOperations,
    PendingTableOperations,
    ProjectionOperations,
    SchemaOperations,
    TableAccessOperations,
    JobOperations,
    VerificationMetricsProvider,
    KindOperations,
    RecordOperations,
    FieldKeyAdministration,
    SecretOperations,
    TransactionOperations,
    RetentionOperations,
    RetentionEntrySender,
    RetentionStatusService,
    HistoryInspector,
    HistoryRowCounter,
    DescendantSearch,
    HistoryTrimService,
    ErasureService,
    ErasureTargetSearch,
  ],
  exports: [AdminRequestHandler, AdminRouter, SystemLeaderRouter],
})
export class AdminModule {}
