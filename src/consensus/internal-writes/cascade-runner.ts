import { randomUUID } from 'node:crypto';
import { Inject, Injectable } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import { PeriodicTask, type Clock, type PartitionId } from '@metad/foundation';
import { CascadeSweeper, type PartitionStateMachine } from '@metad/state-machine';
import type { Logger } from '../../common/logger.js';
import { CLOCK, LOGGER } from '../../common/tokens.js';
import { RunsInBackground, type BackgroundTask } from '../background-tasks.js';
import { ConsensusService } from '../consensus.service.js';
import { PartitionDirectory } from '../state/partition-directory.js';
import { PartitionStateMachines } from '../state/partition-state-machines.js';
import { ClientLoad } from './client-load.js';
import { InternalWriter } from './internal-writer.js';
import { KindsPropagator } from '../kinds/kinds-propagator.js';
import { Pacer } from './pacer.js';

const sweepIntervalMs = 250;
const pauseFactor = 1;

/** Runs the cascades of the partitions that this node leads. A busy cluster slows them down. */
@Injectable()
@RunsInBackground()
export class CascadeRunner implements BackgroundTask {
  private readonly rounds: PeriodicTask;
  private readonly sweepers = new WeakMap<PartitionStateMachine, CascadeSweeper>();
  private readonly running = new Set<PartitionId>();
  private isStopped = false;

  constructor(
    private readonly consensus: ConsensusService,
    private readonly machines: PartitionStateMachines,
    private readonly propagator: KindsPropagator,
    private readonly directory: PartitionDirectory,
    private readonly writer: InternalWriter,
    private readonly load: ClientLoad,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {
    this.rounds = new PeriodicTask(clock, sweepIntervalMs, () => this.startSweeps());
  }

  start(): void {
    this.rounds.start();
  }

  stop(): Promise<void> {
    this.isStopped = true;
    return this.rounds.stop();
  }

  private startSweeps(): void {
    const { directory, machines, running } = this;
    if (!directory.known) return;
    for (const partition of this.consensus.ledPartitions()) {
      if (running.has(partition) || !machines.has(partition)) continue;
      if (!machines.user(partition).records.cascades.hasParents) continue;
      running.add(partition);
      void this.sweep(partition)
        .catch((err: unknown) => {
          if (err instanceof MetadError) return;
          this.logger.warn({ err, partition }, 'a cascading deletion failed; retrying');
        })
        .finally(() => running.delete(partition));
    }
  }

  private async sweep(partition: PartitionId): Promise<void> {
    const { clock, writer: driver } = this;
    const machine = this.machines.user(partition);
    const sweeper =
      this.sweepers.get(machine) ??
      new CascadeSweeper({ clock, driver, newCommandId: randomUUID }, partition, machine);
    this.sweepers.set(machine, sweeper);
    const pacer = new Pacer(clock, this.load, pauseFactor);
    for await (const _slice of sweeper.sweep()) {
      await pacer.pauseIfDue();
      if (this.isStopped || !this.consensus.serves(partition)) return;
      // A child may be blocked until its own kind gains `cascade`.
      await this.propagator.propagate(partition);
    }
  }
}
