import { Inject, Injectable } from '@nestjs/common';
import { MetadError, SYSTEM_PARTITION } from '@metad/contract';
import { delay, PeriodicTask, type Clock, type PartitionId } from '@metad/foundation';
import { encodeJsonLogEntry, isClusterPaused, TRANSACTION_LIMITS } from '@metad/state-machine';
import type { Logger } from '../../common/logger.js';
import { CLOCK, LOGGER } from '../../common/tokens.js';
import { RunsInBackground, type BackgroundTask } from '../background-tasks.js';
import { ConsensusService } from '../consensus.service.js';
import { createLogEntryHeaderFields } from '../entry-stamp.js';
import { PartitionDirectory } from '../state/partition-directory.js';
import { PartitionStateMachines } from '../state/partition-state-machines.js';
import { requireLocalMachine } from '../replicas/local-machine.js';
import { proposalDroppedError } from '../proposal-outcome.js';

const roundMs = 500;
const systemReadMs = 2_000;
const openPartsPollMs = 20;
/** Long enough for a coordinator to give up on a transaction, and for a sweep to resolve its parts. */
const openPartsWaitMs = TRANSACTION_LIMITS.decisionWaitMs + 4 * TRANSACTION_LIMITS.sweepIntervalMs;

/**
 * Copies the pause from partition 0 into the logs of the partitions that this node leads. It also does
 * so in the background, so that an interrupted resume leaves no partition paused.
 */
@Injectable()
@RunsInBackground()
export class PauseProposer implements BackgroundTask {
  private readonly rounds: PeriodicTask;
  private readonly proposing = new Set<PartitionId>();

  constructor(
    private readonly consensus: ConsensusService,
    private readonly machines: PartitionStateMachines,
    private readonly directory: PartitionDirectory,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {
    this.rounds = new PeriodicTask(clock, roundMs, () => this.round());
  }

  start(): void {
    this.rounds.start();
  }

  stop(): Promise<void> {
    return this.rounds.stop();
  }

  /**
   * Commits a `pause` entry with the current decision of partition 0. The decision is read and
   * proposed within one term, so an older decision never follows a newer one in the log.
   */
  async propose(partition: PartitionId): Promise<void> {
    const { consensus } = this;
    const term = consensus.termOf(partition);
    await consensus.linearize(SYSTEM_PARTITION, systemReadMs);
    if (term === null || term !== consensus.termOf(partition))
      throw proposalDroppedError(partition, 'notLeader', consensus.leaderOf(partition));
    const cluster = this.directory.cluster();
    const stamp = createLogEntryHeaderFields(this.clock, cluster.featureLevel);
    const paused = isClusterPaused(cluster);
    await consensus.propose(partition, encodeJsonLogEntry('pause', stamp, { paused }));
  }

  /** Waits, while the partition is paused, until the parts that are open now have been resolved. */
  async awaitOpenParts(partition: PartitionId): Promise<void> {
    const machine = requireLocalMachine(this.machines, partition);
    const dueAt = this.clock.monotonic() + openPartsWaitMs;
    for (const { index, commandId, namespace } of machine.transactions.openParts()) {
      while (machine.isPaused && machine.transactions.openPart(index) !== null) {
        if (this.clock.monotonic() >= dueAt) {
          const message = `transaction ${commandId} in ${namespace} is still open`;
          throw new MetadError('DEADLINE_EXCEEDED', message);
        }
        await delay(this.clock, openPartsPollMs);
      }
    }
  }

  private round(): void {
    const { machines, directory, proposing } = this;
    if (!directory.known || directory.cluster().pause === undefined) return;
    const isPaused = isClusterPaused(directory.cluster());
    for (const partition of this.consensus.ledPartitions()) {
      if (!machines.has(partition) || proposing.has(partition)) continue;
      if (machines.user(partition).isPaused === isPaused) continue;
      proposing.add(partition);
      this.propose(partition)
        .catch((err: unknown) =>
          this.logger.debug({ partition, err }, 'failed to log a pause entry'),
        )
        .finally(() => proposing.delete(partition));
    }
  }
}
