import { Module } from '@nestjs/common';
import { DiscoveryModule } from '@nestjs/core';
import { CommandModule } from '../command/command.module.js';
import { ProjectionModule } from '../projection/projection.module.js';
import { AdminRequestHandler } from './admin-request-handler.js';
import { AdminOperationExplorer } from './admin-operation-explorer.js';
import { AdminController } from './admin.controller.js';
import { ClusterOperations } from './cluster.operations.js';
import { KindAdministration } from './kind-administration.js';
import { KindOperations } from './kind.operations.js';
import { LogLevelOperations } from './log-level.operations.js';
import { BackupOperations } from './log/backup.operations.js';
import { LogOperations } from './log/log.operations.js';
import { MemberAdministration } from './members/member-administration.js';
import { MemberOperations } from './members/member.operations.js';
import { NodeOperations } from './node.operations.js';
import { PartitionLeadershipTransfer } from './partition-transfer.js';
import { PartitionOperations } from './partition.operations.js';
import { DeadLetterOperations } from './projections/dead-letter.operations.js';
import { JobOperations } from './projections/job.operations.js';
import { ProjectionOperations } from './projections/projection.operations.js';
import { SchemaOperations } from './projections/schema.operations.js';
import { QuotaOperations } from './quota.operations.js';
import { RecordOperations } from './record.operations.js';
import { SystemPartitionLeader } from './system-leader.js';

/** Provides the administrative operations, which inspect and control this node and the cluster. */
@Module({
  imports: [DiscoveryModule, CommandModule, ProjectionModule],
  controllers: [AdminController],
  providers: [
    AdminRequestHandler,
    AdminOperationExplorer,
    KindAdministration,
    MemberAdministration,
    PartitionLeadershipTransfer,
    SystemPartitionLeader,
    LogOperations,
    LogLevelOperations,
    BackupOperations,
    ClusterOperations,
    NodeOperations,
    MemberOperations,
    PartitionOperations,
    QuotaOperations,
    ProjectionOperations,
    SchemaOperations,
    JobOperations,
    DeadLetterOperations,
    KindOperations,
    RecordOperations,
  ],
  exports: [AdminRequestHandler],
})
export class AdminModule {}
