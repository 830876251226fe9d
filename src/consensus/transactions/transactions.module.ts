import { Module } from '@nestjs/common';
import { TransactionDriver } from '@metad/state-machine';
import { CommonModule } from '../../common/common.module.js';
import { NatsModule } from '../../transport/nats/nats.module.js';
import { ConsensusModule } from '../consensus.module.js';
import { KindsModule } from '../kinds/kinds.module.js';
import { ReplicasModule } from '../replicas/replicas.module.js';
import { ClusterStateModule } from '../state/cluster-state.module.js';
import { HoldBroadcaster } from './hold-broadcaster.js';
import { NodeTransactionPorts } from './node-transaction-ports.js';
import { RemotePartLeaders } from './remote-part-leaders.js';
import { TransactionBarrier } from './transaction-barrier.js';
import { TransactionMetrics } from './transaction-metrics.js';
import { TransactionSweepTask } from './transaction-sweep-task.js';

/** Runs the transactions that span partitions, and makes reads wait for them. */
@Module({
  imports: [
    ClusterStateModule,
    CommonModule,
    ConsensusModule,
    KindsModule,
    NatsModule,
    ReplicasModule,
  ],
  providers: [
    NodeTransactionPorts,
    {
      provide: TransactionDriver,
      inject: [NodeTransactionPorts],
      useFactory: (ports: NodeTransactionPorts) => new TransactionDriver(ports),
    },
    RemotePartLeaders,
    TransactionBarrier,
    HoldBroadcaster,
    TransactionSweepTask,
    TransactionMetrics,
  ],
  exports: [HoldBroadcaster, NodeTransactionPorts, TransactionBarrier, TransactionDriver],
})
export class TransactionsModule {}
