import { Module } from '@nestjs/common';
import { CommonModule } from '../../common/common.module.js';
import { ClusterEntrySource } from '../../events/cluster-entry-source.js';
import { LocalEntrySource } from '../../events/local-entry-source.js';
import { REPLICA_ACCESS } from '../../events/replica-ports.js';
import { KindsModule } from '../kinds/kinds.module.js';
import { LogModule } from '../log/log.module.js';
import { RaftModule } from '../raft/raft.module.js';
import { ReplicasModule } from '../replicas/replicas.module.js';
import { ClusterStateModule } from '../state/cluster-state.module.js';
import { EntryReplicaAccess } from './entry-replica-access.js';

/** Provides the committed entries of every partition, from this node's replicas or from others. */
@Module({
  imports: [ClusterStateModule, CommonModule, KindsModule, LogModule, RaftModule, ReplicasModule],
  providers: [
    LocalEntrySource,
    ClusterEntrySource,
    { provide: REPLICA_ACCESS, useClass: EntryReplicaAccess },
  ],
  exports: [ClusterEntrySource, LocalEntrySource, REPLICA_ACCESS],
})
export class EntriesModule {}
