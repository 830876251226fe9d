import { Inject, Injectable, type OnModuleDestroy, type OnModuleInit } from '@nestjs/common';
import type { NatsSubjectBuilders } from '@metad/contract';
import { TransactionDriver } from '@metad/state-machine';
import type { NatsConnection } from '@nats-io/transport-node';
import { z } from 'zod';
import {
  NATS_CONNECTION,
  NATS_SUBJECTS_TOKEN,
  NODE_CONFIGURATION_TOKEN,
} from '../../common/tokens.js';
import type { Configuration } from '@metad/settings/configuration.js';
import { BestEffortBroadcaster } from '../../transport/nats/best-effort-broadcaster.js';

/** All other topics of hints are schema names, which have no hyphen and so cannot equal this one. */
const TOPIC = 'decision-hold';
const requestSchema = z.object({ isHeld: z.boolean() });

/**
 * Carries a table writer's requests for a `DecisionHold` to all nodes, including those that use
 * another schema or no database. The requests are not authenticated, so each node limits its holds.
 */
@Injectable()
export class HoldBroadcaster implements OnModuleInit, OnModuleDestroy {
  private readonly broadcaster: BestEffortBroadcaster<z.infer<typeof requestSchema>>;
  private unsubscribe: () => void = () => undefined;

  constructor(
    private readonly transactionDriver: TransactionDriver,
    @Inject(NODE_CONFIGURATION_TOKEN) { cluster }: Configuration,
    @Inject(NATS_CONNECTION) connection: NatsConnection,
    @Inject(NATS_SUBJECTS_TOKEN) subjects: NatsSubjectBuilders,
  ) {
    const subject = subjects.hints(cluster, TOPIC);
    this.broadcaster = new BestEffortBroadcaster(connection, subject, requestSchema);
  }

  onModuleInit(): void {
    const { hold } = this.transactionDriver;
    this.unsubscribe = this.broadcaster.subscribe(({ isHeld }) =>
      isHeld ? hold.begin() : hold.release(),
    );
  }

  onModuleDestroy(): void {
    this.unsubscribe();
    this.transactionDriver.hold.release();
  }

  setHold(isHeld: boolean): void {
    this.broadcaster.publish({ isHeld });
  }
}
