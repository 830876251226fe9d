import { Module } from '@nestjs/common';
import { CommandModule } from '../command/command.module.js';
import { CommonModule } from '../common/common.module.js';
import { provideClass } from '../common/provide-class.js';
import { requireLocalMachine } from '../consensus/replicas/local-machine.js';
import { KnownKinds } from '../consensus/state/known-kinds.js';
import { PartitionDirectory } from '../consensus/state/partition-directory.js';
import { PartitionStateMachines } from '../consensus/state/partition-state-machines.js';
import { ConsensusModule } from '../consensus/consensus.module.js';
import { EntriesModule } from '../consensus/entries/entries.module.js';
import { KindsModule } from '../consensus/kinds/kinds.module.js';
import { QuotasModule } from '../consensus/quotas/quotas.module.js';
import { ReplicasModule } from '../consensus/replicas/replicas.module.js';
import { ClusterStateModule } from '../consensus/state/cluster-state.module.js';
import { TransactionsModule } from '../consensus/transactions/transactions.module.js';
import { LimitsModule } from '../limits/limits.module.js';
import { ProjectionModule } from '../projection/projection.module.js';
import { FieldKeysModule } from '../secrets/field-keys.module.js';
import { NatsModule } from '../transport/nats/nats.module.js';
import { EqualityListService } from './equality-list-service.js';
import { LeaderQueryRouter } from './leader-query-router.js';
import { ListForPeerHandler } from './list-for-peer.handler.js';
import { ListForwarder } from './list-forwarder.js';
import { InMemoryListReader } from './local/in-memory-list-reader.js';
import { InMemoryRecordLookup, QueryService } from '@metad/reads';
import { ListIndexBuilder } from './local/list-index-builder.js';
import { LocalReadBarrier } from './local/local-read-barrier.js';
import { UnwrittenChanges } from './local/unwritten-changes.js';
import { LookUpForPeerHandler } from './look-up-for-peer.handler.js';
import { QueryController } from './query.controller.js';
import { RemoteReplicaReader } from './remote-replica-reader.js';
import { RevealHandler } from './reveal.handler.js';
import { RunQueryHandler } from './run-query.handler.js';
import { ReadConsistencyEnforcer } from './read-consistency-enforcer.js';
import { TableQueryService } from './table-query-service.js';

/** The read side: answers look-ups and equality lists from the state machines, and other lists from PostgreSQL. */
@Module({
  imports: [
    ClusterStateModule,
    CommandModule,
    CommonModule,
    ConsensusModule,
    EntriesModule,
    FieldKeysModule,
    KindsModule,
    LimitsModule,
    NatsModule,
    ProjectionModule,
    QuotasModule,
    ReplicasModule,
    TransactionsModule,
  ],
  controllers: [QueryController],
  providers: [
    RunQueryHandler,
    RevealHandler,
    provideClass(QueryService, [
      KnownKinds,
      InMemoryRecordLookup,
      LocalReadBarrier,
      ReadConsistencyEnforcer,
      RemoteReplicaReader,
      TableQueryService,
    ]),
    provideClass(ReadConsistencyEnforcer, [
      LocalReadBarrier,
      RemoteReplicaReader,
      UnwrittenChanges,
    ]),
    {
      provide: InMemoryRecordLookup,
      inject: [PartitionStateMachines, PartitionDirectory],
      useFactory: (machines: PartitionStateMachines, directory: PartitionDirectory) =>
        new InMemoryRecordLookup(
          (partition) => requireLocalMachine(machines, partition),
          directory,
        ),
    },
    TableQueryService,
    LeaderQueryRouter,
    EqualityListService,
    InMemoryListReader,
    ListIndexBuilder,
    LocalReadBarrier,
    UnwrittenChanges,
    RemoteReplicaReader,
    LookUpForPeerHandler,
    ListForwarder,
    ListForPeerHandler,
  ],
  exports: [QueryService],
})
export class QueryModule {}
