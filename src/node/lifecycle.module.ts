import { Module, type OnModuleInit } from '@nestjs/common';
import { AdminModule } from '../admin/admin.module.js';
import { CommonModule } from '../common/common.module.js';
import { FatalErrorReporter } from '../common/fatal-error-reporter.js';
import { ComparisonModule } from '../consensus/comparison/comparison.module.js';
import { ConsensusLifecycleModule } from '../consensus/lifecycle/consensus-lifecycle.module.js';
import { MembershipModule } from '../consensus/membership/membership.module.js';
import { RaftModule } from '../consensus/raft/raft.module.js';
import { ClusterStateModule } from '../consensus/state/cluster-state.module.js';
import { NatsModule } from '../transport/nats/nats.module.js';
import { TransportModule } from '../transport/transport.module.js';
import { DrainOperations } from './drain.operations.js';
import { FaultMonitor } from './fault-monitor.js';
import { NodeLifecycle } from './node-lifecycle.js';
import { QueueGroupKeeper } from './queue-group/queue-group-keeper.js';
import { ServiceDiscovery } from './service-discovery.js';
import { SettingsOperations } from './settings.operations.js';

/** Provides the start, drain and shutdown of this node. */
@Module({
  imports: [
    AdminModule,
    ClusterStateModule,
    CommonModule,
    ComparisonModule,
    ConsensusLifecycleModule,
    MembershipModule,
    NatsModule,
    RaftModule,
    TransportModule,
  ],
  providers: [
    NodeLifecycle,
    DrainOperations,
    FaultMonitor,
    QueueGroupKeeper,
    ServiceDiscovery,
    SettingsOperations,
  ],
  exports: [NodeLifecycle],
})
export class LifecycleModule implements OnModuleInit {
  constructor(
    private readonly lifecycle: NodeLifecycle,
    private readonly fatalErrors: FatalErrorReporter,
  ) {}

  onModuleInit(): void {
    this.fatalErrors.onError((error) => this.lifecycle.fail(error));
  }
}
