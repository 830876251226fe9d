import { Module } from '@nestjs/common';
import { systemClock } from '@metad/wire';
import { ClusterClock } from './cluster-clock.js';
import { FatalErrorReporter } from './fatal-error-reporter.js';
import { LifecycleHooks } from './lifecycle-hooks.js';
import { LocalNodeInfo } from './local-node-info.js';
import { CLOCK } from './tokens.js';

/** Provides the clock, the state of this process, and the ways to take part in its start and stop. */
@Module({
  providers: [
    { provide: CLOCK, useFactory: () => new ClusterClock(systemClock) },
    LocalNodeInfo,
    LifecycleHooks,
    FatalErrorReporter,
  ],
  exports: [CLOCK, FatalErrorReporter, LifecycleHooks, LocalNodeInfo],
})
export class CommonModule {}
