import { Module } from '@nestjs/common';
import { CommonModule } from '../../common/common.module.js';
import { NatsModule } from '../../transport/nats/nats.module.js';
import { RaftModule } from '../raft/raft.module.js';
import { ClusterStateModule } from '../state/cluster-state.module.js';
import { RemotePartitions } from './remote-partitions.js';
import { ReplicaFreshnessMonitor } from './replica-freshness-monitor.js';
import { ReplicaLagEstimator } from './replica-lag-estimator.js';
import { ReplicaLocator } from './replica-locator.js';

/** Finds the replicas of a partition, on this node or on others, and tracks how current they are. */
@Module({
  imports: [ClusterStateModule, CommonModule, NatsModule, RaftModule],
  providers: [ReplicaLocator, RemotePartitions, ReplicaFreshnessMonitor, ReplicaLagEstimator],
  exports: [RemotePartitions, ReplicaFreshnessMonitor, ReplicaLagEstimator, ReplicaLocator],
})
export class ReplicasModule {}
