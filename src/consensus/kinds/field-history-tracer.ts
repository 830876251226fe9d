import { setImmediate as nextTurn } from 'node:timers/promises';
import { Inject, Injectable } from '@nestjs/common';
import { MetadError, SYSTEM_PARTITION } from '@metad/contract';
import {
  asLogIndex,
  PeriodicTask,
  SerialQueue,
  type Clock,
  type LogIndex,
} from '@metad/foundation';
import { ActiveKinds, TracedKinds } from '@metad/kinds/rules';
import { replayLog, ReplayGap, type Entry } from '@metad/raft';
import { SystemStateMachine } from '@metad/state-machine';
import type { Logger } from '../../common/logger.js';
import { CLOCK, LOGGER } from '../../common/tokens.js';
import { LOG_REPLAY_DEPENDENCIES, type LogReplayDependencies } from '../../events/replay-ports.js';
import { RunsInBackground, type BackgroundTask } from '../background-tasks.js';
import { KnownKinds } from '../state/known-kinds.js';
import { PartitionStateMachines } from '../state/partition-state-machines.js';

const retryMs = 5_000;
const readBytesMax = 256 * 1024;

/**
 * Replays the log of partition 0 for the declarations that this node has skipped, usually because
 * it started from a snapshot. `TracedKinds` derives the field histories from them. While no node
 * has the start of that log, the kinds concerned keep their stored field history.
 */
@Injectable()
@RunsInBackground()
export class FieldHistoryTracer implements BackgroundTask {
  private readonly task: PeriodicTask;
  /** A private state machine, which each replay continues. */
  private readonly replayed: SystemStateMachine;
  private traced: TracedKinds;
  private readonly replays = new SerialQueue();
  private hasReportedGap = false;
  private isStopped = false;

  constructor(
    private readonly kinds: KnownKinds,
    @Inject(PartitionStateMachines)
    private readonly machines: Pick<PartitionStateMachines, 'system'>,
    @Inject(LOG_REPLAY_DEPENDENCIES) private readonly source: Pick<LogReplayDependencies, 'log'>,
    @Inject(CLOCK) clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {
    this.task = new PeriodicTask(clock, retryMs, () => this.trace());
    this.replayed = new SystemStateMachine(() => undefined, machines.system.levels);
    this.traced = TracedKinds.startingAt(ActiveKinds.only(kinds.now.builtIn));
  }

  start(): void {
    this.task.start();
  }

  stop(): Promise<void> {
    this.isStopped = true;
    return this.task.stop();
  }

  /** Makes one attempt to trace the kinds that are not traced yet. Never rejects. */
  trace(): Promise<void> {
    return this.replays.run(() => this.replay().catch((error) => this.report(error)));
  }

  private async replay(): Promise<void> {
    const through = this.machines.system.appliedIndex();
    if (this.kinds.traced.isComplete || through <= this.replayed.appliedIndex()) return;
    await replayLog(this.replayed, {
      read: (from) => this.readEntries(from),
      through,
      afterEntry: () => this.followKinds(),
      afterBatch: () => nextTurn(),
    });
    this.kinds.learnHistories(this.traced);
  }

  /** Yields to the event loop after each change of the kinds, because compiling a kind takes time. */
  private followKinds(): Promise<void> | undefined {
    const { traced } = this;
    const state = this.replayed.state();
    if (state !== null) this.traced = traced.following(traced.kinds.following(state.kinds));
    return this.traced === traced ? undefined : nextTurn();
  }

  private async *readEntries(from: LogIndex): AsyncGenerator<readonly Entry[]> {
    for (let next = from; !this.isStopped;) {
      const entries = await this.source.log.read(SYSTEM_PARTITION, next, readBytesMax);
      if (entries === null || entries.length === 0) return;
      next = asLogIndex(next + entries.length);
      yield entries;
    }
  }

  private report(err: unknown): void {
    if (this.isStopped) return;
    if (!(err instanceof ReplayGap)) {
      const level = err instanceof MetadError ? 'debug' : 'warn';
      this.logger[level]({ err }, 'failed to read the earlier declarations of the kinds; retrying');
    } else if (!this.hasReportedGap) {
      this.hasReportedGap = true;
      this.logger.info(
        { missingIndex: err.missing },
        'the log of partition 0 is incomplete, so past versions are presented with the stored field history',
      );
    }
  }
}
