import { randomUUID } from 'node:crypto';
import type { EntityManager } from 'typeorm';
import { formatJobId } from '@metad/contract';
import { countEntriesBetween, createLoadingMarker, hasReached } from '../cqrs/checkpoint.js';
import type { ClusterInquiries } from './cluster-inquiries.js';
import { retryConflict } from './conflict-retries.js';
import { continueRow, type Continuation } from './continuation.js';
import {
  clearReportsAfterRebuild,
  clearReportsIfErased,
  JOB_FAILED_ERROR,
} from './erased-reports.js';
import { keepLatestOutcomes } from './job-outcomes.js';
import {
  findJobCause,
  findReasonNotToResume,
  decideToWait,
  hasMoreHistory,
  hasTablesToServe,
  lacksErasedEvents,
  type RebuildFacts,
} from './job-rules.js';
import {
  findContinuation,
  findNecessaryJob,
  findNextStep,
  findReasonNotToCompare,
  isAtLimit,
  reportOf,
  withCommonLimit,
  withLimit,
  type JobResult,
} from './job-steps.js';
import type { ModelDefinition } from './model-definition.js';
import { createFeedRow, type Job, type ModelState } from './model-state.js';
import type { ModelStore } from './model-store.js';
import { isSameIncarnation } from './positions.js';
import type { ReadModelStatus } from './read-model-handle.js';
import { receivedBy } from './received.js';
import {
  applyDifferences,
  compareTables,
  isTransient,
  OutsideForeignKeyError,
} from './tables/index.js';

export interface JobDependencies {
  readonly model: Pick<ModelDefinition, 'version'>;
  readonly hasOnBase: boolean;
  readonly store: ModelStore;
  readonly inquiries: Pick<ClusterInquiries, 'refresh' | 'factsOf'>;
  /** Returns the end of the log, with every write that has taken effect. */
  readLogEnd(): Promise<string>;
  /** Returns false while a partition is known to be unavailable. The feeds could then not meet at a limit. */
  hasAllPartitions(): boolean;
  /** Makes a feed pass the entries that the model ignores. */
  requestProgress(feed: 'live' | 'build'): void;
}

type Rows = Partial<ModelState>;
type Step = (state: ModelState, manager: EntityManager) => Rows | Promise<Rows>;

/** The live tables wait at their limit while the scratch tables read at most about this many entries. */
const limitLagMax = 10_000;
/** A limit that the feeds have not reached in this time is lifted, so that the live tables go on. */
const limitMsMax = 30_000;
const outcomesMax = 8;

/**
 * Performs the steps that `findNextStep` derives. Every instance does so. Each step is one transaction
 * that first checks the state, so any instance continues after a crash.
 */
export class JobDriver {
  /** The end of the log that the scratch tables of a generation must pass before they get a limit. */
  private target: { readonly generation: string; readonly position: string } | null = null;
  private limitSeen: { readonly limit: string; readonly at: number } | null = null;

  constructor(private readonly dependencies: JobDependencies) {}

  /** Takes the next step if one is due. Returns the new state, or null if there was nothing to do. */
  async advance(state: ModelState): Promise<ModelState | null> {
    const { hasOnBase, inquiries, store } = this.dependencies;
    inquiries.refresh(state);
    const isLimitOverdue = this.isLimitOverdue(state.build.limit);
    const step = findNextStep(state, { hasOnBase, isLimitOverdue, ...inquiries.factsOf(state) });
    switch (step.type) {
      case 'none':
        return null;
      case 'continue':
        return store.update(['model', 'build', 'live'], (now, manager) =>
          isUnmoved(state, now) ? this.continueAt(now, manager, step.plan) : {},
        );
      case 'note-defaults':
        return store.update(['model', 'live'], ({ model, live }) =>
          model.job === null && live.generation === state.live.generation
            ? { live: { ...live, hasOldDefaults: true } }
            : {},
        );
      case 'start':
        return this.startNecessaryJob();
      case 'retry-conflict':
        return retryConflict(step.key, this, this.dependencies);
      case 'catch-up':
        if (!(await this.hasCaughtUp(state.build.generation, step.position))) return null;
        return this.step(state, (now) => (now.build.limit === null ? withCommonLimit(now) : {}));
      case 'reach-limit':
        for (const feed of step.feeds) this.dependencies.requestProgress(feed);
        return null;
      case 'lift-limit':
        return this.step(state, (now) => withLimit(now, null));
      case 'conclude':
        return this.conclude(state);
      case 'end-early':
        return this.step(state, (now, manager) => this.end(now, manager, step.result));
    }
  }

  /** Returns the rows of a new job. The caller holds the rows `model` and `build`. */
  async start(
    { model }: ModelState,
    manager: EntityManager,
    request: Pick<Job, 'type' | 'cause'>,
  ): Promise<Pick<ModelState, 'model' | 'build'>> {
    await this.dependencies.store.createBuildSchema(manager);
    const job = { ...request, id: formatJobId(model.id, randomUUID()), waiting: null };
    return { model: { ...model, job }, build: createFeedRow() };
  }

  /** Returns the rows after the job has ended. The caller holds all rows. */
  async end(state: ModelState, manager: EntityManager, result: JobResult): Promise<ModelState> {
    const { live } = state;
    const model = clearReportsIfErased(state);
    const { job } = model;
    if (job === null) return state;
    await this.dependencies.store.dropBuildSchema(manager);
    await this.dependencies.store.namespaces?.clear(manager, 'build');
    const outcome = { jobId: job.id, type: job.type, ...result };
    const outcomes = keepLatestOutcomes([...model.outcomes, outcome], outcomesMax);
    const cause = findJobCause(live);
    const failedHalt = 'error' in result && cause !== null ? { cause, reason: result.error } : null;
    const halt = job.type === 'verify' ? model.halt : failedHalt;
    return {
      model: { ...model, job: null, halt, outcomes },
      live: { ...live, limit: null },
      // The marker keeps out the feeds of other instances until those have noticed the end.
      build: { ...createFeedRow(), checkpoint: createLoadingMarker() },
    };
  }

  /** Returns the rows after the live tables have moved to the planned position. The caller holds all rows. */
  async continueAt(
    state: ModelState,
    manager: EntityManager,
    plan: Continuation,
  ): Promise<ModelState> {
    const live = continueRow(state.live, plan, randomUUID());
    const error = 'the job has ended, because the model continues with its live tables';
    const ended = await this.end({ ...state, live }, manager, { error });
    return { ...ended, model: { ...ended.model, halt: null } };
  }

  /** Returns how the live tables would continue, as far as the nodes have reported. */
  planOf(state: ModelState): Continuation | undefined {
    return findContinuation(state, this.dependencies.inquiries.factsOf(state));
  }

  /** Returns what the status says about gaps. */
  gapsOf(state: ModelState): Pick<ReadModelStatus, 'gap' | 'gapIfResumed'> {
    const plan = this.planOf(state);
    const canResume = plan !== undefined && findReasonNotToResume(state, plan) === null;
    return { gap: state.live.gap ?? null, gapIfResumed: canResume ? plan.gap : null };
  }

  private startNecessaryJob(): Promise<ModelState> {
    return this.dependencies.store.update(['model', 'build'], (now, manager) => {
      const cause = findNecessaryJob(now);
      return cause === null ? {} : this.start(now, manager, { type: 'rebuild', cause });
    });
  }

  /** Changes the state, unless another job or generation of the scratch tables has taken over since `seen`. */
  private step(seen: ModelState, change: Step): Promise<ModelState> {
    return this.dependencies.store.update(['model', 'build', 'live'], (now, manager) =>
      now.model.job !== null && now.build.generation === seen.build.generation
        ? change(now, manager)
        : {},
    );
  }

  private isLimitOverdue(limit: string | null): boolean {
    if (limit === null) return false;
    if (!this.dependencies.hasAllPartitions()) return true;
    const now = performance.now();
    if (this.limitSeen?.limit !== limit) this.limitSeen = { limit, at: now };
    if (now - this.limitSeen.at < limitMsMax) return false;
    this.limitSeen = null;
    return true;
  }

  private async hasCaughtUp(generation: string, position: string): Promise<boolean> {
    const { dependencies } = this;
    if (!dependencies.hasAllPartitions()) return false;
    const readTarget = async (): Promise<string> => {
      this.target = { generation, position: await dependencies.readLogEnd() };
      return this.target.position;
    };
    const known = this.target?.generation === generation ? this.target.position : null;
    const target =
      known !== null && isSameIncarnation(known, position) ? known : await readTarget();
    if (!hasReached(position, target)) {
      dependencies.requestProgress('build');
      return false;
    }
    const end = target === known ? await readTarget() : target;
    return (countEntriesBetween(position, end) ?? Infinity) <= limitLagMax;
  }

  private async conclude(seen: ModelState): Promise<ModelState> {
    try {
      return await this.step(seen, (state, manager) => {
        if (!isAtLimit(state)) return {};
        return state.model.job?.type === 'verify'
          ? this.verify(state, manager)
          : this.applyOrWait(state, manager);
      });
    } catch (error) {
      if (!isPermanent(error)) throw error;
      const result = { error: `${JOB_FAILED_ERROR}: ${error.message}` };
      return this.step(seen, (state, manager) => this.end(state, manager, result));
    }
  }

  private async verify(state: ModelState, manager: EntityManager): Promise<Rows> {
    const { live, build } = this.dependencies.store;
    const isParked = state.live.parked !== undefined || state.build.parked !== undefined;
    const notCompared =
      findReasonNotToCompare(state) ?? (isParked ? 'a namespace is parked' : null);
    const differences = notCompared === null ? await compareTables(manager, live, build) : null;
    return this.end(state, manager, { report: reportOf(state, differences, notCompared) });
  }

  private async applyOrWait(state: ModelState, manager: EntityManager): Promise<Rows> {
    const { store } = this.dependencies;
    const { model, build } = state;
    const waiting = decideToWait(state, await this.readFacts(state, manager));
    if (waiting !== null && model.job !== null)
      return { ...withLimit(state, null), model: { ...model, job: { ...model.job, waiting } } };
    const { parked } = build;
    await store.parked.live.clear(manager);
    if (parked !== undefined) await store.parked.live.copyFrom(manager, store.parked.build);
    const differences = await applyDifferences(manager, store.live, store.build);
    await store.namespaces?.applyBuild(manager);
    const { lastEvents, horizon, checkpoint, defaults, start, skippedEntries } = build;
    const contents = { lastEvents, horizon, defaults, received: receivedBy(build), skippedEntries };
    const live = { ...createFeedRow(), ...contents, checkpoint, start };
    const report = reportOf(state, differences, findReasonNotToCompare(state));
    const cleared = clearReportsAfterRebuild(state, report);
    const applied = { ...state, model: cleared.model, live: { ...live, parked } };
    return this.end(applied, manager, { report: cleared.report });
  }

  private async readFacts(state: ModelState, manager: EntityManager): Promise<RebuildFacts> {
    const { store, model } = this.dependencies;
    const isFirst = state.live.checkpoint === null;
    const older = isFirst ? await store.readOlderVersions(manager, model.version) : [];
    return {
      richerVersion: older.find((version) => hasMoreHistory(version.state, state))?.schema ?? null,
      hasOlderTables: older.some((version) => hasTablesToServe(version.state, state)),
      plan: this.planOf(state),
      differsAfterErasure:
        !isFirst &&
        lacksErasedEvents(state) &&
        (await compareTables(manager, store.live, store.build)).differingRows > 0,
      wouldEmpty: (await store.build.isEmpty(manager)) && !(await store.live.isEmpty(manager)),
    };
  }
}

/** Returns true if the live tables are the same in both states. */
const isUnmoved = ({ live: seen }: ModelState, { live }: ModelState): boolean =>
  live.generation === seen.generation && live.checkpoint === seen.checkpoint;

/** Returns true for an error that repeating the transaction would not mend. */
function isPermanent(error: unknown): error is Error {
  if (error instanceof OutsideForeignKeyError) return true;
  const { severity } = (error ?? {}) as { severity?: string };
  return severity === 'ERROR' && !isTransient(error);
}
