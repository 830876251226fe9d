import { setMaxListeners } from 'node:events';
import type { DataSource } from 'typeorm';
import {
  ALL_NAMESPACES,
  INVALID_NAME_MESSAGE,
  MetadError,
  NAME_PATTERN,
  type ReadModelGap,
} from '@metad/contract';
import type { BackoffOptions } from '@metad/foundation';
import { rejectOnAbort } from '../call/abort.js';
import {
  boolean,
  checkOptions,
  checks,
  integer,
  optional,
  type Check,
} from '../coordination/check-options.js';
import { timerMsMax } from '../coordination/lease.js';
import type { MetadClient } from '../metad-client.js';
import { currentReconcileCall, type ReconcileCall } from '../reconcile/current-call.js';
import { makeOpaque } from '../opaque.js';
import { ON_MEMORY_METAD } from '../test-marks.js';
import { AdministratorRequests } from './administrator-requests.js';
import { findDatabaseWarnings } from './database-warnings.js';
import { checkHandler, schemasOf, scopeOf, type ModelDefinition } from './model-definition.js';
import type { RunnerDependencies } from './model-dependencies.js';
import { refuseTwinTables, requireNamespaceInKeys } from './model-entities.js';
import { ModelPartitions } from './model-partitions.js';
import { stayRegistered } from './model-registration.js';
import { createModelRepository } from './model-repository.js';
import { ModelRequests } from './model-requests.js';
import { ModelRunner } from './model-runner.js';
import { registeredIdOf } from './model-state.js';
import { ModelStore, UNDEFINED_TABLE } from './model-store.js';
import { ModelTransactions } from './model-transactions.js';
import { openSchema } from './open-schema.js';
import { parkedSchemaOf } from './parking/parked-events.js';
import type {
  ReadModelHandle,
  ReadModelReport,
  ReadModelRepository,
  ReadModelStatus,
  ReadModelWaitOptions,
} from './read-model-handle.js';
import type { ReadModelHandler } from './read-model.decorator.js';
import { refusal } from './refusal.js';
import { SchemaLease } from './schema-lease.js';
import { quoteName, TableSet, type EntityType } from './tables/index.js';

/** What a read model needs from its application. It is available once all providers exist. */
export interface ModelSurroundings {
  readonly handler: ReadModelHandler;
  readonly client: RunnerDependencies['client'] & Pick<MetadClient, 'in' | typeof ON_MEMORY_METAD>;
  readonly dataSource: DataSource;
  /** The data sources that the application provides. */
  readonly providedDataSources: readonly DataSource[];
  readonly logger: RunnerDependencies['logger'];
  readonly schemaPrefix: string;
  readonly recreateTables: boolean;
  readonly backoff: BackoffOptions;
  readonly timeoutMs: number;
  readonly bufferBytesMax: number | undefined;
}

interface Running {
  /** The namespace that the model reads, or `_all`. */
  readonly namespace: string;
  readonly store: ModelStore;
  readonly partitions: ModelPartitions;
  readonly runner: ModelRunner;
  readonly requests: ModelRequests;
  /** Resolves when the instance has stopped taking administrators' requests. */
  readonly registration: Promise<void>;
}

const waitMsDefault = 30_000;
/** A model that stops abandons its handlers after this time, and their transactions are rolled back. */
const stopMsMax = 5_000;
/** It then ends the statements that are still running or waiting for a lock. */
const interruptMs = 7_000;
/** A lease expires by itself, so a shutdown waits only this long for its deletion. */
const releaseMsMax = 1_000;

const namespaceCheck: Check = (value) => {
  if (value === ALL_NAMESPACES) return 'must be one namespace. Omit it to wait for all';
  return typeof value === 'string' && NAME_PATTERN.test(value) ? null : INVALID_NAME_MESSAGE;
};

/** The handle of a read model. The model starts with the application, or with an earlier use of the handle. */
export class ReadModelInstance implements ReadModelHandle {
  private readonly stopping = new AbortController();
  /** These end the waits that have no time limit of their own, which would keep HTTP from draining. */
  private readonly jobWaits = new AbortController();
  private readonly readyWaits = new AbortController();
  private drainTimer: NodeJS.Timeout | undefined;
  private transactions: ModelTransactions | null = null;
  private opened: { readonly store: ModelStore; readonly lease: SchemaLease } | null = null;
  private releasing: Promise<void> | null = null;
  private starting: Promise<Running> | null = null;
  private running: Running | null = null;
  private readonly repositories = new Map<EntityType, object>();
  /** The calls of reconcilers whose position the tables are known to contain. */
  private readonly reachedCalls = new WeakSet<ReconcileCall>();

  constructor(
    readonly model: ModelDefinition,
    private readonly findSurroundings: () => ModelSurroundings,
  ) {
    // Every wait listens to these signals.
    setMaxListeners(0, this.stopping.signal, this.jobWaits.signal, this.readyWaits.signal);
  }

  start(): Promise<Running> {
    return (this.starting ??= this.open());
  }

  /** The model goes on, but no call waits for a job any longer, and `ready` only for `drainMs`. */
  beginShutdown(drainMs = waitMsDefault): void {
    this.jobWaits.abort(this.stopError);
    this.drainTimer ??= setTimeout(() => {
      if (!this.isReady()) this.readyWaits.abort(this.stopError);
    }, drainMs).unref();
  }

  async stop(): Promise<void> {
    this.stopping.abort(this.stopError);
    clearTimeout(this.drainTimer);
    const timer = setInterval(() => this.transactions?.interrupt(), interruptMs);
    try {
      await this.starting?.catch(() => undefined);
      await Promise.all([this.running?.runner.ended, this.running?.registration]);
    } finally {
      clearInterval(timer);
    }
    await (this.releasing ??= this.releaseLease());
  }

  /** Drops the schemas of a model that has stopped. */
  async dropSchemas(): Promise<void> {
    if (this.opened === null) return;
    const { store } = this.opened;
    const { schema } = store.live;
    const names = [store.build.schema, schema, parkedSchemaOf(schema)].map(quoteName).join(', ');
    await store.transaction((manager) => manager.query(`DROP SCHEMA IF EXISTS ${names} CASCADE`));
  }

  repository<Row extends object>(entity: EntityType<Row>): ReadModelRepository<Row> {
    if (!this.model.entities.includes(entity)) {
      const name = typeof entity === 'function' ? entity.name : entity.options.name;
      throw new Error(`${name} is not an entity of ${this.model.title}`);
    }
    const repository = this.repositories.get(entity) ?? this.createRepository(entity);
    this.repositories.set(entity, repository);
    return repository as ReadModelRepository<Row>;
  }

  ready(options: ReadModelWaitOptions = {}): Promise<void> {
    return this.waitWith('ready', options, ({ runner }) => runner.ready);
  }

  isReady(): boolean {
    return this.running?.runner.isReady ?? false;
  }

  async waitFor(
    position: string,
    {
      timeoutMs = waitMsDefault,
      namespace,
      ...options
    }: Parameters<ReadModelHandle['waitFor']>[1] = {},
  ): Promise<void> {
    checkOptions(
      'waitFor',
      { timeoutMs, namespace },
      { timeoutMs: optional(integer(1, timerMsMax)), namespace: optional(namespaceCheck) },
    );
    await this.waitWith('waitFor', options, ({ runner }, signal) =>
      runner.waits.wait(position, { timeoutMs, signal, namespace }),
    );
  }

  async status(): Promise<ReadModelStatus> {
    return (await this.start()).runner.status();
  }

  rebuild(options: ReadModelWaitOptions = {}): Promise<ReadModelReport> {
    return this.waitWith('rebuild', options, ({ requests }, signal) =>
      requests.runJob('rebuild', signal),
    );
  }

  verify(options: ReadModelWaitOptions = {}): Promise<ReadModelReport> {
    return this.waitWith('verify', options, ({ requests }, signal) =>
      requests.runJob('verify', signal),
    );
  }

  activate(options: ReadModelWaitOptions = {}): Promise<ReadModelReport> {
    return this.waitWith('activate', options, ({ requests }, signal) => requests.activate(signal));
  }

  async resume(
    options: Parameters<ReadModelHandle['resume']>[0] = {},
  ): Promise<ReadModelGap | null> {
    checkOptions('resume', options, { acceptMissedErasures: optional(boolean) });
    return (await this.start()).requests.resume(options.acceptMissedErasures === true);
  }

  async cancel(): Promise<void> {
    await (await this.start()).requests.cancel();
  }

  async skip(lastError: Parameters<ReadModelHandle['skip']>[0]): Promise<void> {
    await (await this.start()).requests.skip(lastError);
  }

  private get stopError(): Error {
    return new Error(`${this.model.title} has stopped`);
  }

  private get unbuiltError(): MetadError {
    return new MetadError('RESTORING', `${this.model.title} has no tables yet; await its ready()`);
  }

  private async releaseLease(): Promise<void> {
    const timer = setInterval(() => this.transactions?.interrupt(), releaseMsMax);
    await this.opened?.lease.release();
    clearInterval(timer);
  }

  private async open(): Promise<Running> {
    const { model } = this;
    const { signal } = this.stopping;
    const { handler, dataSource, schemaPrefix, recreateTables, timeoutMs, client, ...rest } =
      this.findSurroundings();
    checkHandler(model, handler);
    const scope = scopeOf(model, client.namespace);
    const scoped = { ...rest, client: model.over === undefined ? client : client.in(model.over) };
    const partitions = new ModelPartitions({ ...scoped, model, signal });
    const shared = { ...scoped, partitions };
    const schemas = schemasOf(schemaPrefix, model);
    const live = await TableSet.open(dataSource, schemas.live, model.entities);
    const build = await TableSet.open(dataSource, schemas.build, model.entities);
    refuseTwinTables(model, [dataSource, ...rest.providedDataSources]);
    if (scope.namespace === ALL_NAMESPACES) requireNamespaceInKeys(model, live);
    const warn = (message: string): void => void shared.logger.warn(`${model.title}: ${message}`);
    this.transactions = new ModelTransactions(timeoutMs, warn);
    const store = new ModelStore(live, build, this.transactions);
    for (const warning of await findDatabaseWarnings(store, model)) shared.logger.warn(warning);
    const { name, needs, version } = model;
    const lease = new SchemaLease({ ...shared, model, store, signal });
    this.opened = { store, lease };
    const identity = { name, needs, ...scope, tables: live.describe() };
    const isOnMemoryMetad = client[ON_MEMORY_METAD];
    await openSchema(store, lease, identity, {
      isOnMemoryMetad,
      recreateTables,
      model,
      client: shared.client,
      signal,
      warn,
    });
    store.checkMayUpdate = (now) => {
      const reason = lease.describeWaiting(now);
      if (reason !== null) throw refusal(`${model.title} is waiting: ${reason}`);
    };
    // New code may have removed the cause of a halt, for example by adding `onBase`.
    let state = await store.read();
    if (state.model.halt !== null && !(await lease.isExcluded(state)))
      state = await store.update(['model'], (now) => ({ model: { ...now.model, halt: null } }));
    partitions.start();
    const handlerLimits = { slowMs: timeoutMs, stopMs: stopMsMax };
    const runner = new ModelRunner(
      { ...shared, model, store, handler, handlerLimits, signal },
      lease,
    );
    const requests = new ModelRequests(model.title, store, runner);
    const registration = stayRegistered(
      {
        name,
        version,
        id: registeredIdOf(state.model),
        schema: schemas.live,
        ...(scope.home && { home: scope.home }),
      },
      new AdministratorRequests(store, runner, requests, state),
      { ...shared, model, signal },
    );
    return (this.running = {
      namespace: scope.namespace,
      store,
      partitions,
      runner,
      requests,
      registration,
    });
  }

  /** Runs `wait` with a signal that the caller's signal and the end of the model both abort. */
  private async waitWith<Result>(
    method: string,
    options: ReadModelWaitOptions,
    wait: (running: Running, signal: AbortSignal) => Promise<Result>,
  ): Promise<Result> {
    checkOptions(method, options, { signal: checks.signal });
    const shutdown =
      method === 'waitFor' ? null : method === 'ready' ? this.readyWaits : this.jobWaits;
    const signals = [this.stopping.signal, shutdown?.signal ?? [], options.signal ?? []].flat();
    const either = new AbortController();
    const abort = (): void => either.abort(signals.find(({ aborted }) => aborted)?.reason);
    for (const signal of signals) signal.throwIfAborted();
    for (const signal of signals)
      signal.addEventListener('abort', abort, { signal: either.signal });
    try {
      const waiting = this.start().then((running) => wait(running, either.signal));
      return await rejectOnAbort(waiting, either.signal);
    } finally {
      either.abort(null);
    }
  }

  /** A reconciler that read a former row would complete the new generation with outdated values. */
  private async prepareRead(): Promise<void> {
    const { namespace, partitions, runner } = await this.start();
    await runner.checkOrigin();
    const call = currentReconcileCall();
    if (call === null || this.reachedCalls.has(call)) return;
    if (namespace !== ALL_NAMESPACES && namespace !== call.namespace) return;
    if (!call.kinds.some((kind) => this.model.kinds.has(kind))) return;
    await this.waitWith('waitFor', { signal: call.signal }, (_running, signal) =>
      runner.waits.wait(partitions.narrowPosition(call.position, call.namespace), {
        timeoutMs: waitMsDefault,
        signal,
        namespace: call.namespace,
        findError: (state) => runner.findStandstill(state, call.namespace),
      }),
    );
    this.reachedCalls.add(call);
  }

  /** A provider may ask for a repository in its constructor, before the model's data source exists. */
  private createRepository(entity: EntityType): object {
    return createModelRepository({
      title: this.model.title,
      prepare: () => this.prepareRead(),
      open: () => {
        if (this.running === null) throw this.unbuiltError;
        return this.running.store.live.dataSource.getRepository(entity);
      },
      explain: async (error) => {
        if ((error as { code?: unknown } | null)?.code !== UNDEFINED_TABLE) throw error;
        // A model that was ready has no tables either if its database has gone back.
        const { runner, store } = await this.start();
        const isUnbuilt = !runner.isReady || (await store.read()).live.checkpoint === null;
        throw isUnbuilt ? this.unbuiltError : error;
      },
    });
  }
}

makeOpaque(ReadModelInstance);
