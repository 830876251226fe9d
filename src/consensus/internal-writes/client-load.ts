import { Inject, Injectable } from '@nestjs/common';
import type { Clock, NodeName } from '@metad/foundation';
import type { RaftNode } from '@metad/raft';
import { CLOCK } from '../../common/tokens.js';
import { MetricsRegistry } from '../../telemetry/metrics-registry.js';
import { PeerAdminClient } from '../../transport/nats/peer-admin-client.js';
import { PartitionDirectory } from '../state/partition-directory.js';
import { RAFT_NODE } from '../raft/raft-node-resources.js';
import type { Headroom } from './headroom-meter.js';

/** A cluster is fully busy if a request is always in progress, or with 100 requests per second. */
const busyRequestMs = 500;
const askEveryMs = 250;
/** A reply says nothing about the present if it was requested this long ago. */
const replyAgeMsMax = 1_000;

interface Reply {
  readonly askedAt: number;
  readonly requestMs: number;
}

/**
 * Tells the cluster's own jobs how busy the clients keep the cluster. A job's entries take the time of
 * every replica, so the commands and queries of all members count. The job's own commands do not.
 *
 * The result rises gradually. A client that waits for each reply sends few requests while a job runs
 * at full speed, so it could stay below a threshold. Instead, its few requests cause short pauses, in
 * which it sends more.
 */
@Injectable()
export class ClientLoad {
  private readonly replies = new Map<NodeName, Reply>();
  private askedAt = -Infinity;

  constructor(
    @Inject(MetricsRegistry) private readonly metrics: Pick<MetricsRegistry, 'recentRequestMs'>,
    @Inject(PartitionDirectory) private readonly directory: Pick<PartitionDirectory, 'members'>,
    @Inject(PeerAdminClient) private readonly peers: Pick<PeerAdminClient, 'askOrNull'>,
    @Inject(RAFT_NODE) private readonly raft: Pick<RaftNode, 'self'>,
    @Inject(CLOCK) private readonly clock: Pick<Clock, 'monotonic'>,
  ) {}

  /**
   * Returns a number from 0, for an idle cluster, to 1. A member counts as fully busy unless it has
   * just reported otherwise, because it may be overloaded. Peers are asked only while this is called.
   */
  measure(): number {
    const now = this.clock.monotonic();
    const others = this.directory.members().filter((node) => node !== this.raft.self);
    if (now - this.askedAt >= askEveryMs) {
      this.askedAt = now;
      for (const node of others) void this.ask(node, now);
    }
    let requestMs = this.metrics.recentRequestMs();
    for (const node of others) {
      const reply = this.replies.get(node);
      requestMs += reply && now - reply.askedAt < replyAgeMsMax ? reply.requestMs : busyRequestMs;
    }
    return Math.min(1, requestMs / busyRequestMs);
  }

  private async ask(node: NodeName, askedAt: number): Promise<void> {
    const reply = await this.peers
      .askOrNull<Headroom>(node, 'kind', 'headroom', {}, replyAgeMsMax)
      .catch(() => null);
    if (askedAt < (this.replies.get(node)?.askedAt ?? -Infinity)) return;
    this.replies.set(node, { askedAt, requestMs: reply?.recentRequestMs ?? busyRequestMs });
  }
}
