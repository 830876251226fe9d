import { setTimeout as after } from 'node:timers/promises';
import {
  JOB_CANCELLED_ERROR,
  type ReadModelFailedEntry,
  type ReadModelGap,
  type MetadError,
} from '@metad/contract';
import {
  findMissedErasures,
  hasUndeliverableErasure,
  planContinuation,
  type Continuation,
} from './continuation.js';
import { findReasonNotToResume, findWaiting } from './job-rules.js';
import { withoutReceived } from './known-namespaces.js';
import type { ModelRunner } from './model-runner.js';
import { positionOf, type Job, type ModelState } from './model-state.js';
import type { ModelStore } from './model-store.js';
import { failuresOf } from './parking/parked-namespaces.js';
import type { ReadModelReport } from './read-model-handle.js';
import { refusal } from './refusal.js';

/** A model remembers this many skipped entries. */
const skipsMax = 1_000;

const MISSED_ERASURES =
  'its gap has erasures, so its tables may keep erased rows. Repeat the erasures of that period with ' +
  'metactl erase, and resume again. If they do not concern this model, pass --accept-missed-erasures ' +
  'to metactl, or acceptMissedErasures to resume';

/** Stores an operator's requests in a read model's state, where any instance acts on them. */
export class ModelRequests {
  constructor(
    private readonly title: string,
    private readonly store: ModelStore,
    private readonly runner: Pick<
      ModelRunner,
      'jobs' | 'inquiries' | 'wake' | 'busyPollMs' | 'describeWaiting'
    >,
  ) {}

  async runJob(type: Job['type'], signal: AbortSignal): Promise<ReadModelReport> {
    return this.untilEnded(await this.startJob(type), signal);
  }

  async activate(signal: AbortSignal): Promise<ReadModelReport> {
    return this.untilEnded(await this.requestActivation(), signal);
  }

  /** Starts a job, or joins a running one of the same type. */
  async startJob(type: Job['type']): Promise<ModelState> {
    let state = await this.store.read();
    if (type === 'verify' && state.live.checkpoint === null)
      throw refusal(`${this.title} has no tables to verify yet`);
    // A running job may hold its row for as long as a handler takes.
    if (state.model.job === null) {
      state = await this.store.update(['model', 'build'], (now, manager) =>
        now.model.job === null
          ? this.runner.jobs.start(now, manager, { type, cause: 'request' })
          : {},
      );
    }
    this.runner.wake();
    this.throwIfWaiting(state);
    const running = state.model.job?.type;
    if (running === type) return state;
    throw refusal(`${this.title} already runs a ${running} job. Wait for its end, or cancel it`);
  }

  /** With `jobId`, no other job's result is activated. */
  async requestActivation(jobId?: string): Promise<ModelState> {
    const state = await this.store.update(['model'], (now) => {
      const { model } = now;
      const waiting = findWaiting(now);
      if (model.job === null || waiting === null) {
        const remedy = this.runner.describeWaiting(now) ?? 'it is not waiting';
        throw refusal(`${this.title} has no result to activate: ${remedy}`);
      }
      this.throwIfOtherJob(model.job, jobId);
      const job = { ...model.job, waiting: { ...waiting, isActivated: true } };
      return { model: { ...model, job } };
    });
    this.runner.wake();
    return state;
  }

  /** With `shown`, the model is resumed only from that position. */
  async resume(acceptMissedErasures: boolean, shown?: string | null): Promise<ReadModelGap | null> {
    const { title, store, runner } = this;
    const check = (state: ModelState, plan?: Continuation): void => {
      const reason = findReasonNotToResume(state, plan);
      if (reason !== null) throw refusal(`${title} cannot resume: ${reason}`);
    };
    const changed = (): MetadError =>
      refusal(`${title} has changed since its state was read. Look at it again`);
    const seen = await store.read();
    check(seen);
    const position = positionOf(seen.live) ?? '';
    if (shown !== undefined && shown !== position) throw changed();
    const lineage = await runner.inquiries.readLineage(position);
    const plan = planContinuation(seen.live, position, lineage);
    check(seen, plan);
    const names = await store.transaction(
      async (manager) => store.namespaces?.readLive(manager) ?? [],
    );
    const erased = await runner.inquiries.readErasedNamespaces(position, names, lineage);
    if (!acceptMissedErasures) {
      const count = await runner.inquiries.countErasures(position, plan.skipped);
      if (hasUndeliverableErasure(plan, count, erased))
        throw refusal(`${title} cannot resume: ${MISSED_ERASURES}`);
    }
    const missedErasures = findMissedErasures(
      seen.live,
      position,
      lineage,
      withoutReceived(erased, names),
    );
    // Resuming ends the job, whose handler may never return.
    await store.updateWithoutWaiting(undefined, (now, manager) => {
      check(now, plan);
      if (positionOf(now.live) !== position) throw changed();
      return runner.jobs.continueAt(now, manager, { ...plan, missedErasures });
    });
    runner.wake();
    return plan.gap;
  }

  async cancel(jobId?: string): Promise<void> {
    await this.store.updateWithoutWaiting(jobId, (now, manager) => {
      if (now.model.job === null) throw refusal(`${this.title} has no job to cancel`);
      this.throwIfOtherJob(now.model.job, jobId);
      return this.runner.jobs.end(now, manager, { error: JOB_CANCELLED_ERROR });
    });
    this.runner.wake();
  }

  async skip({ record, position, namespace }: ReadModelFailedEntry): Promise<void> {
    if (record === null) throw refusal(`only a handler's failure can be skipped in ${this.title}`);
    await this.store.update(['model'], ({ model, live, build }) => {
      const failure = [live, build]
        .flatMap(failuresOf)
        .find(
          (one) =>
            one.position === position &&
            one.namespace === (namespace ?? one.namespace) &&
            one.record?.kind === record.kind &&
            one.record.id === record.id,
        );
      if (!failure) throw refusal(`${this.title} does not fail at that record and position`);
      if (model.skips.includes(failure.key)) return {};
      if (model.skips.length >= skipsMax)
        throw refusal(`${this.title} has skipped ${skipsMax} entries. Correct it in a new version`);
      return { model: { ...model, skips: [...model.skips, failure.key] } };
    });
    this.runner.wake();
  }

  /** Polls the state, because another instance may conclude the job. */
  private async untilEnded(started: ModelState, signal: AbortSignal): Promise<ReadModelReport> {
    const id = started.model.job?.id;
    for (let state = started; ; state = await this.store.read().catch(() => state)) {
      const { job, outcomes } = state.model;
      const outcome = outcomes.find(({ jobId }) => jobId === id);
      if (outcome !== undefined && 'report' in outcome) return outcome.report;
      if (job?.id !== id) throw refusal(`${this.title}: ${outcome?.error ?? 'the job has ended'}`);
      this.throwIfWaiting(state);
      await after(this.runner.busyPollMs, undefined, { signal }).catch(() =>
        signal.throwIfAborted(),
      );
    }
  }

  private throwIfOtherJob({ id }: Job, meant: string = id): void {
    if (id !== meant) throw refusal(`${this.title} has another job by now`);
  }

  private throwIfWaiting(state: ModelState): void {
    const reason = this.runner.describeWaiting(state);
    if (reason !== null) throw refusal(`${this.title} is waiting: ${reason}`);
  }
}
