import { Global, Module, type OnModuleInit } from '@nestjs/common';
import { Faults } from '../common/faults.js';
import { ConsensusModule } from '../consensus/consensus.module.js';
import { DrainOperations } from './drain.operations.js';
import { Lifecycle } from './lifecycle.js';
import { ServiceDiscovery } from './service-discovery.js';

/** Provides the start, drain and shutdown of this node. */
@Global()
@Module({
  imports: [ConsensusModule],
  providers: [Lifecycle, DrainOperations, ServiceDiscovery],
  exports: [Lifecycle],
})
export class LifecycleModule implements OnModuleInit {
  constructor(
    private readonly lifecycle: Lifecycle,
    private readonly faults: Faults,
  ) {}

  onModuleInit(): void {
    this.faults.onFault((error) => this.lifecycle.fail(error));
  }
}
