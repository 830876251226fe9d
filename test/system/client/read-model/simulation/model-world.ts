// A cluster, the instances of one read model, and a reader that checks the invariants throughout.
import { afterAll, afterEach, beforeAll } from '@jest/globals';
import { Client } from 'pg';
import type { ReadModelReport } from '@metad/client/read-model';
import { MemoryMetad } from '@metad/client/testing';
import { defineModel } from '../../../../../libs/client/src/read-model/model-definition.js';
import { ReadModelInstance } from '../../../../../libs/client/src/read-model/read-model-instance.js';
import { patienceMs, pause } from '../../../../fixtures/eventually.js';
import { openTestDatabase } from '../../../../fixtures/test-database.js';
import { CheckingReader } from './checking-reader.js';
import { diskKind, MODELS, noteKind, type Needs } from './disk-models.js';
import { FaultyPool, INJECTED, type Fault } from './faulty-pool.js';
import { HistoryOracle } from './history-oracle.js';

export interface WorldOptions {
  readonly needs?: Needs;
  readonly layout?: 'gathered' | 'spread';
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
  ].join('|'),
);

export class ModelWorld {
  readonly needs: Needs;
  readonly memory: MemoryMetad;
  readonly oracle: HistoryOracle;
  readonly reader: CheckingReader;
  /** A killed instance is replaced in its place. */
  readonly instances: Instance[] = [];
  readonly warnings: string[] = [];
  readonly errors: string[] = [];
  faultOf: (statement: string, earlier: readonly string[], instance: Instance) => Fault | null =
    () => null;
  afterEvent: (event: any) => unknown = () => undefined;
  /** The size of the latest write. */
  private size = 0;
  private revision = 0;
  private client: any;
  private violation: string | null = null;
  private readonly trace: string[] = [];
  private readonly requests = new Set<Promise<unknown>>();
  private readonly stops: Promise<unknown>[] = [];
  private isClosed = false;
  private polling: Promise<void>;

  constructor(
    private readonly url: string,
    private readonly connection: Client,
    private readonly options: WorldOptions,
  ) {
    this.needs = options.needs ?? 'history';
    const gathered = options.layout === 'spread' ? 'none' : 'prod';
    this.memory = new MemoryMetad({ kinds: [diskKind(), noteKind], partitions: 3, gathered });
    this.oracle = new HistoryOracle(this.memory);
    this.reader = new CheckingReader(connection, this.needs, this.oracle, (violation) => {
      this.violation ??= violation;
    });
  }

  async open(): Promise<this> {
    await this.connection.query('DROP SCHEMA IF EXISTS disks_v1, disks_v1_build CASCADE');
    this.client = await this.memory.client({ namespace: 'prod', onWarning() {} });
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
      logger: { warn: (text) => this.warnings.push(text), error: (text) => this.errors.push(text) },
      schemaPrefix: '',
      backoff: { baseMs: 2, capMs: this.options.capMs ?? 200 },
      timeoutMs: patienceMs,
      bufferBytesMax: undefined,
    }));
    const starting = (async () => {
      client = await connecting;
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

  /** Writes disks in one entry, and returns its position. The ids must share a partition. */
  async put(...ids: string[]): Promise<string> {
    const data = ids.map((name) => ({ name, gb: (this.size += 1) }));
    const { position } = await (ids.length === 1
      ? this.client.command('PutDisk', data[0])
      : this.client.batch(data.map((one) => ({ command: 'PutDisk', data: one }))));
    this.note(`put ${JSON.stringify(data)} at ${position}`);
    return position;
  }

  async putNote(): Promise<string> {
    return (await this.client.command('PutNote', { name: 'note', gb: (this.size += 1) })).position;
  }

  async delete(name: string): Promise<void> {
    if (!this.oracle.idsOf('disk').includes(name)) return;
    this.note(`delete ${name} at ${(await this.client.command('DeleteDisk', { name })).position}`);
  }

  async erase(id: string): Promise<void> {
    await this.delete(id);
    this.note(`erase ${id}`);
    this.reader.erasedUpTo.set(id, this.size);
    await this.memory.erase({ namespace: 'prod', kind: 'disk', id });
  }

  async eraseNamespace(): Promise<void> {
    for (const id of this.oracle.idsOf('disk')) await this.delete(id);
    for (const name of this.oracle.idsOf('note')) await this.client.command('DeleteNote', { name });
    this.note('erase the namespace');
    this.reader.mayDiscard = true;
    await this.memory.erase({ namespace: 'prod' });
    this.oracle.markBeginning();
  }

  async trim(): Promise<void> {
    this.note('trim');
    await this.memory.trim();
    this.oracle.markBeginning();
  }

  async changeKind(): Promise<void> {
    this.note('change the kind');
    await this.memory.applyKind(diskKind((this.revision += 1)));
  }

  /** Returns a function that restores the cluster to the present. */
  backup(): () => Promise<void> {
    const [restore, { revision }] = [this.oracle.backup(), this];
    const name = `backup ${this.trace.length}`;
    this.note(name);
    return () => {
      this.note(`restore ${name}`);
      this.revision = revision;
      return restore();
    };
  }

  /** Resolves when `waitFor` has returned, or has rejected a position from before a restore. */
  waitFor(at: number, position: string): Promise<unknown> {
    return this.request(at, `waitFor ${position}`, async (handle) => {
      const before = this.reader.latest;
      try {
        await handle.waitFor(position, { timeoutMs: patienceMs });
      } catch (error) {
        if (error.code === 'INCARNATION_CHANGED' && this.oracle.isRestoredSince(position)) return;
        throw error;
      }
      await this.reader.checkContains(position, before);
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
      if (type === 'rebuild' && this.needs === 'records') this.reader.mayDiscard = true;
      const report = await handle[type]();
      if (report.notCompared === null && report.differingRows !== 0 && !this.mayDiffer)
        this.violation ??= `comparison: ${type} of correct tables found ${JSON.stringify(report)}`;
      return report;
    });
  }

  activate(at: number): Promise<unknown> {
    return this.request(at, 'activate', (handle) => {
      this.reader.mayDiscard = true;
      return handle.activate();
    });
  }

  cancel(at: number): Promise<unknown> {
    return this.request(at, 'cancel', (handle) => handle.cancel());
  }

  /**
   * Waits until every instance follows the log, and the tables contain all of it. A model that waits
   * receives the operator's remedy. Rejects with the first violation since the world was opened.
   */
  async settle(): Promise<void> {
    this.note('settle');
    const last = await this.putNote();
    let remedy: Promise<unknown> | null = null;
    await this.until('the model follows the log', async () => {
      const isIdle = this.requests.size === 0;
      const statuses = await this.statuses();
      const reason = statuses[0]?.waitingReason;
      if (reason && remedy === null) {
        await this.reader.read();
        remedy = reason.includes('Use activate') ? this.activate(0) : this.runJob(0, 'rebuild');
        void remedy.then(() => (remedy = null));
      }
      const isDone = (status): boolean => status?.state === 'following' && status.lag === 0;
      return (isIdle && statuses.every(isDone)) || statuses;
    });
    await this.waitFor(0, last);
    this.check();
    this.reader.mayDiscard = false;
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

  note(text: string): void {
    this.trace.push(text);
  }

  private get mayDiffer(): boolean {
    return this.needs === 'history' && this.reader.mayDiscard;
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
