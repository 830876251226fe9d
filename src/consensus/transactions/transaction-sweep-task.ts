import { Inject, Injectable } from '@nestjs/common';
import { PeriodicTask, type Clock } from '@metad/foundation';
import { TRANSACTION_LIMITS, TransactionDriver } from '@metad/state-machine';
import type { Logger } from '../../common/logger.js';
import { CLOCK, LOGGER } from '../../common/tokens.js';
import { RunsInBackground, type BackgroundTask } from '../background-tasks.js';
import { ConsensusService } from '../consensus.service.js';

/** Runs the sweep. It shares the timer of the other periodic tasks, so it adds no wake-up. */
@Injectable()
@RunsInBackground()
export class TransactionSweepTask implements BackgroundTask {
  private readonly rounds: PeriodicTask;

  constructor(
    private readonly transactionDriver: TransactionDriver,
    consensusService: ConsensusService,
    @Inject(CLOCK) clock: Clock,
    @Inject(LOGGER) logger: Logger,
  ) {
    this.rounds = new PeriodicTask(clock, TRANSACTION_LIMITS.sweepIntervalMs, () => {
      transactionDriver
        .sweep(consensusService.ledPartitions())
        .catch((err: unknown) => logger.error({ err }, 'failed to finish an open transaction'));
    });
  }

  start(): void {
    this.rounds.start();
  }

  stop(): Promise<void> {
    this.transactionDriver.stop();
    return this.rounds.stop();
  }
}
