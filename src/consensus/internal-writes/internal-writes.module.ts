import { Module } from '@nestjs/common';
import { CommonModule } from '../../common/common.module.js';
import { LimitsModule } from '../../limits/limits.module.js';
import { NatsModule } from '../../transport/nats/nats.module.js';
import { ConsensusModule } from '../consensus.module.js';
import { KindsModule } from '../kinds/kinds.module.js';
import { RaftModule } from '../raft/raft.module.js';
import { ClusterStateModule } from '../state/cluster-state.module.js';
import { TransactionsModule } from '../transactions/transactions.module.js';
import { CascadeRunner } from './cascade-runner.js';
import { ClientLoad } from './client-load.js';
import { ClusterHeadroom } from './cluster-headroom.js';
import { HeadroomMeter } from './headroom-meter.js';
import { InternalWriter } from './internal-writer.js';

/**
 * Sends the commands that the cluster writes by itself, for cascades and kind changes. They yield to
 * the clients' load, and stop when a member lacks memory or disk space.
 */
@Module({
  imports: [
    ClusterStateModule,
    CommonModule,
    ConsensusModule,
    KindsModule,
    LimitsModule,
    NatsModule,
    RaftModule,
    TransactionsModule,
  ],
  providers: [InternalWriter, CascadeRunner, ClientLoad, ClusterHeadroom, HeadroomMeter],
  exports: [ClientLoad, ClusterHeadroom, HeadroomMeter, InternalWriter],
})
export class InternalWritesModule {}
