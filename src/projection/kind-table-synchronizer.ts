import { delay, SerialQueue } from '@metad/foundation';
import {
  sleepBeforeRetry,
  describeFailure,
  dropUnknownProjections,
  isLockTimeout,
  isViewBehind,
  openLiveProjectionVersions,
  type ProjectionProcessor,
  type ProjectionDefinition,
  type ProjectionVersion,
  serializeTableDefinitions,
  type SqlDatabase,
  PendingTableChange,
} from '@metad/projection';
import type { ProjectionJobRunner } from './jobs/projection-job-runner.js';
import type { ProjectionSet, ProjectionEngineDependencies } from './projection-ports.js';
import type { ProjectionSupervisor } from './projection-supervisor.js';
import { ViewWaitMonitor } from './view-wait-monitor.js';

/**
 * Tables that this node does not use are kept while other nodes still need them. This is the
 * interval between checks of whether they can be dropped.
 */
const dropCheckIntervalMs = 1_000;
/** Maximum time for which a query waits for the tables to be opened with a new declaration. */
const viewWaitMsMax = 2_000;
const viewPollIntervalMs = 10;

export interface KindTableSynchronizerDependencies extends Pick<
  ProjectionEngineDependencies,
  'clock' | 'onTrouble'
> {
  readonly database: SqlDatabase;
  readonly processor: ProjectionProcessor;
  readonly jobs: ProjectionJobRunner;
  readonly supervisor: ProjectionSupervisor;
  readonly projected: () => ProjectionSet;
  /** Returns the names of the projections that are defined in the code of other nodes. */
  needed(): readonly string[];
  /**
   * Marks a table version that this node has just opened as paused, if an operator has paused its
   * projection.
   */
  pause(version: ProjectionVersion): void;
}

/**
 * Keeps the projection tables in sync with the declared kinds, while other tables stay in use.
 *
 * - A new kind gets a table that is filled from the existing records and then made live.
 * - A changed kind keeps its old table until a table with the new shape replaces it.
 * - A change that computes fields gets that table while the change is still pending.
 * - A removed kind's table is no longer updated. Then its view, tables and jobs are dropped, and
 *   so are the views that users built on that view.
 *
 * The same steps run at startup, so one kind never prevents the other tables from opening. If the
 * database is unreachable, every step is retried until it succeeds.
 *
 * An old table serves only until a record needs a new column. A computed field would cause that at
 * once, which is why its table is built early, with the new columns hidden.
 */
export class KindTableSynchronizer {
  private readonly synchronizations = new SerialQueue();
  private isStopped = false;
  /**
   * The revision number of the cluster's record kinds at the last successful synchronization of the
   * tables. New tables for that revision may still be being built.
   */
  private generation = 0;
  /**
   * For each projection name, the definition with which this node opened the projection's tables.
   */
  private readonly opened: Map<string, ProjectionDefinition>;
  /** The set of projections at the time of the last successful synchronization of the tables. */
  private followed: ProjectionSet | null = null;
  /** The definitions that must be opened again, because a query failed on their views. */
  private readonly suspected = new WeakSet<ProjectionDefinition>();
  /** The definitions that could not be opened, for another reason than a lock. */
  private readonly unopenable = new WeakSet<ProjectionDefinition>();
  /** The definitions that are not open yet, and for which the earlier jobs have been cancelled. */
  private readonly prepared = new WeakSet<ProjectionDefinition>();
  /** The projections whose views could not be replaced yet. Queries read their tables instead. */
  private readonly viewsBehind = new Set<string>();
  readonly viewWaits: ViewWaitMonitor;

  constructor(
    private readonly ports: KindTableSynchronizerDependencies,
    opened: readonly ProjectionDefinition[],
  ) {
    this.opened = new Map(opened.map((definition) => [definition.name, definition]));
    this.viewWaits = new ViewWaitMonitor({
      database: ports.database,
      clock: ports.clock,
      definitions: () => ports.projected().definitions,
      isBehind: (name) => this.viewsBehind.has(name),
      hasJob: (name) => ports.jobs.isBusy(name),
      versionOf: (name) => ports.processor.versions.find((one) => one.name === name)?.version,
      checkView: (definition) => this.checkView(definition),
      retry: (definition) => this.open(definition),
    });
  }

  /** Schedules a synchronization and returns immediately. Call it whenever the kinds change. */
  follow(): void {
    void this.synchronizations.run(() => this.settle());
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    await Promise.all([this.synchronizations.settled(), this.viewWaits.stop()]);
  }

  /** False while the SQL views may not yet match the latest declarations of the record kinds. */
  get isSettled(): boolean {
    return this.followed === this.ports.projected();
  }

  /**
   * Returns true if the tables are up to date with revision `generation` of the cluster's record
   * kinds. This requires a live table for every kind. If a kind changed in that revision or later,
   * its live table and its view must also match its declaration.
   */
  shows(generation: number): boolean {
    const { processor, projected } = this.ports;
    if (this.generation < generation) return false;
    return projected().definitions.every(({ name, applied, isLateAddition = false }) => {
      if (applied?.since === null || isLateAddition) return true;
      const live = processor.versions.find((version) => version.name === name);
      return (
        live !== undefined &&
        ((live.matchesDeclaration && !this.viewsBehind.has(name)) ||
          (applied?.generation ?? 0) < generation)
      );
    });
  }

  /** Returns true if a projection's table does not match its definition yet, and no attempt has failed. */
  isBuilding(projection: string): boolean {
    const { processor, supervisor } = this.ports;
    const definition = this.definitionOf(projection);
    if (!definition) return false;
    if (!this.isOpen(definition)) return !this.unopenable.has(definition);
    const live = processor.versions.find(({ name }) => name === projection);
    return live?.matchesDeclaration !== true && supervisor.whyWaiting(projection) === null;
  }

  /** Returns a projection's definition if its view is behind, and otherwise null. */
  definitionIfViewIsBehind(projection: string): ProjectionDefinition | null {
    return this.viewsBehind.has(projection) ? (this.opened.get(projection) ?? null) : null;
  }

  /** Tries to give a projection's view the declared columns. Waits for at most `viewWaitMsMax`. */
  async refreshView(projection: string): Promise<void> {
    const { clock } = this.ports;
    let definition = this.definitionOf(projection);
    if (definition && this.isOpen(definition)) {
      this.suspected.add(definition);
      this.follow();
    }
    const endsAt = clock.monotonic() + viewWaitMsMax;
    while (
      definition &&
      !this.isOpen(definition) &&
      !this.isStopped &&
      clock.monotonic() < endsAt
    ) {
      await delay(clock, viewPollIntervalMs);
      definition = this.definitionOf(projection);
    }
  }

  private definitionOf(projection: string): ProjectionDefinition | undefined {
    return this.ports.projected().definitions.find(({ name }) => name === projection);
  }

  private isOpen(definition: ProjectionDefinition): boolean {
    return this.opened.get(definition.name) === definition && !this.suspected.has(definition);
  }

  private async settle(): Promise<void> {
    for (let attempt = 0; !this.isStopped; attempt += 1) {
      try {
        return await this.align();
      } catch (error) {
        const reason = `failed to update the tables to match the declared kinds; retrying: ${describeFailure(error)}`;
        if (attempt === 0 && !this.isStopped) this.ports.onTrouble(reason, error);
        await sleepBeforeRetry(this.ports.clock, attempt);
      }
    }
  }

  private async align(): Promise<void> {
    const { database, supervisor } = this.ports;
    const projected = this.ports.projected();
    const { definitions, generation } = projected;
    const since = new Map(definitions.map(({ name, applied }) => [name, applied?.since ?? null]));
    for (const { name, applied } of this.opened.values()) {
      if (since.get(name) !== (applied?.since ?? null)) await this.closeProjection(name);
    }
    // Open the projections concurrently. Opening one may have to wait for a query that is using its
    // SQL view, and that must not delay the other projections.
    const changed = definitions.filter((one) => !this.isOpen(one));
    const ends = await Promise.allSettled(changed.map((definition) => this.open(definition)));
    changed.forEach((definition, at) => {
      const end = ends[at];
      if (end?.status === 'rejected' && !isLockTimeout(end.reason)) this.unopenable.add(definition);
    });
    await supervisor.check();
    const failed = ends.find((end) => end.status === 'rejected');
    if (failed) throw failed.reason;
    this.followed = projected;
    const needed = this.ports.needed();
    await dropUnknownProjections(database, [...since.keys(), ...needed], generation);
    const isOver = needed.every((name) => since.has(name));
    if (!isOver) this.ports.clock.after(dropCheckIntervalMs, () => this.follow());
    this.generation = generation;
  }

  /** Cancels a projection's jobs and stops updating it, so that its tables can be dropped. */
  private async closeProjection(projection: string): Promise<void> {
    const { jobs, processor } = this.ports;
    await jobs.abandon(projection);
    await processor.exclusive(async () => processor.remove(projection));
    this.opened.delete(projection);
    this.viewsBehind.delete(projection);
  }

  /**
   * Looks up which version of a projection's tables is live in the database, and makes this node
   * use that version. A definition that has been superseded is ignored, because every change to the
   * kinds schedules a synchronization of its own.
   */
  async open(definition: ProjectionDefinition): Promise<void> {
    if (!this.isCurrent(definition)) return;
    const { database, jobs, processor } = this.ports;
    const { name } = definition;
    const before = this.opened.get(name);
    if (before && serializeTableDefinitions(before) !== serializeTableDefinitions(definition)) {
      // A repeated attempt must not cancel the rebuild that has begun since the first attempt.
      if (!this.prepared.has(definition)) await jobs.abandon(name);
      this.prepared.add(definition);
      // Opening may wait for the view, and the old table must not skip a new field meanwhile.
      const old = processor.versions.find((version) => version.name === name);
      if (
        old &&
        !old.isFrozen &&
        serializeTableDefinitions(old.definition) !== serializeTableDefinitions(definition)
      )
        old.successor = new PendingTableChange(definition, old.definition);
    }
    const [found] = await openLiveProjectionVersions(database, [definition]);
    const live = processor.versions.find((version) => version.name === name);
    if (found && live?.version === found.version && !live.isFrozen) {
      live.successor = found.fault && new PendingTableChange(definition, live.definition);
    } else if (found) {
      await processor.exclusive(async () => {
        // Look up the live table version again, because a rebuild may have activated another
        // version meanwhile.
        for (const version of await openLiveProjectionVersions(database, [definition])) {
          this.ports.pause(version);
          processor.replace(version);
        }
      });
    }
    if (found) await this.checkView(definition);
    this.opened.set(name, definition);
    this.suspected.delete(definition);
    this.prepared.delete(definition);
    // If the kind has changed meanwhile, the synchronization for that change may already be over,
    // and this call may have undone it.
    if (!this.isCurrent(definition)) this.follow();
  }

  private async checkView(definition: ProjectionDefinition): Promise<void> {
    if (await isViewBehind(this.ports.database, definition)) this.viewsBehind.add(definition.name);
    else this.viewsBehind.delete(definition.name);
  }

  private isCurrent(definition: ProjectionDefinition): boolean {
    return this.ports.projected().definitions.includes(definition);
  }
}
