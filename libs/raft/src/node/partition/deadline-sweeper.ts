import type { RaftLoop } from '../round/raft-loop.js';
import type { Partition } from './partition.js';

/**
 * Enforces the deadlines of pending proposals, reads, and waits for a log index. It tracks only the
 * partitions that have such requests, so that idle partitions cost nothing.
 */
export class DeadlineSweeper {
  private readonly partitions = new Set<Partition>();

  add(partition: Partition): void {
    this.partitions.add(partition);
  }

  /** Expires the requests whose deadline has passed, and schedules a retry of the others. */
  sweep(now: number, rounds: Pick<RaftLoop, 'touch' | 'touchProposals'>): void {
    for (const partition of this.partitions) {
      const { proposals, reads, waiters } = partition;
      proposals.expire(now);
      reads.sweep(now);
      waiters.sweep(now);
      if (reads.queued > 0) rounds.touch(partition);
      if (proposals.queued > 0) rounds.touchProposals(partition);
      if (proposals.inFlight + reads.waiting + waiters.waiting === 0) {
        this.partitions.delete(partition);
      }
    }
  }
}
