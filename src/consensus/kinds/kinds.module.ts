import { Module } from '@nestjs/common';
import { CommonModule } from '../../common/common.module.js';
import { ConsensusModule } from '../consensus.module.js';
import { LogModule } from '../log/log.module.js';
import { ClusterStateModule } from '../state/cluster-state.module.js';
import { FieldHistoryTracer } from './field-history-tracer.js';
import { KindsPropagator } from './kinds-propagator.js';
import { KindsRefresher } from './kinds-refresher.js';
import { SharedNameReporter } from './shared-name-reporter.js';

/** Brings the kinds that partition 0 stores to this node and into the logs of the other partitions. */
@Module({
  imports: [ClusterStateModule, CommonModule, ConsensusModule, LogModule],
  providers: [KindsPropagator, KindsRefresher, FieldHistoryTracer, SharedNameReporter],
  exports: [FieldHistoryTracer, KindsPropagator, KindsRefresher],
})
export class KindsModule {}
