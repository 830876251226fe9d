import { Global, Module } from '@nestjs/common';
import { AdminRouter } from '../admin/admin-router.js';
import { registerDrainVerbs } from '../admin/node-verbs.js';
import { ConsensusModule } from '../consensus/consensus.module.js';
import { ConsensusStage } from '../consensus/consensus-stage.js';
import { Faults } from '../common/faults.js';
import { Lifecycle } from './lifecycle.js';
import { made } from '../common/made-from.js';
import { NatsHealth } from '../transport/nats/nats-connection.js';
import { NodeFacts } from '../common/node-facts.js';
import { Stages } from '../common/stages.js';
import { CONFIGURATION, LOGGER } from '../common/tokens.js';

const lifecycle = made(
  Lifecycle,
  {
    configuration: CONFIGURATION,
    consensus: ConsensusStage,
    health: NatsHealth,
    logger: LOGGER,
    facts: NodeFacts,
    stages: Stages,
    faults: Faults,
    router: AdminRouter,
  },
  ({ configuration, consensus, health, logger, facts, stages, faults, router }) => {
    const found = new Lifecycle(configuration, consensus, health, logger, facts, stages);
    faults.onFault((error) => found.fail(error));
    registerDrainVerbs(router, found);
    return found;
  },
);

@Global()
@Module({ imports: [ConsensusModule], providers: [lifecycle], exports: [Lifecycle] })
export class LifecycleModule {}
