import { Module } from '@nestjs/common';
import { NamedReaders, RegisteredModels } from '@metad/state-machine';
import { CommandModule } from '../command/command.module.js';
import { CommonModule } from '../common/common.module.js';
import { provideClass } from '../common/provide-class.js';
import { CLOCK, LOGGER } from '../common/tokens.js';
import { ConsensusService } from '../consensus/consensus.service.js';
import { KnownKinds } from '../consensus/state/known-kinds.js';
import { PartitionDirectory } from '../consensus/state/partition-directory.js';
import { TransactionBarrier } from '../consensus/transactions/transaction-barrier.js';
import { ConsensusModule } from '../consensus/consensus.module.js';
import { EntriesModule } from '../consensus/entries/entries.module.js';
import { KindsModule } from '../consensus/kinds/kinds.module.js';
import { ProposersModule } from '../consensus/proposers/proposers.module.js';
import { QuotasModule } from '../consensus/quotas/quotas.module.js';
import { ReplicasModule } from '../consensus/replicas/replicas.module.js';
import { ClusterStateModule } from '../consensus/state/cluster-state.module.js';
import { TransactionsModule } from '../consensus/transactions/transactions.module.js';
import { ClusterEntrySource } from '../events/cluster-entry-source.js';
import { NatsModule } from '../transport/nats/nats.module.js';
import { WatchLifecycle } from './watch-lifecycle.js';
import { EventFeed } from './event-feed.js';
import {
  WatchHub,
  ErasureTracker,
  LocalRecordReader,
  PartitionProber,
  ModelInquiries,
  WatchSessions,
  SnapshotBarrier,
  WatchMessageEncoder,
  WatchService,
  WatchRequestRouter,
} from '@metad/reads';
import { KindChangeOperations } from './kind-change.operations.js';
import { ReadEventsHandler } from './read-events.handler.js';
import { NodeReaderPorts } from './readers/node-reader-ports.js';
import { ReadModelMetricsProvider } from './readers/read-model-metrics.provider.js';
import { ReadModelOperations } from './readers/read-model.operations.js';
import { ReaderMetricsProvider } from './readers/reader-metrics.provider.js';
import { ReaderSweeper } from './readers/reader-sweeper.js';
import { ReaderOperations } from './readers/reader.operations.js';
import { WatchConcurrencyLimits } from './watch-concurrency-limits.js';
import { WatchController } from './watch.controller.js';
import { NodeHistoryPorts, NodeWatchPorts } from './node-watch-ports.js';

/** Provides watches, named readers, the administration of read models, the event feed and the `Catchup` query. */
@Module({
  imports: [
    ClusterStateModule,
    CommandModule,
    CommonModule,
    ConsensusModule,
    EntriesModule,
    KindsModule,
    NatsModule,
    ProposersModule,
    QuotasModule,
    ReplicasModule,
    TransactionsModule,
  ],
  controllers: [WatchController],
  providers: [
    provideClass(LocalRecordReader, [ClusterEntrySource, PartitionDirectory, KnownKinds]),
    provideClass(WatchMessageEncoder, [LocalRecordReader]),
    provideClass(ErasureTracker, [NodeHistoryPorts]),
    provideClass(WatchHub, [ClusterEntrySource, LocalRecordReader, WatchMessageEncoder, LOGGER]),
    provideClass(WatchSessions, [
      WatchHub,
      ClusterEntrySource,
      LocalRecordReader,
      LocalRecordReader,
      ErasureTracker,
      WatchMessageEncoder,
      WatchConcurrencyLimits,
      CLOCK,
      LOGGER,
    ]),
    provideClass(SnapshotBarrier, [ConsensusService, TransactionBarrier, ClusterEntrySource]),
    provideClass(PartitionProber, [PartitionDirectory, KnownKinds, SnapshotBarrier]),
    provideClass(ModelInquiries, [NodeHistoryPorts]),
    provideClass(WatchService, [NodeWatchPorts]),
    provideClass(WatchRequestRouter, [WatchService, ModelInquiries, PartitionProber]),
    provideClass(NamedReaders, [NodeReaderPorts]),
    provideClass(RegisteredModels, [NodeReaderPorts, NamedReaders]),
    EventFeed,
    KindChangeOperations,
    NodeHistoryPorts,
    NodeReaderPorts,
    NodeWatchPorts,
    ReadEventsHandler,
    ReadModelMetricsProvider,
    ReadModelOperations,
    ReaderMetricsProvider,
    ReaderOperations,
    ReaderSweeper,
    WatchConcurrencyLimits,
    WatchLifecycle,
  ],
  exports: [NamedReaders, RegisteredModels, SnapshotBarrier, WatchService],
})
export class WatchModule {}
