import { Inject, Injectable } from '@nestjs/common';
import type { Clock, PartitionId } from '@metad/foundation';
import type { RaftNode } from '@metad/raft';
import { CLOCK } from '../../common/tokens.js';
import { RAFT_NODE } from '../raft/raft-node-resources.js';

interface Sample {
  readonly takenAt: number;
  /**
   * The last time, on the monotonic clock, at which this node had no known committed entries left
   * to apply.
   */
  readonly caughtUpAt: number;
  readonly isCaughtUp: boolean;
}

const sampleMs = 25;

/** Estimates how far this node's replicas lag behind their leaders. */
@Injectable()
export class ReplicaLagEstimator {
  private readonly samples = new Map<PartitionId, Sample>();

  constructor(
    @Inject(RAFT_NODE) private readonly node: RaftNode,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {}

  /**
   * Returns the lag of a local replica in milliseconds, to be reported in query replies. The lag is
   * 0 while the node knows a leader and has applied all entries that it knows to be committed. The
   * Raft status is cached for `sampleMs`, because reading it costs more than a query.
   */
  lagMs(partition: PartitionId): number {
    const now = this.clock.monotonic();
    let sample = this.samples.get(partition);
    if (sample === undefined || now - sample.takenAt > sampleMs) {
      const status = this.node.status(partition);
      const isCaughtUp =
        status !== null && status.leader !== null && status.applied >= status.commit;
      const caughtUpAt = isCaughtUp ? now : (sample?.caughtUpAt ?? now);
      sample = { takenAt: now, caughtUpAt, isCaughtUp };
      this.samples.set(partition, sample);
    }
    return sample.isCaughtUp ? 0 : now - sample.caughtUpAt;
  }
}
