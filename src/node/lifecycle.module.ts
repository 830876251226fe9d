import { Global, Module, type OnModuleInit } from '@nestjs/common';
import { FatalErrorReporter } from '../common/fatal-error-reporter.js';
import { ConsensusModule } from '../consensus/consensus.module.js';
import { DrainOperations } from './drain.operations.js';
import { FaultMonitor } from './fault-monitor.js';
import { NodeLifecycle } from './node-lifecycle.js';
import { QueueGroupKeeper } from './queue-group/queue-group-keeper.js';
import { ServiceDiscovery } from './service-discovery.js';
import { SettingsOperations } from './settings.operations.js';

/** Provides the start, drain and shutdown of this node. */
@Global()
@Module({
  imports: [ConsensusModule],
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
