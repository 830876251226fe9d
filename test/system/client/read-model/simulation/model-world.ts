// Adds to a cluster the instances of one read model, their operator, and a reader that checks the invariants throughout.
import { afterAll, afterEach, beforeAll } from '@jest/globals';
import { Client } from 'pg';
import type { ReadModelReport, ReadModelStatus } from '@metad/client/read-model';
import { defineModel } from '../../../../../libs/client/src/read-model/model-definition.js';
import { ReadModelInstance } from '../../../../../libs/client/src/read-model/read-model-instance.js';
import { rejectUnknownOptions } from '../../../../cluster/process/unknown-options.js';
import { patienceMs, pause } from '../../../../fixtures/eventually.js';
import { openTestDatabase } from '../../../../fixtures/test-database.js';
import { CheckingReader } from './checking-reader.js';
import { DROP_SCHEMAS } from './database-moments.js';
import { DiskCluster, type Layout } from './disk-cluster.js';
import { MODELS, NO_PRICE, REJECTED, type Needs } from './disk-models.js';
import { FaultyPool, INJECTED, type Fault } from './faulty-pool.js';

export interface WorldOptions {
  readonly needs?: Needs;
  readonly layout?: Layout;
  /** The instances poll at a tenth of this time, and take over a job after it. */
  readonly capMs?: number;
}

export interface Instance {
  readonly handle: ReadModelInstance;
  readonly pool: FaultyPool;
  /** Resolves when the instance has started, or has failed to and was replaced. */
  started: Promise<unknown>;
}

/** The reader also reads after every change of the state, so its polls may be rare. */
const pollMs = 50;
/** The ways in which a request may end although nothing is wrong with the product. */
const EXPECTED_ERROR = new RegExp(
  [
    ...[INJECTED, 'Connection terminated', 'not queryable', 'has stopped'],
    ...['is waiting', 'was cancelled', 'already runs', 'has no (tables|job|result)'],
    'continues with its live tables',
    ...['cannot resume', 'since its state was read', 'does not fail at'],
  ].join('|'),
);

export class ModelWorld extends DiskCluster {
  readonly needs: Needs;
  readonly reader: CheckingReader;
  /** A killed instance is replaced in its place. */
  readonly instances: Instance[] = [];
  readonly warnings: string[] = [];
  readonly errors: string[] = [];
  faultOf: (statement: string, earlier: readonly string[], instance: Instance) => Fault | null =
    () => null;
  afterEvent: (event: any) => unknown = () => undefined;
  private hasCancelled = false;
  private failovers = 0;
  private failingOver: Promise<unknown> = Promise.resolve();
  private violation: string | null = null;
  private readonly requests = new Set<Promise<unknown>>();
  private readonly stops: Promise<unknown>[] = [];
  private isClosed = false;
  private polling: Promise<void>;

  constructor(
    private readonly url: string,
    private readonly connection: Client,
    private readonly options: WorldOptions,
  ) {
    super(options.layout);
    rejectUnknownOptions(options, ['needs', 'layout', 'capMs']);
    this.needs = options.needs ?? 'history';
    this.reader = new CheckingReader(connection, this.needs, this.oracle, (violation) => {
      this.violation ??= violation;
    });
  }

  async open(): Promise<this> {
    await this.connection.query(`${DROP_SCHEMAS}; DROP SCHEMA IF EXISTS moments CASCADE`);
    await this.connect();
    this.polling = this.poll();
    return this;
  }

  async close(): Promise<void> {
    if (this.isClosed) return;
    this.isClosed = true;
    for (const { pool } of this.instances) pool.kill();
    await Promise.all([...this.stops, ...this.requests, this.polling]);
    await this.memory.close();
  }

  /** Starts an instance. One that is killed, or fails to start, is replaced. */
  start(at = this.instances.length): Instance {
    const model = MODELS[this.needs];
    const connecting = this.memory.client('prod');
    const pool = new FaultyPool(this.url, {
      faultOf: (statement, earlier) => {
        const fault = this.faultOf(statement, earlier, instance);
        if (fault !== null) this.note(`${fault} ${at} at ${statement.slice(0, 50)}`);
        return fault;
      },
      onCommitted: () => this.reader.read(),
      onKilled: () => {
        this.stops.push(stop());
        if (!this.isClosed) this.start(at);
      },
    });
    let client;
    const handle = new ReadModelInstance(defineModel(model), () => ({
      handler: new model((event) => this.afterEvent(event)),
      client,
      dataSource: pool.dataSource,
      providedDataSources: [],
      logger: { warn: (text) => this.warnings.push(text), error: (text) => this.errors.push(text) },
      schemaPrefix: '',
      backoff: { baseMs: 2, capMs: this.options.capMs ?? 200 },
      timeoutMs: patienceMs,
      bufferBytesMax: undefined,
    }));
    const starting = (async () => {
      client = await connecting;
      await this.failingOver;
      await pool.dataSource.initialize();
      await handle.start();
    })();
    const stop = async (): Promise<void> => {
      await (await connecting).close();
      await starting.catch(() => undefined);
      await handle.stop();
      if (pool.dataSource.isInitialized) await pool.dataSource.destroy();
    };
    const started = starting.catch((error) => {
      this.checkError(error);
      pool.kill();
    });
    const instance = (this.instances[at] = { handle, pool, started });
    return instance;
  }

  /** Returns the handle of the instance at that place, once one has started there. */
  private async handleOf(at: number): Promise<ReadModelInstance> {
    for (;;) {
      const instance = this.instances[at];
      await instance.started;
      if (!instance.pool.isKilled || this.isClosed) return instance.handle;
    }
  }

  override erase(id: string): Promise<void> {
    this.reader.erasedUpTo.set(id, this.size);
    return super.erase(id);
  }

  override eraseNamespace(): Promise<void> {
    this.reader.allowDiscarding();
    return super.eraseNamespace();
  }

  /** Returns a function that takes the database back to the present. The instances lose only their connections. */
  async saveDatabase(): Promise<() => Promise<void>> {
    await this.handleOf(0);
    const name = `moment ${this.trace.length}`;
    const goBack = await this.reader.saveMoment();
    this.note(`${name} at ${this.reader.latest?.position}`);
    return async () => {
      this.note(`go back to ${name}`);
      this.failovers += 1;
      this.isPriceNew ||= this.kind.price !== undefined;
      const reconnects = this.instances.map(({ pool }) => pool.interrupt());
      await (this.failingOver = goBack());
      for (const reconnect of reconnects) reconnect();
    };
  }

  /** Resolves when `waitFor` has returned, or has rejected a position from before a restore. */
  waitFor(at: number, position: string): Promise<unknown> {
    return this.request(at, `waitFor ${position}`, async (handle) => {
      const [before, { failovers }] = [this.reader.latest, this];
      try {
        await handle.waitFor(position, { timeoutMs: patienceMs });
      } catch (error) {
        if (error.code === 'INCARNATION_CHANGED' && this.oracle.isRestoredSince(position)) return;
        throw error;
      }
      if (failovers === this.failovers) await this.reader.checkContains(position, before);
    });
  }

  /** Resolves when the instance at that place, or one that has replaced it, is ready. */
  async ready(at: number): Promise<void> {
    const isReady = () => this.request(at, 'ready', (handle) => handle.ready().then(() => true));
    while (!(await isReady()) && !this.isClosed) this.check();
  }

  /** Resolves with the report, or with undefined if the request has failed in an expected way. */
  runJob(at: number, type: 'rebuild' | 'verify'): Promise<ReadModelReport | undefined> {
    return this.request(at, type, async (handle) => {
      // A `records` model applies empty tables if somebody has asked for the rebuild.
      if (type === 'rebuild' && this.needs === 'records') this.reader.allowDiscarding();
      const { failovers } = this;
      const report = await handle[type]().catch((error: Error) => {
        // The database may have gone back to before the job, and a snapshot may have half of a swap.
        if (failovers < this.failovers && error.message.includes('the job has ended')) return;
        if (!error.message.includes('has the conflict too')) throw error;
      });
      if (!report) return undefined;
      if (report.notCompared === null && report.differingRows !== 0 && !this.mayDiffer)
        this.violation ??= `comparison: ${type} of correct tables found ${JSON.stringify(report)}`;
      return report;
    });
  }

  activate(at: number): Promise<unknown> {
    return this.request(at, 'activate', (handle) => {
      this.reader.allowDiscarding();
      return handle.activate();
    });
  }

  resume(at: number): Promise<unknown> {
    return this.request(at, 'resume', async (handle) => {
      // The reader must have seen the rows that are kept.
      if ((await this.reader.read())?.isLost !== true) return;
      this.reader.mayResume = true;
      await handle.resume({ acceptMissedErasures: true });
    });
  }

  cancel(at: number): Promise<unknown> {
    this.hasCancelled = true;
    return this.request(at, 'cancel', (handle) => handle.cancel());
  }

  /**
   * Waits until every instance follows the log, and the tables contain all of it. A model that waits
   * receives the operator's remedy. Rejects with the first violation since the world was opened.
   */
  async settle({ prefersResume = false } = {}): Promise<void> {
    this.note('settle');
    const last = await this.putNote();
    let remedy: Promise<unknown> | null = null;
    await this.until('the model follows the log', async () => {
      const isIdle = this.requests.size === 0;
      const statuses = await this.statuses();
      if (statuses[0] && remedy === null) {
        await this.reader.read();
        remedy = this.giveRemedy(statuses[0], prefersResume);
        void remedy?.then(() => (remedy = null));
      }
      if (this.lacksPrice) return this.reader.latest;
      const isDone = (status): boolean => status?.state === 'following' && status.lag === 0;
      return (isIdle && statuses.every(isDone)) || statuses;
    });
    await this.waitFor(0, last);
    this.check();
    Object.assign(this.reader, { mayDiscard: false, mayResume: false });
    this.isPriceNew = false;
  }

  /** Waits until the model has a state on every instance. */
  untilState(state: string): Promise<void> {
    return this.until(`the model is ${state}`, async () => {
      const statuses = await this.statuses();
      return statuses.every((status) => status?.state === state) || statuses;
    });
  }

  /** Like `eventually`, but a violation ends the wait. Any result but true is shown if the wait fails. */
  async until(what: string, look: () => unknown): Promise<void> {
    const giveUpAt = performance.now() + patienceMs;
    for (let seen = await look(); seen !== true; seen = await look()) {
      if (performance.now() > giveUpAt || this.isClosed)
        this.violation ??= `never happened: ${what}: ${JSON.stringify(seen)}`;
      this.check();
      await pause(pollMs);
    }
  }

  check(): void {
    if (this.violation === null) return;
    throw new Error(`${this.violation}\nafter:\n${this.trace.slice(-60).join('\n')}`);
  }

  private get mayDiffer(): boolean {
    return this.needs === 'history' ? this.reader.mayDiscard : this.isPriceNew;
  }

  private get lacksPrice(): boolean {
    const rows = Object.values(this.reader.latest?.rows ?? {});
    return this.kind.price !== undefined && rows.some((steps) => steps.endsWith(NO_PRICE));
  }

  /** Returns null unless the model has a right to an operator. */
  private giveRemedy(status: ReadModelStatus, prefersResume: boolean): Promise<unknown> | null {
    const { waitingReason, gapIfResumed, lastError, progress } = status;
    // A conflict starts only one rebuild, which may have been cancelled.
    if (this.hasCancelled && progress === null && lastError?.message.includes('duplicate key'))
      return this.runJob(0, 'rebuild');
    const { latest } = this.reader;
    const mustContinue =
      this.needs === 'history' &&
      latest?.isErased === false &&
      this.oracle.isContinuable(latest.position);
    if (!waitingReason || mustContinue) return null;
    if (prefersResume && gapIfResumed) return this.resume(0);
    return waitingReason.includes('Use activate') ? this.activate(0) : this.runJob(0, 'rebuild');
  }

  /** Skips each change that the `history` model rejects, as its operator would. */
  private async skipRejected(): Promise<void> {
    if (!this.errors.some((text) => text.includes(REJECTED))) return;
    for (const failure of await this.reader.readFailures())
      if (failure.message.includes(REJECTED))
        void this.request(0, 'skip', (one) => one.skip(failure));
  }

  private statuses() {
    const statusOf = async (_, at: number) =>
      (await this.handleOf(at)).status().catch((error) => this.checkError(error));
    return Promise.all(this.instances.map(statusOf));
  }

  private request<Result>(
    at: number,
    name: string,
    send: (handle: ReadModelInstance) => Promise<Result>,
  ): Promise<Result | undefined> {
    this.note(`${name} on ${at}`);
    const request = this.handleOf(at)
      .then(send)
      .catch((error) => this.checkError(error))
      .finally(() => this.requests.delete(request));
    this.requests.add(request);
    return request;
  }

  private checkError(error: Error): undefined {
    if (!EXPECTED_ERROR.test(String(error))) this.violation ??= `unexpected ${error.stack}`;
  }

  private async poll(): Promise<void> {
    while (!this.isClosed) {
      await this.reader.read();
      await this.skipRejected();
      await pause(pollMs);
    }
  }
}

/** Registers the hooks of a suite, and returns a function that replaces the previous world with a new one. */
export function useWorlds(): (options?: WorldOptions) => Promise<ModelWorld> {
  let database;
  let connection: Client;
  let world: ModelWorld | undefined;
  beforeAll(async () => {
    database = await openTestDatabase();
    connection = new Client(database.url);
    await connection.connect();
    await connection.query('SET synchronous_commit = off');
  });
  afterEach(() => world?.close());
  afterAll(async () => {
    await connection.end();
    await database.close();
  });
  return async (options = {}) => {
    await world?.close();
    return (world = new ModelWorld(database.url, connection, options)).open();
  };
}
