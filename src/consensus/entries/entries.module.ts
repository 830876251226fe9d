import { Module } from '@nestjs/common';
import { CommonModule } from '../../common/common.module.js';
import { ClusterEntrySource } from '../../events/cluster-entry-source.js';
import { LocalEntrySource } from '../../events/local-entry-source.js';
import { REPLICA_ACCESS } from '../../events/replica-ports.js';
import { KindsModule } from '../kinds/kinds.module.js';
import { LogModule } from '../log/log.module.js';
import { EntryReplicaAccess } from '../placement/entry-replica-access.js';
import { PlacementModule } from '../placement/placement.module.js';
import { RaftModule } from '../raft/raft.module.js';
import { ClusterStateModule } from '../state/cluster-state.module.js';

/** Provides the committed entries of every partition, from this node's replicas or from others. */
@Module({
  imports: [ClusterStateModule, CommonModule, KindsModule, LogModule, PlacementModule, RaftModule],
  providers: [
    LocalEntrySource,
    ClusterEntrySource,
    { provide: REPLICA_ACCESS, useClass: EntryReplicaAccess },
  ],
  exports: [ClusterEntrySource, LocalEntrySource, REPLICA_ACCESS],
})
export class EntriesModule {}
