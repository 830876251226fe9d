import { Global, Module, type Provider } from '@nestjs/common';
import type { NatsConnection } from '@nats-io/transport-node';
import type { ProgramKinds } from '@metad/kinds/custom';
import type { Clock } from '@metad/foundation';
import { Faults } from '../common/faults.js';
import type { Logger } from '../common/logger.js';
import { CLOCK, CONFIGURATION, CONNECTION, LOGGER, PROGRAM_KINDS } from '../common/tokens.js';
import type { Configuration } from '../config/configuration.js';
import { LiveEventSource } from '../events/live-event-source.js';
import { REPLAY_PORTS } from '../events/replay-ports.js';
import { ClockWatch } from './comparison/clock-watch.js';
import { StateComparison } from './comparison/state-comparison.js';
import { ConsensusStage } from './consensus-stage.js';
import { Consensus } from './consensus.js';
import { KindChanges } from './kinds/kind-changes.js';
import { KindCheck } from './kinds/kind-check.js';
import { KindsBarrier } from './kinds/kinds-barrier.js';
import { KindsUptake } from './kinds/kinds-uptake.js';
import { KnownKinds, STATIC_KINDS } from './known-kinds.js';
import { LeaseExpiry } from './log/lease-expiry.js';
import { ReplayFeed } from './log/replay-feed.js';
import { MachineNotifier } from './machine-notifier.js';
import { ClusterBirth } from './membership/cluster-birth.js';
import { LevelRaises } from './membership/level-raises.js';
import { Membership } from './membership/membership.js';
import { PeerAdmin } from './membership/peer-admin.js';
import { PeerHandshake } from './membership/peer-handshake.js';
import { RulesAgreement } from './membership/rules-agreement.js';
import { openRaft } from './open-raft.js';
import { OpenedRaft, RAFT_NODE } from './opened-raft.js';
import { PartitionDirectory } from './partition-directory.js';
import { PartitionMachines } from './partition-machines.js';
import { Quotas } from './quotas.js';

/** Opens the data directory and creates the Raft node. `ConsensusLifecycle` starts and stops it. */
const openedRaftProvider: Provider = {
  provide: OpenedRaft,
  inject: [CONFIGURATION, CONNECTION, PartitionMachines, PeerAdmin, Faults, CLOCK, LOGGER],
  useFactory: (
    configuration: Configuration,
    connection: NatsConnection,
    machines: PartitionMachines,
    peers: PeerAdmin,
    faults: Faults,
    clock: Clock,
    logger: Logger,
  ): Promise<OpenedRaft> => {
    const onFatal = (error: Error): void => faults.report(error);
    return openRaft({ configuration, connection, machines, clock, logger, peers, onFatal });
  },
};

const exported: Provider[] = [
  openedRaftProvider,
  { provide: RAFT_NODE, inject: [OpenedRaft], useFactory: (raft: OpenedRaft) => raft.node },
  ClockWatch,
  Consensus,
  ConsensusStage,
  KindChanges,
  KindCheck,
  KindsBarrier,
  KindsUptake,
  KnownKinds,
  LeaseExpiry,
  LevelRaises,
  LiveEventSource,
  Membership,
  PartitionDirectory,
  PartitionMachines,
  PeerAdmin,
  PeerHandshake,
  Quotas,
  RulesAgreement,
  StateComparison,
];

/** Provides the Raft node of this process, its state machines and their background tasks. */
@Global()
@Module({
  providers: [
    ...exported,
    ClusterBirth,
    MachineNotifier,
    { provide: REPLAY_PORTS, useClass: ReplayFeed },
    {
      provide: STATIC_KINDS,
      inject: [PROGRAM_KINDS],
      useFactory: (kinds: ProgramKinds) => kinds.registry,
    },
  ],
  exports: exported,
})
export class ConsensusModule {}
