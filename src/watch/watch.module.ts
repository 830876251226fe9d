import { Module } from '@nestjs/common';
import { NamedReaders, RegisteredModels } from '@metad/state-machine';
import { CommandModule } from '../command/command.module.js';
import { CommonModule } from '../common/common.module.js';
import { ConsensusModule } from '../consensus/consensus.module.js';
import { EntriesModule } from '../consensus/entries/entries.module.js';
import { KindsModule } from '../consensus/kinds/kinds.module.js';
import { ProposersModule } from '../consensus/proposers/proposers.module.js';
import { QuotasModule } from '../consensus/quotas/quotas.module.js';
import { readErasures } from '../consensus/replicas/read-erasures.js';
import { ReplicaLocator } from '../consensus/replicas/replica-locator.js';
import { ReplicasModule } from '../consensus/replicas/replicas.module.js';
import { ClusterStateModule } from '../consensus/state/cluster-state.module.js';
import { PartitionStateMachines } from '../consensus/state/partition-state-machines.js';
import { TransactionsModule } from '../consensus/transactions/transactions.module.js';
import { ClusterEntrySource } from '../events/cluster-entry-source.js';
import { NatsModule } from '../transport/nats/nats.module.js';
import { EventConsumersLifecycle } from './channel/event-consumers-lifecycle.js';
import { EventFeed } from './channel/event-feed.js';
import { WatchHub } from './channel/watch-hub.js';
import { ErasureTracker } from './erasure-tracker.js';
import { InboxDelivery } from './inbox-delivery.js';
import { KindChangeOperations } from './kind-change.operations.js';
import { LocalRecordReader } from './local-record-reader.js';
import { PartitionProber } from './partition-prober.js';
import { ReadEventsHandler } from './read-events.handler.js';
import { ModelInquiries } from './readers/model-inquiries.js';
import { NodeReaderPorts } from './readers/node-reader-ports.js';
import { ReadModelMetricsProvider } from './readers/read-model-metrics.provider.js';
import { ReadModelOperations } from './readers/read-model.operations.js';
import { ReaderMetricsProvider } from './readers/reader-metrics.provider.js';
import { ReaderSweeper } from './readers/reader-sweeper.js';
import { ReaderOperations } from './readers/reader.operations.js';
import { WatchConcurrencyLimits } from './session/watch-concurrency-limits.js';
import { WatchSessions } from './session/watch-sessions.js';
import { SnapshotBarrier } from './snapshot-barrier.js';
import { WatchMessageEncoder } from './watch-message-encoder.js';
import { WatchController } from './watch.controller.js';
import { WatchService } from './watch.service.js';

/**
 * Provides watches, named readers, the administration of read models, the event feed and the `Catchup` query.
 *
 * Invariants:
 * - A watch receives each partition's matching events in log order, without gaps or duplicates, or
 *   it ends with a `reset` message.
 * - The changes of an erased target are omitted, except for a deletion without values.
 * - No messages are queued for a slow watcher. It falls behind and later reads from the log, so it
 *   never delays other watchers.
 * - The watches of one client connection share a window, so a frozen client cannot fill the broker.
 */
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
    ReadEventsHandler,
    {
      provide: ErasureTracker,
      inject: [ClusterEntrySource, LocalRecordReader, ReplicaLocator, PartitionStateMachines],
      useFactory: (
        source: ClusterEntrySource,
        records: LocalRecordReader,
        locator: ReplicaLocator,
        machines: PartitionStateMachines,
      ) =>
        new ErasureTracker({
          source,
          incarnation: () => records.incarnation(),
          readRemembered: (partition) => readErasures(locator, machines, partition),
        }),
    },
    EventFeed,
    EventConsumersLifecycle,
    InboxDelivery,
    KindChangeOperations,
    LocalRecordReader,
    ModelInquiries,
    NodeReaderPorts,
    PartitionProber,
    {
      provide: NamedReaders,
      inject: [NodeReaderPorts],
      useFactory: (ports: NodeReaderPorts) => new NamedReaders(ports),
    },
    {
      provide: RegisteredModels,
      inject: [NodeReaderPorts, NamedReaders],
      useFactory: (ports: NodeReaderPorts, readers: NamedReaders) =>
        new RegisteredModels(ports, readers),
    },
    ReadModelMetricsProvider,
    ReadModelOperations,
    ReaderMetricsProvider,
    ReaderOperations,
    ReaderSweeper,
    SnapshotBarrier,
    WatchHub,
    WatchMessageEncoder,
    WatchService,
    WatchSessions,
    WatchConcurrencyLimits,
  ],
  exports: [NamedReaders, RegisteredModels, SnapshotBarrier, WatchService],
})
export class WatchModule {}
