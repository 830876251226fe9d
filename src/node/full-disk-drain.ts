import { Inject, Injectable } from '@nestjs/common';
import { PeriodicTask, type Clock } from '@metad/foundation';
import type { RaftNode } from '@metad/raft';
import { LifecycleHooks } from '../common/lifecycle-hooks.js';
import type { Logger } from '../common/logger.js';
import { CLOCK, LOGGER } from '../common/tokens.js';
import { RAFT_NODE } from '../consensus/raft-node-resources.js';
import { NodeLifecycle } from './node-lifecycle.js';

const checkEveryMs = 1_000;

/**
 * Drains this node while its disk is too full for new commands and the other nodes continue without
 * it. The node would otherwise receive its share of the queries and watches, and could not answer
 * them with current data. If no quorum has space, the node stays in service and answers queries.
 */
@Injectable()
export class FullDiskDrain {
  /** True if this class drained the node. A drain by an operator is never undone here. */
  private hasDrained = false;

  constructor(
    @Inject(RAFT_NODE) private readonly raft: Pick<RaftNode, 'isLeftBehind'>,
    @Inject(NodeLifecycle)
    private readonly lifecycle: Pick<NodeLifecycle, 'state' | 'drain' | 'undrain'>,
    @Inject(LOGGER) private readonly logger: Pick<Logger, 'error' | 'warn'>,
    @Inject(CLOCK) clock: Clock,
    hooks: LifecycleHooks,
  ) {
    const checks = new PeriodicTask(
      clock,
      checkEveryMs,
      () => this.check(),
      (err) => logger.warn({ err }, 'failed to drain this node, whose disk is full'),
    );
    // Stopping does not wait for a running drain, because the shutdown drains the node anyway.
    hooks.add({
      name: 'disk',
      start: async () => checks.start(),
      stop: async () => void checks.stop(),
    });
  }

  async check(): Promise<void> {
    const { lifecycle } = this;
    if (!this.raft.isLeftBehind()) {
      if (this.hasDrained) lifecycle.undrain();
      this.hasDrained = false;
    } else if (lifecycle.state === 'serving') {
      this.logger.error('the disk is full; this node stores no commands until space is freed');
      this.hasDrained = true;
      await lifecycle.drain();
    }
  }
}
