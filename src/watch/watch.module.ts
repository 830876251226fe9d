import { Module, type Provider, type Type } from '@nestjs/common';
import { NamedReaders, RegisteredModels } from '@metad/state-machine';
import { CommandModule } from '../command/command.module.js';
import { CommonModule } from '../common/common.module.js';
import { provideClass } from '../common/provide-class.js';
import { ConsensusService } from '../consensus/consensus.service.js';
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
  WatchSessions,
  SnapshotBarrier,
  WatchMessageEncoder,
  WatchService,
  WatchEngine,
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
import { NodeWatchPorts } from './node-watch-ports.js';

const providePart = <Part extends keyof WatchEngine>(
  type: Type<WatchEngine[Part]>,
  part: Part,
): Provider => ({
  provide: type,
  inject: [WatchEngine],
  useFactory: (engine: WatchEngine) => engine[part],
});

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
    provideClass(SnapshotBarrier, [ConsensusService, TransactionBarrier, ClusterEntrySource]),
    provideClass(WatchEngine, [NodeWatchPorts]),
    providePart(ErasureTracker, 'erasures'),
    providePart(LocalRecordReader, 'records'),
    providePart(NamedReaders, 'readers'),
    providePart(RegisteredModels, 'models'),
    providePart(WatchHub, 'hub'),
    providePart(WatchMessageEncoder, 'messages'),
    providePart(WatchService, 'service'),
    providePart(WatchSessions, 'sessions'),
    EventFeed,
    KindChangeOperations,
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
