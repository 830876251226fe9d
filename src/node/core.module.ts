import { randomBytes } from 'node:crypto';
import { Global, Module, type DynamicModule } from '@nestjs/common';
import { createNatsSubjectBuilders } from '@metad/contract';
import { MemoryPressureDetector } from '../limits/memory/memory-pressure-detector.js';
import { processMemoryLimit, ProcessMemoryMeter } from '../limits/memory/process-memory-meter.js';
import { NODE_INBOX_PREFIX } from '@metad/settings/broker/reply-subject-policy.js';
import type { CompiledInKinds } from '@metad/kinds/custom';
import type { NatsConnection } from '@nats-io/transport-node';
import { AdminRouter } from '../admin/admin-router.js';
import {
  APPLICATION_NEST_COMPONENTS_TOKEN,
  type ApplicationNestComponents,
} from '../common/extensions.js';
import type { Configuration } from '@metad/settings/configuration.js';
import { FatalErrorReporter } from '../common/fatal-error-reporter.js';
import type { Logger } from '../common/logger.js';
import { LocalNodeInfo } from '../common/local-node-info.js';
import { BrokerLimits } from '../transport/nats/broker-limits.js';
import { NatsConnectionMonitor } from '../transport/nats/nats-connection-monitor.js';
import { NatsRequester, systemClock } from '@metad/client';
import { ClusterClock } from '../common/cluster-clock.js';
import { LifecycleHooks } from '../common/lifecycle-hooks.js';
import type { CommandTracer } from '../telemetry/tracing/command-tracer.js';
import * as tokens from '../common/tokens.js';
import type { MaskedSetting } from './config-print.js';

/** The values that exist before the Nest application is created. */
export interface NodeBootstrapOptions {
  readonly configuration: Configuration;
  readonly maskedSettings: readonly MaskedSetting[];
  readonly logger: Logger;
  readonly connection: NatsConnection;
  readonly version: string;
  readonly tracing: CommandTracer | null;
  readonly kinds: CompiledInKinds;
  readonly extensions: ApplicationNestComponents;
}

/** Provides the configuration, the logger, the NATS connection and other shared values. */
@Global()
@Module({})
export class CoreModule {
  static forRoot({
    configuration,
    maskedSettings,
    logger,
    connection,
    version,
    tracing,
    kinds,
    extensions,
  }: NodeBootstrapOptions): DynamicModule {
    const inbox = randomBytes(16).toString('hex');
    const providers = [
      { provide: tokens.NODE_CONFIGURATION_TOKEN, useValue: configuration },
      { provide: tokens.MASKED_SETTINGS_TOKEN, useValue: maskedSettings },
      { provide: tokens.NODE_NAME, useValue: configuration.node },
      { provide: tokens.SERVER_VERSION_TOKEN, useValue: version },
      { provide: tokens.LOGGER, useValue: logger },
      { provide: tokens.CLOCK, useValue: new ClusterClock(systemClock) },
      { provide: tokens.NATS_CONNECTION, useValue: connection },
      { provide: tokens.TRACING_TOKEN, useValue: tracing },
      { provide: tokens.COMPILED_RECORD_KINDS_TOKEN, useValue: kinds },
      {
        provide: tokens.NATS_SUBJECTS_TOKEN,
        useValue: createNatsSubjectBuilders(configuration.subjectPrefix),
      },
      { provide: NatsConnectionMonitor, useValue: new NatsConnectionMonitor(connection, logger) },
      { provide: BrokerLimits, useValue: new BrokerLimits(connection) },
      {
        provide: NatsRequester,
        useFactory: () =>
          new NatsRequester(connection, systemClock, inbox, { inboxPrefix: NODE_INBOX_PREFIX }),
      },
      LocalNodeInfo,
      AdminRouter,
      LifecycleHooks,
      { provide: APPLICATION_NEST_COMPONENTS_TOKEN, useValue: extensions },
      FatalErrorReporter,
      // Create `ProcessMemoryMeter` now, because it must measure the process's initial memory use before
      // the Raft log is loaded.
      {
        provide: ProcessMemoryMeter,
        useValue: new ProcessMemoryMeter(configuration.memoryMax ?? processMemoryLimit()),
      },
      MemoryPressureDetector,
    ];
    return {
      module: CoreModule,
      providers,
      exports: providers,
    };
  }
}
