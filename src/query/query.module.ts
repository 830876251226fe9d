import { Module } from '@nestjs/common';
import { CommandModule } from '../command/command.module.js';
import { CommonModule } from '../common/common.module.js';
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
import { InMemoryRecordLookup } from './local/in-memory-record-lookup.js';
import { ListIndexBuilder } from './local/list-index-builder.js';
import { LocalReadBarrier } from './local/local-read-barrier.js';
import { UnwrittenChanges } from './local/unwritten-changes.js';
import { LookUpForPeerHandler } from './look-up-for-peer.handler.js';
import { CONSISTENCY_WAIT_MS, QueryService } from './query-service.js';
import { QueryController } from './query.controller.js';
import { RemoteReplicaReader } from './remote-replica-reader.js';
import { RevealHandler } from './reveal.handler.js';
import { RunQueryHandler } from './run-query.handler.js';

const consistencyWaitMs = 5_000;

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
    QueryService,
    { provide: CONSISTENCY_WAIT_MS, useValue: consistencyWaitMs },
    LeaderQueryRouter,
    InMemoryRecordLookup,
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
