// A cluster, the instances of one read model, and a reader that checks the invariants throughout.
import { afterAll, afterEach, beforeAll } from '@jest/globals';
import { Client } from 'pg';
import type { ReadModelReport, ReadModelStatus } from '@metad/client/read-model';
import { MemoryMetad } from '@metad/client/testing';
import { defineModel } from '../../../../../libs/client/src/read-model/model-definition.js';
import { ReadModelInstance } from '../../../../../libs/client/src/read-model/read-model-instance.js';
import { patienceMs, pause } from '../../../../fixtures/eventually.js';
import { openTestDatabase } from '../../../../fixtures/test-database.js';
import { CheckingReader } from './checking-reader.js';
import { CommandOracle } from './command-oracle.js';
import { DROP_SCHEMAS } from './database-moments.js';
import {
  diskKind,
  firstPrice,
  MODELS,
  NO_PRICE,
  noteKind,
  REJECTED,
  type Disk,
  type Needs,
} from './disk-models.js';
import { disksAfter, type Effect } from './expected-rows.js';
import { FaultyPool, INJECTED, type Fault } from './faulty-pool.js';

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
    ...[
      'continues with its live tables',
      'cannot resume',
      'since its state was read',
      'does not fail at',
    ],
  ].join('|'),
);

export class ModelWorld {
  readonly needs: Needs;
  readonly memory: MemoryMetad;
  readonly oracle: CommandOracle;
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
  /** The arguments of `diskKind`. */
  private kind: { readonly revision: number; readonly price?: number } = { revision: 0 };
  private hasNote = false;
  /** True until the model has settled after the kind may have gained the field `price`. */
  private isPriceNew = false;
  private hasCancelled = false;
  private failovers = 0;
  private failingOver: Promise<unknown> = Promise.resolve();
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
    this.oracle = new CommandOracle(this.memory);
    this.reader = new CheckingReader(connection, this.needs, this.oracle, (violation) => {
      this.violation ??= violation;
    });
  }

  async open(): Promise<this> {
    await this.connection.query(`${DROP_SCHEMAS}; DROP SCHEMA IF EXISTS moments CASCADE`);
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

  /** Writes disks in one entry, and returns its position. The ids must share a partition. */
  put(...ids: string[]): Promise<string> {
    return this.write(
      ids.length === 1 ? 'command' : 'batch',
      ids.map((name) => this.newDisk(name)),
    );
  }

  /** Writes disks of any partitions in a transaction. The `history` model rejects the one named `broken`. */
  transact(ids: string[], broken?: string): Promise<string> {
    const disks = ids.map((name) => this.newDisk(name, name === broken ? { broken: true } : {}));
    return this.write('transaction', disks);
  }

  /** Gives two disks new slots, so that no skip or gap can leave a duplicate, and then swaps them. */
  async swap(one: string, other: string, between: (position: string) => unknown): Promise<string> {
    const [first, second] = [this.newDisk(one), this.newDisk(other)];
    await between(await this.write('transaction', [first, second]));
    const swapped = [
      this.newDisk(one, { slot: second.slot }),
      this.newDisk(other, { slot: first.slot }),
    ];
    return this.write('transaction', swapped);
  }

  async putNote(): Promise<string> {
    this.hasNote = true;
    return (await this.client.command('PutNote', { name: 'note', gb: (this.size += 1) })).position;
  }

  async delete(name: string): Promise<void> {
    const disk = this.disks.get(name);
    if (disk === undefined) return;
    const send = () => this.client.command('DeleteDisk', { name });
    const { position } = await this.oracle.record<any>([{ type: 'delete', id: name, disk }], send);
    this.note(`delete ${name} at ${position}`);
  }

  async erase(id: string): Promise<void> {
    await this.delete(id);
    this.note(`erase ${id}`);
    this.reader.erasedUpTo.set(id, this.size);
    await this.oracle.record([{ type: 'erase', id }], () =>
      this.memory.erase({ namespace: 'prod', kind: 'disk', id }),
    );
  }

  async eraseNamespace(): Promise<void> {
    for (const id of this.disks.keys()) await this.delete(id);
    if (this.hasNote) await this.client.command('DeleteNote', { name: 'note' });
    this.hasNote = false;
    this.note('erase the namespace');
    this.reader.allowDiscarding();
    this.oracle.markBeginning();
    await this.memory.erase({ namespace: 'prod' });
  }

  trim(): Promise<void> {
    this.note('trim');
    return this.oracle.trim();
  }

  changeKind(): Promise<void> {
    const revision = this.kind.revision + 1;
    const rewritten = revision % 2 === 1 ? [...this.disks] : [];
    const effects = rewritten.map(([id, disk]): Effect => ({
      type: 'rewrite',
      id,
      disk,
      revision,
    }));
    return this.applyKind({ ...this.kind, revision }, effects);
  }

  /** Adds the field `price`, or raises its default. Neither changes what any disk costs. */
  changeDefault(): Promise<void> {
    const { price = firstPrice - 1 } = this.kind;
    this.isPriceNew ||= price < firstPrice;
    return this.applyKind({ ...this.kind, price: price + 1 }, []);
  }

  /** Returns a function that restores the cluster to the present. */
  backup(): () => Promise<void> {
    const [restore, { kind, hasNote }] = [this.oracle.backup(), this];
    const name = `backup ${this.trace.length}`;
    this.note(name);
    return () => {
      this.note(`restore ${name}`);
      Object.assign(this, { kind, hasNote });
      return restore();
    };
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
      await handle.resume();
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

  note(text: string): void {
    if (text !== this.trace.at(-1)) this.trace.push(text);
  }

  private get mayDiffer(): boolean {
    return this.needs === 'history' ? this.reader.mayDiscard : this.isPriceNew;
  }

  private get disks(): Map<string, Disk> {
    return disksAfter(this.oracle.present.parts);
  }

  private get lacksPrice(): boolean {
    const rows = Object.values(this.reader.latest?.rows ?? {});
    return this.kind.price !== undefined && rows.some((steps) => steps.endsWith(NO_PRICE));
  }

  private newDisk(name: string, fields: Partial<Disk> = {}) {
    this.size += 1;
    return { name, gb: this.size, slot: this.size, ...fields };
  }

  private async write(
    method: 'command' | 'batch' | 'transaction',
    disks: ReturnType<ModelWorld['newDisk']>[],
  ): Promise<string> {
    const { price = firstPrice } = this.kind;
    // A command has one event for each record, with its last write.
    const last = [...new Map(disks.map((one) => [one.name, one])).values()];
    const effects = last.map((one): Effect => ({
      type: 'put',
      id: one.name,
      disk: { ...one, price },
    }));
    const { position } = await this.oracle.record<any>(effects, () =>
      method === 'command'
        ? this.client.command('PutDisk', disks[0])
        : this.client[method](disks.map((data) => ({ command: 'PutDisk', data }))),
    );
    this.note(`${method} ${JSON.stringify(disks)} at ${position}`);
    return position;
  }

  private applyKind(kind: ModelWorld['kind'], effects: Effect[]): Promise<void> {
    this.note(`change the kind to ${JSON.stringify((this.kind = kind))}`);
    return this.oracle.record(effects, () =>
      this.memory.applyKind(diskKind(kind.revision, kind.price)),
    );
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
