import { Module } from '@nestjs/common';
import { CommonModule } from '../../common/common.module.js';
import { LOG_REPLAY_DEPENDENCIES } from '../../events/replay-ports.js';
import { NatsModule } from '../../transport/nats/nats.module.js';
import { RaftModule } from '../raft/raft.module.js';
import { ClusterStateModule } from '../state/cluster-state.module.js';
import { ArchiveBackfill } from './archive-backfill.js';
import { HistorySurveyor } from './history-surveyor.js';
import { LogReplaySource } from './log-replay-source.js';
import { ReplicaCompleteness } from './replica-completeness.js';

/** Reads the past entries of the Raft logs, and keeps this node's archive complete. */
@Module({
  imports: [ClusterStateModule, CommonModule, NatsModule, RaftModule],
  providers: [
    ArchiveBackfill,
    HistorySurveyor,
    ReplicaCompleteness,
    { provide: LOG_REPLAY_DEPENDENCIES, useClass: LogReplaySource },
  ],
  exports: [HistorySurveyor, LOG_REPLAY_DEPENDENCIES, ReplicaCompleteness],
})
export class LogModule {}
