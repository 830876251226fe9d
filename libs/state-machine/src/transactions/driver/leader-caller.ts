import { MetadError, type ErrorCode } from '@metad/contract';
import { asLogIndex, delay, type Clock, type PartitionId } from '@metad/foundation';
import type { PartLeader } from './part-leader.js';
import { decisionWaitError } from './transaction-errors.js';
import type { PartOperations, TransactionPorts } from './transaction-ports.js';

const retryMs = 50;
/** Interval at which a pending call checks that its partition still has a leader. */
const leaderCheckMs = 100;
const UNANSWERED_CODES: readonly ErrorCode[] = [
  'NO_LEADER',
  'NOT_LEADER',
  'PARTITION_MOVED',
  'POSITION_NOT_REACHED',
  'OUTCOME_UNKNOWN',
];

type Operation<Result> = (leader: PartOperations) => Promise<Result>;

const isUnanswered = (error: unknown): boolean =>
  error instanceof MetadError && UNANSWERED_CODES.includes(error.code);

/** Calls the leaders of partitions, which may change or be missing. */
export class LeaderCaller {
  private isStopped = false;
  private readonly clock: Clock;

  constructor(
    private readonly partLeader: PartLeader,
    private readonly ports: Pick<TransactionPorts, 'clock' | 'lacksLeader'>,
  ) {
    this.clock = ports.clock;
  }

  /**
   * Repeats an operation until the leader answers. Fails with OVERLOADED at the monotonic time
   * `dueAt`. The operation may still take effect.
   */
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

  /** Like `call`, for a caller that holds locks: resolves with null instead of waiting for a leader. */
  callOnce<Result>(
    partition: PartitionId,
    dueAt: number,
    operation: Operation<Result>,
  ): Promise<Result | null> {
    return new Promise((resolve, reject) => {
      let cancel: (() => void) | undefined;
      const check = (): void => {
        const leftMs = Math.ceil(dueAt - this.clock.monotonic());
        if (leftMs <= 0) reject(decisionWaitError(partition));
        else if (this.isStopped || this.ports.lacksLeader?.(partition) === true) resolve(null);
        else cancel = this.clock.after(Math.min(leftMs, leaderCheckMs), check);
      };
      check();
      if (cancel === undefined) return;
      void operation(this.partLeader.leaderOf(partition))
        .then(resolve, (error: Error) => (isUnanswered(error) ? resolve(null) : reject(error)))
        .then(() => cancel?.());
    });
  }

  /**
   * Waits until a leader of the partition has a majority. This node's knowledge of leaders may be
   * outdated, so it asks for the status of a part that does not exist, which is a linearizable read.
   */
  async awaitLeader(partition: PartitionId, dueAt: number): Promise<void> {
    const index = asLogIndex(0);
    if (!this.isStopped) await delay(this.clock, retryMs);
    await this.call(partition, dueAt, (leader) =>
      leader.status(partition, { home: index, part: { partition, index } }),
    );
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
        if (!isUnanswered(error)) throw error;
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
