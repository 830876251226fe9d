/*
 * Keeps a command behind the predecessors that its request names.
 *
 * The state machine enforces the field `after`, so such a command is proposed as soon as its predecessors
 * have been. That wait only saves retries and keeps futile entries out of the log.
 *
 * No state machine can check another partition, so the leader enforces `afterInPartitions`. It waits until
 * the leaders of those partitions report the outcomes. An outcome is committed, so no failover can
 * invalidate the report. The command holds no lock meanwhile, so it cannot deadlock with a predecessor.
 */
import { earlyCommandError, invalidFieldError, type CommandRequest } from '@metad/contract';
import { asPartitionId, type PartitionId } from '@metad/foundation';
import { TRANSACTION_LIMITS } from '../transaction-limits.js';
import type { LeaderCaller } from './leader-caller.js';
import type { PartLeader } from './part-leader.js';
import type { PredecessorWaits } from './predecessor-waits.js';
import type { DrivenCommand } from './transaction-plan.js';
import type { TransactionPorts } from './transaction-ports.js';

export class CommandSequencer {
  private readonly predecessorWaits: PredecessorWaits;

  constructor(
    private readonly ports: TransactionPorts,
    private readonly partLeader: PartLeader,
    private readonly leaderCaller: LeaderCaller,
  ) {
    this.predecessorWaits = partLeader.predecessorWaits;
  }

  /** Throws INVALID_ARGUMENT if the fields that order the command do not fit it or the cluster. */
  validate({ request, parts }: DrivenCommand): void {
    const { commandId, after, afterInPartitions, barrierId } = request;
    if (parts !== undefined && after !== undefined) {
      const reason = 'is not possible in a transaction across partitions; use afterInPartitions';
      throw invalidFieldError('after', reason);
    }
    if (barrierId !== undefined && barrierId.toLowerCase() === commandId.toLowerCase())
      throw invalidFieldError('barrierId', 'must differ from commandId');
    if (afterInPartitions === undefined) return;
    const partitions = new Set<number>(this.ports.partitions());
    const at = afterInPartitions.findIndex(({ partition }) => !partitions.has(partition));
    if (at >= 0)
      throw invalidFieldError(`afterInPartitions.${at}.partition`, 'is no partition with records');
  }

  /**
   * Calls `run` when the entry of a command with one partition may be proposed, which may be at once.
   * The command's successors continue in a later microtask, and therefore behind its proposal. `run` must
   * call `end` when the command has ended.
   */
  start<Result>(
    driven: DrivenCommand,
    run: (hasWaited: boolean) => Promise<Result>,
  ): Promise<Result> {
    const { request } = driven;
    const { after, afterInPartitions } = request;
    const mustWait =
      afterInPartitions !== undefined || after?.every(this.isProposedIn(driven)) === false;
    if (!mustWait || this.isAnsweredAsRetry(driven)) {
      this.markStarted(request);
      return run(false);
    }
    return this.whilePresent(request, async () => {
      driven.onWait?.();
      if (afterInPartitions !== undefined) await this.awaitOutcomes(driven);
      const [isProposed, awaitsArrival] = [this.isProposedIn(driven), driven.awaitsPredecessors];
      if (!(await this.predecessorWaits.waitFor(after ?? [], isProposed, awaitsArrival === true)))
        throw earlyCommandError();
      this.markStarted(request);
      return run(true);
    });
  }

  end({ commandId, barrierId }: CommandRequest): void {
    this.predecessorWaits.end(commandId);
    if (barrierId !== undefined) this.predecessorWaits.end(barrierId);
  }

  /** Runs an action once all predecessors have an outcome. The command's successors wait meanwhile. */
  runAfterOutcomes<Result>(
    driven: DrivenCommand,
    action: () => Promise<Result>,
    isPausedRead = false,
  ): Promise<Result> {
    const { after, afterInPartitions } = driven.request;
    return this.whilePresent(driven.request, async () => {
      if ((after ?? afterInPartitions) !== undefined && !this.isAnsweredAsRetry(driven))
        await this.awaitOutcomes(driven, after, isPausedRead);
      return action();
    });
  }

  /** Like `runAfterOutcomes`, for a transaction that only reads during a pause, and so has no log entry. */
  runPausedRead<Result>(driven: DrivenCommand, read: () => Promise<Result>): Promise<Result> {
    const readAndRecord = async (): Promise<Result> => {
      const { namespace, request } = driven;
      const result = await read();
      for (const id of idsOf(request)) this.predecessorWaits.recordPausedRead(namespace, id);
      return result;
    };
    return this.runAfterOutcomes(driven, readAndRecord, true);
  }

  private markStarted({ commandId, barrierId }: CommandRequest): void {
    this.predecessorWaits.start(commandId);
    if (barrierId !== undefined) this.predecessorWaits.start(barrierId);
  }

  private async whilePresent<Result>(
    request: CommandRequest,
    action: () => Promise<Result>,
  ): Promise<Result> {
    const { after = [], afterInPartitions = [] } = request;
    // A command that follows an earlier call with the same id must not wait for itself.
    const ids = idsOf(request).filter(
      (id) => !after.includes(id) && !afterInPartitions.some(({ commandId }) => commandId === id),
    );
    for (const id of ids) this.predecessorWaits.enter(id);
    try {
      return await action();
    } finally {
      for (const id of ids) this.predecessorWaits.leave(id);
    }
  }

  /** Waits for the outcomes of `afterInPartitions`, and of `ownIds` in the command's own partition. */
  private async awaitOutcomes(
    driven: DrivenCommand,
    ownIds: readonly string[] = [],
    isPausedRead = false,
  ): Promise<void> {
    const { namespace, request, awaitsPredecessors: awaitsArrival = false } = driven;
    const byPartition = new Map<PartitionId, string[]>();
    if (ownIds.length > 0) byPartition.set(driven.partition, [...ownIds]);
    for (const { commandId, partition } of request.afterInPartitions ?? []) {
      const commandIds = byPartition.get(asPartitionId(partition)) ?? [];
      commandIds.push(commandId);
      byPartition.set(asPartitionId(partition), commandIds);
    }
    driven.onWait?.();
    const dueAt = this.ports.clock.monotonic() + TRANSACTION_LIMITS.decisionWaitMs;
    const waits = [...byPartition].map(async ([partition, commandIds]) => {
      const outcomes = { namespace, commandIds, awaitsArrival, isPausedRead };
      const areDone = await (partition === driven.partition
        ? this.partLeader.awaitOutcomes(partition, outcomes)
        : this.leaderCaller.callOnce(partition, dueAt, (leader) =>
            leader.awaitOutcomes(partition, outcomes),
          ));
      if (areDone !== true) throw earlyCommandError();
    });
    await Promise.all(waits);
  }

  private isProposedIn({ partition, namespace }: DrivenCommand): (commandId: string) => boolean {
    const machine = this.ports.machine(partition);
    return (id) =>
      this.predecessorWaits.hasStarted(id) || machine.outcomeOf(namespace, id) !== null;
  }

  /** A barrier stands for the predecessors, so its command waits for them even as a retry. */
  private isAnsweredAsRetry({ partition, namespace, request }: DrivenCommand): boolean {
    if (request.barrierId !== undefined) return false;
    return this.ports.machine(partition).outcomeOf(namespace, request.commandId) !== null;
  }
}

/** Returns the ids by which a successor can name a command. */
const idsOf = ({ commandId, barrierId }: CommandRequest): string[] =>
  barrierId === undefined ? [commandId] : [commandId, barrierId];
