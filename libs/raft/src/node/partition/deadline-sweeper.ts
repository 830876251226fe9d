import type { RaftLoop } from '../round/raft-loop.js';
import type { Partition } from './partition.js';

/** The partitions that have pending proposals, reads or apply waiters with a deadline. */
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
