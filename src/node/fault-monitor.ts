import { Inject, Injectable } from '@nestjs/common';
import { PeriodicTask, type Clock } from '@metad/foundation';
import type { RaftNode } from '@metad/raft';
import { LifecycleHooks } from '../common/lifecycle-hooks.js';
import type { Logger } from '../common/logger.js';
import { CLOCK, LOGGER } from '../common/tokens.js';
import { ClockSkewMonitor } from '../consensus/comparison/clock-skew-monitor.js';
import { RAFT_NODE } from '../consensus/raft/raft-node-resources.js';
import { NodeLifecycle } from './node-lifecycle.js';

const checkEveryMs = 1_000;

/** Tells `NodeLifecycle` once per second which faults this node has. */
@Injectable()
export class FaultMonitor {
  constructor(
    @Inject(RAFT_NODE) private readonly raft: Pick<RaftNode, 'isLeftBehind' | 'isAvoided'>,
    @Inject(ClockSkewMonitor) private readonly clocks: Pick<ClockSkewMonitor, 'isOff'>,
    @Inject(NodeLifecycle) private readonly lifecycle: Pick<NodeLifecycle, 'setReason'>,
    @Inject(LOGGER) private readonly logger: Pick<Logger, 'error' | 'warn'>,
    @Inject(CLOCK) clock: Clock,
    hooks: LifecycleHooks,
  ) {
    const checks = new PeriodicTask(
      clock,
      checkEveryMs,
      () => this.check(),
      (err) => logger.warn({ err }, 'failed to check this node for faults'),
    );
    hooks.add({ name: 'faults', start: async () => checks.start(), stop: () => checks.stop() });
  }

  private check(): void {
    const { lifecycle, raft } = this;
    const isLeftBehind = raft.isLeftBehind();
    if (lifecycle.setReason('disk', isLeftBehind) && isLeftBehind)
      this.logger.error('the disk is full; this node stores no commands until space is freed');
    lifecycle.setReason('clock', this.clocks.isOff);
    lifecycle.setReason('slowness', raft.isAvoided());
  }
}
