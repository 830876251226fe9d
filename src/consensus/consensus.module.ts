import { Global, Module, type Provider } from '@nestjs/common';
import type { NatsConnection } from '@nats-io/transport-node';
import type { CompiledKinds } from '@metad/kinds/custom';
import type { Clock } from '@metad/foundation';
import { FatalErrors } from '../common/fatal-errors.js';
import type { Logger } from '../common/logger.js';
import {
  CLOCK,
  CONFIGURATION,
  NATS_CONNECTION,
  LOGGER,
  COMPILED_KINDS_TOKEN,
} from '../common/tokens.js';
import type { Configuration } from '../config/configuration.js';
import { LiveEventSource } from '../events/live-event-source.js';
import { LOG_REPLAY_DEPENDENCIES } from '../events/replay-ports.js';
import { ClockSkewMonitor } from './comparison/clock-skew-monitor.js';
import { ReplicaDivergenceDetector } from './comparison/replica-divergence-detector.js';
import { ConsensusLifecycle } from './consensus-lifecycle.js';
import { Consensus } from './consensus.js';
import { KindChangeCoordinator } from './kinds/kind-changes.js';
import { KindRecordChecker } from './kinds/kind-check.js';
import { KindsRefresher } from './kinds/kinds-refresher.js';
import { KindsPropagator } from './kinds/kinds-propagator.js';
import { KnownKinds, STATIC_KIND_REGISTRY_TOKEN } from './known-kinds.js';
import { LeaseExpiry } from './log/lease-expiry.js';
import { LogReplaySource } from './log/replay-feed.js';
import { StateMachineNotifier } from './machine-notifier.js';
import { ClusterBootstrapper } from './membership/cluster-bootstrapper.js';
import { FeatureLevelRaiser } from './membership/feature-level-raiser.js';
import { Membership } from './membership/membership.js';
import { PeerAdminClient } from './membership/peer-admin.js';
import { PeerHandshake } from './membership/peer-handshake.js';
import { RulesFingerprintVerifier } from './membership/rules-agreement.js';
import { openRaft } from './open-raft.js';
import { RaftNodeResources, RAFT_NODE } from './opened-raft.js';
import { PartitionDirectory } from './partition-directory.js';
import { PartitionStateMachines } from './partition-machines.js';
import { Quotas } from './quotas.js';

/** Opens the data directory and creates the Raft node. `ConsensusLifecycle` starts and stops it. */
const openedRaftProvider: Provider = {
  provide: RaftNodeResources,
  inject: [
    CONFIGURATION,
    NATS_CONNECTION,
    PartitionStateMachines,
    PeerAdminClient,
    FatalErrors,
    CLOCK,
    LOGGER,
  ],
  useFactory: (
    configuration: Configuration,
    connection: NatsConnection,
    machines: PartitionStateMachines,
    peers: PeerAdminClient,
    fatalErrors: FatalErrors,
    clock: Clock,
    logger: Logger,
  ): Promise<RaftNodeResources> => {
    const onFatal = (error: Error): void => fatalErrors.report(error);
    return openRaft({ configuration, connection, machines, clock, logger, peers, onFatal });
  },
};

const exported: Provider[] = [
  openedRaftProvider,
  {
    provide: RAFT_NODE,
    inject: [RaftNodeResources],
    useFactory: (raft: RaftNodeResources) => raft.node,
  },
  ClockSkewMonitor,
  Consensus,
  ConsensusLifecycle,
  KindChangeCoordinator,
  KindRecordChecker,
  KindsRefresher,
  KindsPropagator,
  KnownKinds,
  LeaseExpiry,
  FeatureLevelRaiser,
  LiveEventSource,
  Membership,
  PartitionDirectory,
  PartitionStateMachines,
  PeerAdminClient,
  PeerHandshake,
  Quotas,
  RulesFingerprintVerifier,
  ReplicaDivergenceDetector,
];

/** Provides the Raft node of this process, its state machines and their background tasks. */
@Global()
@Module({
  providers: [
    ...exported,
    ClusterBootstrapper,
    StateMachineNotifier,
    { provide: LOG_REPLAY_DEPENDENCIES, useClass: LogReplaySource },
    {
      provide: STATIC_KIND_REGISTRY_TOKEN,
      inject: [COMPILED_KINDS_TOKEN],
      useFactory: (kinds: CompiledKinds) => kinds.registry,
    },
  ],
  exports: exported,
})
export class ConsensusModule {}
