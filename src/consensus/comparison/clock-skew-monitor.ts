import { Inject, Injectable } from '@nestjs/common';
import { PeriodicTask, type NodeName } from '@metad/foundation';
import {
  clockOffsetMsMax,
  type ClockReading,
  type ClusterClock,
} from '../../common/cluster-clock.js';
import type { Logger } from '../../common/logger.js';
import { CLOCK, LOGGER, NODE_NAME } from '../../common/tokens.js';
import { RunsInBackground, type BackgroundTask } from '../background-tasks.js';
import { PeerAdminClient } from '../../transport/nats/peer-admin-client.js';
import { PartitionDirectory } from '../state/partition-directory.js';
import { clockOffsetFromCluster } from './clock-offset.js';

const roundMs = 5_000;
const urgentRoundMs = 250;
/** Interval at which the monitor checks whether a round is due. */
const checkMs = 100;
const askMs = 1_000;

/** A peer's `ClockReading`, as the times at which this node's monotonic clock read 0. */
interface PeerClock {
  readonly origin: number;
  readonly agreedOrigin: number | null;
}

/**
 * Monitors clock skew between the nodes. Leases do not depend on wall clocks, but timestamps and
 * deadlines do. A node whose clock is skewed therefore uses the time of the other nodes (see
 * `ClusterClock`), and `NodeLifecycle` makes it give up its leaderships.
 */
@Injectable()
@RunsInBackground()
export class ClockSkewMonitor implements BackgroundTask {
  /**
   * This node's last measured offset from the median clock, or null if too few nodes answered to
   * tell which clock is right.
   */
  offsetMs: number | null = null;
  private comparedAt = -Infinity;
  private readonly rounds: PeriodicTask;

  constructor(
    @Inject(NODE_NAME) private readonly self: string,
    @Inject(PartitionDirectory)
    private readonly directory: Pick<PartitionDirectory, 'known' | 'members'>,
    @Inject(PeerAdminClient) private readonly peers: Pick<PeerAdminClient, 'askOrNull'>,
    @Inject(CLOCK) private readonly clock: ClusterClock,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {
    this.rounds = new PeriodicTask(
      clock,
      checkMs,
      () => (this.isRoundDue() ? this.round() : undefined),
      (error) => logger.error({ err: error }, 'failed to compare the clocks of the nodes'),
    );
  }

  get isOff(): boolean {
    return this.offsetMs !== null && Math.abs(this.offsetMs) > clockOffsetMsMax;
  }

  start(): void {
    this.rounds.start(0);
  }

  stop(): void {
    void this.rounds.stop();
  }

  /** Compares this node's clock with the other nodes' clocks once. */
  async round(): Promise<void> {
    const wasOff = this.isOff;
    await this.compare();
    const { isOff, offsetMs } = this;
    if (isOff && !wasOff) {
      const message =
        "this node's clock is too far from the cluster's median; transferring its leaderships";
      this.logger.error({ offsetMs }, message);
    }
    if (wasOff && !isOff)
      this.logger.info({ offsetMs }, "this node's clock agrees with the cluster again");
  }

  /** Rounds are frequent until the cluster's time is known, and after the wall clock has jumped. */
  private isRoundDue(): boolean {
    const { clock } = this;
    if (!this.directory.known) return false;
    const needsAgreement = clock.agreedOrigin === null && this.otherMembers().length > 0;
    const isUrgent = needsAgreement || clock.isCorrected !== this.isOff;
    return clock.monotonic() - this.comparedAt >= (isUrgent ? urgentRoundMs : roundMs);
  }

  /** Measures this node's offset and tells the cluster clock which time the nodes agree on. */
  private async compare(): Promise<void> {
    const { clock } = this;
    const others = this.otherMembers();
    const replies = await Promise.all(others.map((node) => this.clockOf(node)));
    this.comparedAt = clock.monotonic();
    const peers = replies.filter((reply) => reply !== null);
    const own = clock.localOrigin();
    const agreed =
      clock.agreedOrigin ?? peers.find((peer) => peer.agreedOrigin !== null)?.agreedOrigin ?? null;
    const offsetMs = clockOffsetFromCluster(
      peers.map(({ origin }) => origin - own),
      agreed === null ? null : agreed - own,
    );
    this.offsetMs = offsetMs === null ? null : Math.round(offsetMs);
    if (this.offsetMs !== null) clock.agreedOrigin = own - this.offsetMs;
    else if (others.length === 0) clock.agreedOrigin = null;
  }

  private otherMembers(): readonly NodeName[] {
    const members = this.directory.known ? this.directory.members() : [];
    return members.filter((member) => member !== this.self);
  }

  /** Reads another node's clock. Returns null if the node does not reply in time. */
  private async clockOf(node: NodeName): Promise<PeerClock | null> {
    const { clock } = this;
    const askedAt = clock.monotonic();
    const reading = await this.peers.askOrNull<ClockReading>(node, 'node', 'clock', {}, askMs);
    const tookMs = clock.monotonic() - askedAt;
    // If this process was paused, a reply can be handled long after the timeout.
    if (reading === null || tookMs > 2 * askMs) return null;
    // Assume that the peer read its clock halfway between the request and the reply.
    const readAt = askedAt + tookMs / 2;
    return {
      origin: reading.now - readAt,
      agreedOrigin: reading.agreed === undefined ? null : reading.agreed - readAt,
    };
  }
}
