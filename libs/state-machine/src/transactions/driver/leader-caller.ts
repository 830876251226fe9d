import { MetadError, type ErrorCode } from '@metad/contract';
import { delay, type Clock, type PartitionId } from '@metad/foundation';
import type { PartLeader } from './part-leader.js';
import { decisionWaitError } from './transaction-errors.js';
import type { PartOperations } from './transaction-ports.js';

const retryMs = 50;
const UNANSWERED_CODES: readonly ErrorCode[] = [
  'NO_LEADER',
  'NOT_LEADER',
  'PARTITION_MOVED',
  'POSITION_NOT_REACHED',
  'OUTCOME_UNKNOWN',
];

type Operation<Result> = (leader: PartOperations) => Promise<Result>;

/** Repeats an operation until the leader of its partition answers. */
export class LeaderCaller {
  private isStopped = false;

  constructor(
    private readonly partLeader: PartLeader,
    private readonly clock: Clock,
  ) {}

  /** Fails with OVERLOADED at the monotonic time `dueAt`. The operation may still take effect. */
  call<Result>(
    partition: PartitionId,
    dueAt: number,
    operation: Operation<Result>,
  ): Promise<Result> {
    return new Promise((resolve, reject) => {
      const leftMs = Math.max(0, Math.ceil(dueAt - this.clock.monotonic()));
      const cancel = this.clock.after(leftMs, () => reject(decisionWaitError(partition)));
      void this.repeat(partition, dueAt, operation).then(resolve, reject).then(cancel);
    });
  }

  stop(): void {
    this.isStopped = true;
  }

  private async repeat<Result>(
    partition: PartitionId,
    dueAt: number,
    operation: Operation<Result>,
  ): Promise<Result> {
    while (!this.isStopped && this.clock.monotonic() < dueAt) {
      try {
        return await operation(this.partLeader.leaderOf(partition));
      } catch (error) {
        if (!(error instanceof MetadError && UNANSWERED_CODES.includes(error.code))) throw error;
      }
      await delay(this.clock, retryMs);
    }
    if (!this.isStopped) throw decisionWaitError(partition);
    throw new MetadError('NO_LEADER', 'this node is stopping; retry', {
      partition,
      retryAfterMs: retryMs,
    });
  }
}
