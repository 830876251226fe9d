import { Module, type Provider } from '@nestjs/common';
import type { NatsConnection } from '@nats-io/transport-node';
import type { Clock } from '@metad/foundation';
import type { Configuration } from '@metad/settings/configuration.js';
import { CommonModule } from '../../common/common.module.js';
import { FatalErrorReporter } from '../../common/fatal-error-reporter.js';
import { LocalNodeInfo } from '../../common/local-node-info.js';
import type { Logger } from '../../common/logger.js';
import { CLOCK, LOGGER, NATS_CONNECTION, NODE_CONFIGURATION_TOKEN } from '../../common/tokens.js';
import { LimitsModule } from '../../limits/limits.module.js';
import { MemoryPressureDetector } from '../../limits/memory/memory-pressure-detector.js';
import { NatsModule } from '../../transport/nats/nats.module.js';
import { PeerAdminClient } from '../../transport/nats/peer-admin-client.js';
import { ClusterStateModule } from '../state/cluster-state.module.js';
import { PartitionStateMachines } from '../state/partition-state-machines.js';
import { openRaftNode } from './open-raft.js';
import { RAFT_NODE, RaftNodeResources } from './raft-node-resources.js';

/** Opens the data directory and creates the Raft node. `ConsensusLifecycle` starts and stops it. */
const raftNodeResourcesProvider: Provider = {
  provide: RaftNodeResources,
  inject: [
    NODE_CONFIGURATION_TOKEN,
    NATS_CONNECTION,
    PartitionStateMachines,
    PeerAdminClient,
    MemoryPressureDetector,
    LocalNodeInfo,
    FatalErrorReporter,
    CLOCK,
    LOGGER,
  ],
  useFactory: (
    configuration: Configuration,
    connection: NatsConnection,
    machines: PartitionStateMachines,
    peers: PeerAdminClient,
    memory: MemoryPressureDetector,
    nodeInfo: LocalNodeInfo,
    fatalErrors: FatalErrorReporter,
    clock: Clock,
    logger: Logger,
  ): Promise<RaftNodeResources> => {
    const onFatal = (error: Error): void => fatalErrors.report(error);
    return openRaftNode({
      configuration,
      connection,
      machines,
      clock,
      logger,
      peers,
      memory,
      nodeInfo,
      onFatal,
    });
  },
};

/** Provides the Raft node of this process, with its log, snapshots and transport. */
@Module({
  imports: [ClusterStateModule, CommonModule, LimitsModule, NatsModule],
  providers: [
    raftNodeResourcesProvider,
    {
      provide: RAFT_NODE,
      inject: [RaftNodeResources],
      useFactory: (raft: RaftNodeResources) => raft.node,
    },
  ],
  exports: [RAFT_NODE, RaftNodeResources],
})
export class RaftModule {}
