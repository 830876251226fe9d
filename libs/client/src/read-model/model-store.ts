import { isDeepStrictEqual } from 'node:util';
import type { EntityManager } from 'typeorm';
import { parseJson, SerialQueue } from '@metad/foundation';
import { sqlStateOf } from '../typeorm/server-sessions.js';
import { KnownNamespaces, tracksNamespaces } from './known-namespaces.js';
import {
  createFeedRow,
  createModelState,
  homeOf,
  STATE_FORMAT,
  type FeedRow,
  type ModelIdentity,
  type ModelState,
  type RowName,
  type FeedName,
} from './model-state.js';
import { runUnlessLocked, type ModelTransactions } from './model-transactions.js';
import { ParkedEvents, parkedSchemaOf } from './parking/parked-events.js';
import { fromStoredRow, toStoredRow } from './parking/parked-namespaces.js';
import { describeMismatch, quoteName, type TableSet } from './tables/index.js';

/** The rows are always locked in this order, which rules out deadlock. */
const ROW_NAMES: readonly RowName[] = ['model', 'build', 'live'];

export const UNDEFINED_TABLE = '42P01';
/** A cancellation ends the transactions that are in its way after this time. An administrator waits for 5 s. */
const cancelPatienceMs = 1_000;

export const stateTableIn = (schema: string): string => `${quoteName(schema)}.metad_state`;

/** Keeps other instances from creating or dropping a schema until the transaction ends. */
export async function lockSchema(manager: EntityManager, schema: string): Promise<void> {
  await manager.query('SELECT pg_advisory_xact_lock(hashtext($1))', [stateTableIn(schema)]);
}

type Rows = readonly { readonly name: RowName; readonly state: string }[];

const parseRows = (rows: Rows): ModelState =>
  Object.fromEntries(
    rows.map(({ name, state }) => [name, fromStoredRow(parseJson(state) as Partial<FeedRow>)]),
  ) as unknown as ModelState;

/** Drops the schemas whose state is `stored` and returns null, or returns the reason why they must stay. */
type DropSchemas = (manager: EntityManager, stored: ModelState) => Promise<string | null>;

const isComplete = (state: ModelState): boolean => ROW_NAMES.every((name) => name in state);

const isNewer = ({ model }: Partial<ModelState>): boolean => (model?.format ?? 0) > STATE_FORMAT;

class MissingStateError extends Error {
  constructor(schema: string, cause?: unknown) {
    super(
      `the schema ${schema} lacks the rows of its table metad_state, which say what its other tables ` +
        'contain. Restore the schema from a backup, or empty its other tables too so that the read ' +
        'model builds them again, or raise the version',
      { cause },
    );
  }
}

/** Creates the schemas of one version of a read model, and reads and writes its `ModelState`. */
export class ModelStore {
  /** Throws if this instance must leave the schema to others. Every update calls it. */
  checkMayUpdate: (state: ModelState) => void = () => undefined;
  /** Null unless the model needs the history of all namespaces. */
  namespaces: KnownNamespaces | null = null;
  readonly parked: Readonly<Record<FeedName, ParkedEvents>>;
  private readonly table: string;
  /** What `open` has found, from which a lost state is created again. */
  private opened: { readonly identity: ModelIdentity; readonly id: string } | null = null;
  private isRecreating = false;
  private readonly cancellations = new SerialQueue();

  constructor(
    readonly live: TableSet,
    readonly build: TableSet,
    readonly transactions: ModelTransactions,
  ) {
    this.table = stateTableIn(live.schema);
    this.parked = {
      live: new ParkedEvents(parkedSchemaOf(live.schema)),
      build: new ParkedEvents(build.schema),
    };
  }

  /** Runs `work` with a manager of the data source of `tables`. */
  transaction<Result>(
    work: (manager: EntityManager) => Promise<Result>,
    tables: TableSet = this.live,
    isQuiet = false,
  ): Promise<Result> {
    return this.transactions.run(tables.dataSource, work, { isQuiet });
  }

  /**
   * Creates the schema unless another instance has. Throws if it belongs to another definition. With
   * `recreate`, an existing schema is first offered to that function, and a new one is disposable.
   * Returns the reason for which `recreate` has kept the schema, or null.
   */
  async open(identity: ModelIdentity, recreate?: DropSchemas): Promise<string | null> {
    const { schema } = this.live;
    this.isRecreating = recreate !== undefined;
    let reasonToKeep = null as string | null;
    const { model } = await this.transaction(async (manager) => {
      await lockSchema(manager, schema);
      const former = recreate && (await this.findState(manager));
      if (former) reasonToKeep = await recreate(manager, former);
      if (former && reasonToKeep === null) this.opened = { identity, id: former.model.id };
      const [found] = await manager.query<{ hasState: boolean }[]>(
        'SELECT to_regclass($2) IS NOT NULL AS "hasState" FROM pg_namespace WHERE nspname = $1',
        [schema, this.table],
      );
      if (found === undefined) await manager.query(`CREATE SCHEMA "${schema}"`);
      const hasTable = found?.hasState === true;
      const stored = hasTable ? await this.readRows(manager, this.table) : null;
      if (stored !== null && (isComplete(stored) || isNewer(stored))) return stored;
      const isDisposable = recreate !== undefined && found === undefined;
      return this.createState(manager, identity, hasTable, isDisposable);
    });
    if (isNewer({ model })) {
      throw new Error(`a newer release of @metad/client has written the schema ${schema}`);
    }
    const hasOtherHome = (model.home ?? identity.home) !== (identity.home ?? model.home);
    const differences = [
      ...(['name', 'namespace', 'needs'] as const)
        .filter((field) => model[field] !== identity[field])
        .map(
          (field) => `The value of ${field} was ${model[field]}, and is now ${identity[field]}.`,
        ),
      ...(hasOtherHome ? [`The home was ${model.home}, and is now ${identity.home}.`] : []),
      ...describeMismatch(model.tables, identity.tables),
    ];
    if (differences.length === 0) {
      if (model.home === undefined && identity.home !== undefined) await this.adopt(identity.home);
      if (tracksNamespaces(identity)) await this.openNamespaces();
      this.opened = { identity, id: model.id };
      return reasonToKeep;
    }
    const isSameService =
      homeOf(model) === homeOf(identity) ||
      (model.namespace === identity.namespace && !hasOtherHome);
    const hint =
      reasonToKeep !== null
        ? `The option recreateTables keeps this schema, because ${reasonToKeep}`
        : 'In development, also set the option recreateTables, which builds the tables anew at each start';
    const remedy = isSameService ? `Raise the version. ${hint}` : 'Set schemaPrefix';
    throw new Error(
      `the schema ${schema} belongs to another definition of read model ${identity.name}: ` +
        [...differences, remedy].join(' '),
    );
  }

  /** Reads the three rows as of one moment, without waiting for a lock. Polls use it, so it is not logged. */
  read(): Promise<ModelState> {
    return this.transaction((manager) => this.readIn(manager), this.live, true);
  }

  /** Does the same, but creates the state again if it is lost and no row would be lost with it. */
  async readOrCreate(onCreated: () => void): Promise<ModelState> {
    try {
      return await this.read();
    } catch (error) {
      if (!(error instanceof MissingStateError) || this.opened === null) throw error;
      const keep = async (): Promise<string> => 'another instance has just created it';
      await this.open(this.opened.identity, this.isRecreating ? keep : undefined);
      onCreated();
      return this.read();
    }
  }

  async readIn(manager: EntityManager): Promise<ModelState> {
    const state = await this.readRows(manager, this.table).catch((error: unknown) => {
      if (sqlStateOf(error) !== UNDEFINED_TABLE) throw error;
      throw new MissingStateError(this.live.schema, error);
    });
    if (!isComplete(state)) throw new MissingStateError(this.live.schema);
    return state;
  }

  /** Returns the state, or null if it is missing or has a newer format. */
  async findState(manager: EntityManager): Promise<ModelState | null> {
    const sql = 'SELECT 1 WHERE to_regclass($1) IS NOT NULL';
    if ((await manager.query<unknown[]>(sql, [this.table])).length === 0) return null;
    const state = await this.readRows(manager, this.table);
    return isComplete(state) && !isNewer(state) ? state : null;
  }

  /** Returns the state of another version, or null if it has lost rows. */
  async readOther(manager: EntityManager, schema: string): Promise<ModelState | null> {
    const state = await this.readRows(manager, stateTableIn(schema));
    return isComplete(state) ? state : null;
  }

  /** Locks a row until the transaction ends. */
  async lock<Name extends RowName>(manager: EntityManager, name: Name): Promise<ModelState[Name]> {
    const sql = `SELECT name, state FROM ${this.table} WHERE name = $1 FOR UPDATE`;
    const rows = await manager.query<Rows>(sql, [name]);
    if (rows.length === 0) throw new MissingStateError(this.live.schema);
    return parseRows(rows)[name];
  }

  async write(manager: EntityManager, rows: Partial<ModelState>): Promise<void> {
    for (const [name, state] of Object.entries(rows)) {
      const sql = `UPDATE ${this.table} SET state = $2 WHERE name = $1`;
      await manager.query(sql, [name, JSON.stringify(toStoredRow(state as Partial<FeedRow>))]);
    }
  }

  /**
   * Locks the rows `names`, and writes those that `change` returns. A feed holds its row while a handler
   * runs, so lock only the rows that may change.
   */
  update<Name extends RowName>(
    names: readonly Name[],
    change: (
      state: ModelState,
      manager: EntityManager,
    ) => Partial<Pick<ModelState, Name>> | Promise<Partial<Pick<ModelState, Name>>>,
  ): Promise<ModelState> {
    return this.transaction(async (manager) => {
      for (const name of ROW_NAMES)
        if (names.includes(name as Name)) await this.lock(manager, name);
      const state = await this.readIn(manager);
      this.checkMayUpdate(state);
      const changed = await change(state, manager);
      await this.write(manager, changed);
      return { ...state, ...changed };
    });
  }

  /**
   * Like `update` of all rows, for a change that ends the job and must not wait for a handler. It ends the
   * transactions that are in its way, if the job is running and, with `jobId`, is that one. `change` may be
   * called twice. The calls of one instance take turns, so that they need only one connection.
   */
  updateWithoutWaiting(
    jobId: string | undefined,
    change: (state: ModelState, manager: EntityManager) => Promise<ModelState>,
  ): Promise<void> {
    const work = async (manager: EntityManager): Promise<void> => {
      const seen = await this.readIn(manager);
      this.checkMayUpdate(seen);
      const { job } = seen.model;
      // A cancellation refuses in this case, which needs no lock.
      if (job === null || job.id !== (jobId ?? job.id)) await change(seen, manager);
      await this.lock(manager, 'model');
      await this.lock(manager, 'build');
      const state = await this.readIn(manager);
      const { live, ...others } = await change(state, manager);
      if (isDeepStrictEqual(live, state.live)) return this.write(manager, others);
      await this.lock(manager, 'live');
      await this.write(manager, await change(await this.readIn(manager), manager));
    };
    return this.cancellations.run(() =>
      this.transactions.run(this.live.dataSource, work, { endsPeersAfterMs: cancelPatienceMs }),
    );
  }

  /**
   * Creates the scratch tables. Those that another session keeps from being dropped are used again, because
   * a job's feed begins by emptying them. The caller holds the row `build`.
   */
  async createBuildSchema(manager: EntityManager): Promise<void> {
    if (await this.dropBuildSchema(manager))
      await manager.query(`CREATE SCHEMA "${this.build.schema}"`);
    await this.build.createMissing(manager);
  }

  /** `pg_dump` holds a lock that delays TRUNCATE, but not DELETE. */
  async emptyBuildTables(manager: EntityManager): Promise<void> {
    await this.namespaces?.clear(manager, 'build');
    await this.parked.build.clear(manager);
    if (await runUnlessLocked(manager, () => this.build.truncate(manager))) return;
    for (const { path } of this.build.definitions) await manager.query(`DELETE FROM ${path}`);
  }

  /**
   * Returns false if a session such as `pg_dump` is reading the scratch tables. The caller may hold the row
   * `live`, so it must not wait for that session. `dropUnusedBuildSchema` drops the tables later.
   */
  dropBuildSchema(manager: EntityManager): Promise<boolean> {
    return runUnlessLocked(manager, () => manager.query(this.dropBuildSql));
  }

  /** Returns true if no scratch tables remain. */
  dropUnusedBuildSchema(): Promise<boolean> {
    return this.transaction(async (manager) => {
      const sql = 'SELECT 1 FROM pg_namespace WHERE nspname = $1';
      if ((await manager.query<unknown[]>(sql, [this.build.schema])).length === 0) return true;
      return (await this.lock(manager, 'model')).job === null && this.dropBuildSchema(manager);
    });
  }

  /** Returns the state of each version before `version`, or null for one that this role cannot read. */
  async readOlderVersions(
    manager: EntityManager,
    version: number,
  ): Promise<{ readonly schema: string; readonly state: ModelState | null }[]> {
    const older = [];
    for (const { schema, isReadable } of await this.findOlderSchemas(manager, version))
      older.push({ schema, state: isReadable ? await this.readOther(manager, schema) : null });
    return older;
  }

  async findOlderSchemas(
    manager: EntityManager,
    version: number,
  ): Promise<{ readonly schema: string; readonly isReadable: boolean }[]> {
    const stem = this.live.schema.slice(0, -String(version).length);
    const found = await manager.query<{ schema: string; isReadable: boolean }[]>(
      `SELECT nspname AS schema,
          has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT') AS "isReadable"
        FROM pg_namespace n JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = 'metad_state'
        WHERE nspname ~ $1`,
      [`^${stem}[0-9]+$`],
    );
    return found.filter(({ schema }) => Number(schema.slice(stem.length)) < version);
  }

  /**
   * Lets a model with `over` continue the tables that it filled with a client of `_all`. A running job
   * begins again, because it has omitted the events of erased namespaces.
   */
  private async adopt(home: string): Promise<void> {
    await this.update(['model', 'build'], ({ model }) =>
      model.home === undefined
        ? { model: { ...model, home }, ...(model.job !== null && { build: createFeedRow() }) }
        : {},
    );
  }

  private async openNamespaces(): Promise<void> {
    const namespaces = new KnownNamespaces(this.live);
    await this.transaction(async (manager) => {
      await lockSchema(manager, this.live.schema);
      await namespaces.create(manager);
    });
    this.namespaces = namespaces;
  }

  private get dropBuildSql(): string {
    return `DROP SCHEMA IF EXISTS "${this.build.schema}" CASCADE`;
  }

  private async readRows(manager: EntityManager, table: string): Promise<ModelState> {
    return parseRows(await manager.query<Rows>(`SELECT name, state FROM ${table}`));
  }

  private async createState(
    manager: EntityManager,
    identity: ModelIdentity,
    hasTable: boolean,
    isDisposable: boolean,
  ): Promise<ModelState> {
    const created = createModelState(identity);
    // The cluster knows a running version by its id.
    const state = {
      ...created,
      model: {
        ...created.model,
        id: this.opened?.id ?? created.model.id,
        ...(isDisposable && { isDisposable }),
      },
    };
    if (!(await this.live.isEmpty(manager))) {
      if (hasTable || this.opened !== null) throw new MissingStateError(this.live.schema);
      throw new Error(
        `the schema ${this.live.schema} already has rows, which the first build of read model ` +
          `${state.model.name} would delete. Choose another name, or set schemaPrefix`,
      );
    }
    // Scratch tables that have outlasted their state may belong to another definition.
    await manager.query(this.dropBuildSql);
    await this.parked.live.clear(manager);
    // The state is text, because `jsonb` rejects some characters that an error message can contain.
    const create = `CREATE TABLE ${this.table} (name text PRIMARY KEY, state text NOT NULL)`;
    await manager.query(hasTable ? `DELETE FROM ${this.table}` : create);
    await manager.query(`INSERT INTO ${this.table} SELECT * FROM unnest($1::text[], $2::text[])`, [
      ROW_NAMES,
      ROW_NAMES.map((name) => JSON.stringify(state[name])),
    ]);
    return state;
  }
}
