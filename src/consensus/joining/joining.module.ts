import { Module } from '@nestjs/common';
import { CommonModule } from '../../common/common.module.js';
import { NatsModule } from '../../transport/nats/nats.module.js';
import { ConsensusModule } from '../consensus.module.js';
import { RaftModule } from '../raft/raft.module.js';
import { ClusterStateModule } from '../state/cluster-state.module.js';
import { ClusterBootstrapper } from './cluster-bootstrapper.js';
import { LayoutWarner } from './configured-layout.js';
import { FoundingGuard } from './founding-guard.js';
import { PeerHandshake } from './peer-handshake.js';

/** Exchanges handshakes with peers, so that this node joins its cluster or founds a new one. */
@Module({
  imports: [ClusterStateModule, CommonModule, ConsensusModule, NatsModule, RaftModule],
  providers: [PeerHandshake, FoundingGuard, ClusterBootstrapper, LayoutWarner],
  exports: [FoundingGuard, PeerHandshake],
})
export class JoiningModule {}
