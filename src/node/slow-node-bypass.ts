import { Inject, Injectable } from '@nestjs/common';
import { PeriodicTask, type Clock } from '@metad/foundation';
import type { RaftNode } from '@metad/raft';
import { LifecycleHooks } from '../common/lifecycle-hooks.js';
import { LocalNodeInfo } from '../common/local-node-info.js';
import type { Logger } from '../common/logger.js';
import { CLOCK, LOGGER } from '../common/tokens.js';
import { RAFT_NODE } from '../consensus/raft-node-resources.js';
import { NatsServerStrategy } from '../transport/nats/nats-server.strategy.js';

const checkEveryMs = 1_000;

/**
 * Leaves the shared subjects to the other nodes while this node is slow and they can work without
 * it. A lookup waits until the node has written and applied the latest entries, so the node would
 * otherwise delay its share of the queries even though it leads nothing. The node is not drained: it
 * stays ready, and answers HTTP requests and its own subjects.
 */
@Injectable()
export class SlowNodeBypass {
  private hasLeft = false;

  constructor(
    @Inject(RAFT_NODE) private readonly raft: Pick<RaftNode, 'isAvoided'>,
    @Inject(LocalNodeInfo) private readonly nodeInfo: Pick<LocalNodeInfo, 'state'>,
    @Inject(NatsServerStrategy)
    private readonly strategy: Pick<NatsServerStrategy, 'openShared' | 'closeShared'>,
    @Inject(LOGGER) logger: Pick<Logger, 'warn'>,
    @Inject(CLOCK) clock: Clock,
    @Inject(LifecycleHooks) hooks: Pick<LifecycleHooks, 'add'>,
  ) {
    const checks = new PeriodicTask(
      clock,
      checkEveryMs,
      () => this.check(),
      (err) => logger.warn({ err }, 'failed to change the subscriptions of this slow node'),
    );
    hooks.add({
      name: 'slowness',
      start: async () => checks.start(),
      stop: async () => void checks.stop(),
    });
  }

  async check(): Promise<void> {
    // In every other state, the lifecycle decides about the subjects.
    if (this.nodeInfo.state !== 'serving') return;
    if (this.raft.isAvoided()) {
      this.hasLeft = true;
      // Every check closes the subjects, because the end of a drain may have opened them.
      await this.strategy.closeShared();
    } else if (this.hasLeft) {
      this.hasLeft = false;
      this.strategy.openShared();
    }
  }
}
