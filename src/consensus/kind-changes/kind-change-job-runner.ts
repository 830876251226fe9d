import { randomUUID } from 'node:crypto';
import { Inject, Injectable } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import { asPartitionId, type Clock, type PartitionId, type Term } from '@metad/foundation';
import {
  BlockingRecords,
  effectiveQuotas,
  KindChangeJob,
  type KindChangeGrowth,
  type KindChangeJobState,
  type KindChangePorts,
} from '@metad/state-machine';
import type { RecordBlockingKindChange } from '@metad/kinds/rules';
import type { Logger } from '../../common/logger.js';
import { CLOCK, LOGGER } from '../../common/tokens.js';
import { RunsInBackground, type BackgroundTask } from '../background-tasks.js';
import { ConsensusService } from '../consensus.service.js';
import { PartitionDirectory } from '../state/partition-directory.js';
import { PartitionStateMachines } from '../state/partition-state-machines.js';
import { ClientLoad } from '../internal-writes/client-load.js';
import { InternalWriter } from '../internal-writes/internal-writer.js';
import { KindsPropagator } from '../kinds/kinds-propagator.js';
import { Pacer } from '../internal-writes/pacer.js';

/** How long a request waits for its jobs before the node replies with their progress. */
const answerMs = 500;
const pauseFactor = 1.5;
/** Below this result of `ClientLoad.measure`, the slices of several jobs run together. */
const quietLoadMax = 0.25;
const slicesAtOnceMax = 4;
export const reportedNamespacesMax = 10;
/** Interval at which jobs that nobody polls are resumed, or discarded if they are obsolete. */
const sweepMs = 1_000;
/** A job and its result are discarded if no request has named them for this long. */
const unpolledMsMax = 30_000;

/** The body of `kind.check`. */
export interface KindCheckRequest {
  readonly kind: string;
  /** The generation in which the pending step began. */
  readonly generation: number;
  readonly partitions: readonly number[];
}

export interface KindCheckReply {
  /** The partitions that have finished the step. */
  readonly partitions: readonly number[];
  /** The first few of the `count` records in those partitions that block the change. */
  readonly records: readonly RecordBlockingKindChange[];
  readonly count: number;
  /** Covers finished and unfinished partitions. */
  readonly progress: readonly PartitionProgress[];
  /** The first few namespaces that the change takes over their quota. */
  readonly overQuota: readonly string[];
}

export interface PartitionProgress {
  readonly partition: number;
  readonly done: number;
  readonly total: number;
  /** Absent if the change has nothing to write. */
  readonly growth?: KindChangeGrowth;
  /** Present while the job waits for memory or disk space. */
  readonly shortage?: string;
}

interface ScheduledJob {
  readonly job: KindChangeJob;
  readonly term: Term;
  state: KindChangeJobState;
  polledAt: number;
}

/**
 * Runs the jobs of pending kind changes in the partitions that this node leads. Kinds take turns. On a
 * busy cluster, one slice runs at a time and is followed by a pause. On a quiet one, the slices of
 * several partitions run together, so that the followers apply one while the leader prepares another.
 */
@Injectable()
@RunsInBackground()
export class KindChangeJobRunner implements BackgroundTask {
  private readonly jobs = new Map<string, ScheduledJob>();
  /** The slices that are in progress, by the names of their jobs. */
  private readonly slices = new Map<string, Promise<void>>();
  private readonly ports: KindChangePorts;
  private running: Promise<void> | null = null;
  private cancelSweep: (() => void) | null = null;
  private isStopped = false;

  constructor(
    private readonly consensus: ConsensusService,
    private readonly machines: PartitionStateMachines,
    private readonly propagator: KindsPropagator,
    private readonly directory: PartitionDirectory,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
    @Inject(InternalWriter) driver: KindChangePorts['driver'],
    @Inject(ClientLoad) private readonly load: Pick<ClientLoad, 'measure'>,
  ) {
    this.ports = {
      clock,
      driver,
      isGathered: (namespace) => directory.isGathered(namespace),
      newCommandId: randomUUID,
      onRejected: (rejected) =>
        logger.warn(
          { ...rejected },
          'a command that a change to a kind needs was rejected; correct or delete the listed records',
        ),
    };
  }

  start(): void {
    this.isStopped = false;
  }

  stop(): void {
    this.isStopped = true;
    this.cancelSweep?.();
  }

  /** Starts or resumes the jobs of the requested partitions, and reports how far they are. */
  async answer(request: KindCheckRequest): Promise<KindCheckReply> {
    const jobs = request.partitions.flatMap((one) => this.jobOf(asPartitionId(one), request) ?? []);
    await new Promise<void>((resolve) => {
      const cancel = this.clock.after(answerMs, resolve);
      void this.resume().then(cancel).then(resolve);
    });
    const finished = jobs.filter(({ state }) => state === 'finished').map(({ job }) => job);
    const all = new BlockingRecords();
    for (const { blocking } of finished) all.add(blocking.records, blocking.count);
    return {
      partitions: finished.map(({ target }) => target.partition),
      records: all.records,
      count: all.count,
      progress: jobs.map(({ job }) => progressOf(job)),
      overQuota: [...new Set(finished.flatMap((job) => this.findOverQuota(job)))].slice(
        0,
        reportedNamespacesMax,
      ),
    };
  }

  private findOverQuota({ growth, target }: KindChangeJob): string[] {
    const { own, usual } = effectiveQuotas(this.directory.cluster());
    return [...growth.byNamespace].flatMap(([namespace, grown]) => {
      const bytes = target.machine.records.shareOf(namespace).bytes + grown;
      return bytes > (own.get(namespace) ?? usual).recordBytes ? [namespace] : [];
    });
  }

  private jobOf(
    partition: PartitionId,
    { kind, generation }: KindCheckRequest,
  ): ScheduledJob | null {
    const term = this.consensus.termOf(partition);
    if (term === null || !this.machines.has(partition)) return null;
    const name = `${kind}/${partition}/${generation}/${term}`;
    const target = { partition, machine: this.machines.user(partition), kind, generation };
    const scheduled = this.jobs.get(name) ?? {
      job: new KindChangeJob(this.ports, target),
      term,
      state: 'running',
      polledAt: 0,
    };
    scheduled.polledAt = this.clock.monotonic();
    this.jobs.set(name, scheduled);
    return scheduled;
  }

  /** Resolves when every job has finished or waits. */
  private resume(): Promise<void> {
    this.cancelSweep?.();
    for (const [name, scheduled] of this.jobs) {
      if (scheduled.state === 'waiting') scheduled.state = 'running';
      if (this.clock.monotonic() - scheduled.polledAt < unpolledMsMax) continue;
      this.jobs.delete(name);
      void scheduled.job.close();
    }
    this.running ??= this.run().finally(() => {
      this.running = null;
      if (this.jobs.size === 0 || this.isStopped) return;
      this.cancelSweep = this.clock.after(sweepMs, () => void this.resume());
    });
    return this.running;
  }

  private async run(): Promise<void> {
    const { slices } = this;
    const pacer = new Pacer(this.clock, this.load, pauseFactor);
    while (!this.isStopped) {
      const turns = this.nextJobsOfEachKind();
      if (turns.length === 0 && slices.size === 0) return;
      if (turns.length === 0) await Promise.race(slices.values());
      for (const [name, scheduled] of turns) {
        await pacer.pauseIfDue();
        slices.set(
          name,
          this.runSlice(name, scheduled).finally(() => slices.delete(name)),
        );
        while (slices.size >= this.slicesAtOnce()) await Promise.race(slices.values());
      }
    }
  }

  private slicesAtOnce(): number {
    return this.load.measure() < quietLoadMax ? slicesAtOnceMax : 1;
  }

  /** Returns the first running jobs of each kind, without those that are in the middle of a slice. */
  private nextJobsOfEachKind(): [string, ScheduledJob][] {
    const jobsMax = this.slicesAtOnce();
    const counts = new Map<string, number>();
    return [...this.jobs].filter(([name, { job, state }]) => {
      if (state !== 'running') return false;
      const earlier = counts.get(job.target.kind) ?? 0;
      counts.set(job.target.kind, earlier + 1);
      return earlier < jobsMax && !this.slices.has(name);
    });
  }

  private async runSlice(name: string, scheduled: ScheduledJob): Promise<void> {
    scheduled.state = await this.advance(scheduled);
    if (scheduled.state !== 'obsolete') return;
    this.jobs.delete(name);
    await scheduled.job.close();
  }

  private async advance({ job, term }: ScheduledJob): Promise<KindChangeJobState> {
    const { partition, kind } = job.target;
    const isLeader = (): boolean => this.consensus.termOf(partition) === term;
    try {
      // Without a write, the partition would learn neither of the change nor of its cancellation.
      if (isLeader()) await this.propagator.propagate(partition);
      return isLeader() ? await job.advance() : 'obsolete';
    } catch (error) {
      if (error instanceof MetadError) return 'waiting';
      this.logger.warn(
        { err: error, partition, kind },
        'the job of a kind change failed; retrying',
      );
      return 'obsolete';
    }
  }
}

function progressOf({ target, progress, growth, shortage }: KindChangeJob): PartitionProgress {
  return {
    partition: target.partition,
    ...progress,
    ...(Object.values(growth.total).some((bytes) => bytes > 0) && { growth: growth.total }),
    ...(shortage !== null && { shortage }),
  };
}
