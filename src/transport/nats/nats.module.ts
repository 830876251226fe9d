import { randomBytes } from 'node:crypto';
import { Module } from '@nestjs/common';
import type { NatsConnection } from '@nats-io/transport-node';
import { createNatsSubjectBuilders } from '@metad/contract';
import type { Configuration } from '@metad/settings/configuration.js';
import { NODE_INBOX_PREFIX } from '@metad/settings/broker/reply-subject-policy.js';
import { NatsRequester, systemClock } from '@metad/wire';
import type { Logger } from '../../common/logger.js';
import {
  LOGGER,
  NATS_CONNECTION,
  NATS_SUBJECTS_TOKEN,
  NODE_CONFIGURATION_TOKEN,
} from '../../common/tokens.js';
import { BrokerLimits } from './broker-limits.js';
import { NatsConnectionMonitor } from './nats-connection-monitor.js';
import { PeerAdminClient } from './peer-admin-client.js';

/**
 * The node connects before Nest starts, so that an application's providers are not created while the
 * broker is unreachable. `SettingsModule` passes the connection in, because the options of a `forRoot`
 * would not reach the other modules that import this one.
 */
export interface NatsModuleOptions {
  readonly connection: NatsConnection;
}

export const NATS_MODULE_OPTIONS = Symbol('NatsModuleOptions');

function createRequester(connection: NatsConnection): NatsRequester {
  const inbox = randomBytes(16).toString('hex');
  return new NatsRequester(connection, systemClock, inbox, { inboxPrefix: NODE_INBOX_PREFIX });
}

/** Provides the node's connection to the broker, and the means to send requests over it. */
@Module({
  providers: [
    {
      provide: NATS_CONNECTION,
      inject: [NATS_MODULE_OPTIONS],
      useFactory: ({ connection }: NatsModuleOptions) => connection,
    },
    {
      provide: NATS_SUBJECTS_TOKEN,
      inject: [NODE_CONFIGURATION_TOKEN],
      useFactory: ({ subjectPrefix }: Configuration) => createNatsSubjectBuilders(subjectPrefix),
    },
    {
      provide: NatsConnectionMonitor,
      inject: [NATS_CONNECTION, LOGGER],
      useFactory: (connection: NatsConnection, logger: Logger) =>
        new NatsConnectionMonitor(connection, logger),
    },
    {
      provide: BrokerLimits,
      inject: [NATS_CONNECTION],
      useFactory: (connection: NatsConnection) => new BrokerLimits(connection),
    },
    { provide: NatsRequester, inject: [NATS_CONNECTION], useFactory: createRequester },
    PeerAdminClient,
  ],
  exports: [
    BrokerLimits,
    NATS_CONNECTION,
    NATS_SUBJECTS_TOKEN,
    NatsConnectionMonitor,
    NatsRequester,
    PeerAdminClient,
  ],
})
export class NatsModule {}
