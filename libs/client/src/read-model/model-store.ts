import type { EntityManager } from 'typeorm';
import { parseJson } from '@metad/foundation';
import { PostgresTransactions } from '../typeorm/postgres-transactions.js';
import {
  createModelState,
  STATE_FORMAT,
  type ModelIdentity,
  type ModelState,
  type RowName,
} from './model-state.js';
import { describeMismatch, quoteName, type TableSet } from './tables/index.js';

/** The rows are always locked in this order, which rules out deadlock. */
const ROW_NAMES: readonly RowName[] = ['model', 'build', 'live'];

export const stateTableIn = (schema: string): string => `${quoteName(schema)}.metad_state`;

/** Keeps other instances from creating or dropping a schema until the transaction ends. */
export async function lockSchema(manager: EntityManager, schema: string): Promise<void> {
  await manager.query('SELECT pg_advisory_xact_lock(hashtext($1))', [stateTableIn(schema)]);
}

type Rows = readonly { readonly name: RowName; readonly state: string }[];

const parseRows = (rows: Rows): ModelState =>
  Object.fromEntries(
    rows.map(({ name, state }) => [name, parseJson(state)]),
  ) as unknown as ModelState;

/** Creates the schemas of one version of a read model, and reads and writes its `ModelState`. */
export class ModelStore {
  private readonly table: string;

  constructor(
    readonly live: TableSet,
    readonly build: TableSet,
    private readonly timeoutMs: number,
  ) {
    this.table = stateTableIn(live.schema);
  }

  /** Runs `work` with a manager of the data source of `tables`. */
  transaction<Result>(
    work: (manager: EntityManager) => Promise<Result>,
    tables: TableSet = this.live,
  ): Promise<Result> {
    const transactions = PostgresTransactions.of(tables.dataSource, this.timeoutMs);
    if (transactions === null) throw new Error('the data source of the read models is closed');
    // At a stricter default level, waiting for the lock of a row would end in a serialization failure.
    return transactions.run(work, 'READ COMMITTED');
  }

  /** Creates the schema unless another instance has. Throws if it belongs to another definition. */
  async open(identity: ModelIdentity): Promise<void> {
    const { schema } = this.live;
    const { model } = await this.transaction(async (manager) => {
      await lockSchema(manager, schema);
      const [found] = await manager.query<{ hasState: boolean }[]>(
        'SELECT to_regclass($2) IS NOT NULL AS "hasState" FROM pg_namespace WHERE nspname = $1',
        [schema, this.table],
      );
      if (found === undefined) await manager.query(`CREATE SCHEMA "${schema}"`);
      if (found?.hasState !== true) await this.createState(manager, createModelState(identity));
      return this.readIn(manager);
    });
    if (model.format > STATE_FORMAT) {
      throw new Error(`a newer release of @metad/client has written the schema ${schema}`);
    }
    const differences = [
      ...(['name', 'namespace', 'needs'] as const)
        .filter((field) => model[field] !== identity[field])
        .map((field) => `${field} was ${model[field]}, and is now ${identity[field]}`),
      ...describeMismatch(model.tables, identity.tables),
    ];
    if (differences.length === 0) return;
    const remedy =
      model.namespace === identity.namespace ? 'Raise the version' : 'Set schemaPrefix';
    throw new Error(
      `the schema ${schema} belongs to another definition of read model ${identity.name}: ` +
        `${differences.join('; ')}. ${remedy}`,
    );
  }

  /** Reads the three rows as of one moment, without waiting for a lock. */
  read(): Promise<ModelState> {
    return this.transaction((manager) => this.readIn(manager));
  }

  async readIn(manager: EntityManager, table = this.table): Promise<ModelState> {
    return parseRows(await manager.query<Rows>(`SELECT name, state FROM ${table}`));
  }

  /** Locks a row until the transaction ends. */
  async lock<Name extends RowName>(manager: EntityManager, name: Name): Promise<ModelState[Name]> {
    const sql = `SELECT name, state FROM ${this.table} WHERE name = $1 FOR UPDATE`;
    return parseRows(await manager.query<Rows>(sql, [name]))[name];
  }

  async write(manager: EntityManager, rows: Partial<ModelState>): Promise<void> {
    for (const [name, state] of Object.entries(rows)) {
      const sql = `UPDATE ${this.table} SET state = $2 WHERE name = $1`;
      await manager.query(sql, [name, JSON.stringify(state)]);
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
      const changed = await change(state, manager);
      await this.write(manager, changed);
      return { ...state, ...changed };
    });
  }

  /** Creates empty scratch tables. The caller holds the row `build`. */
  async createBuildSchema(manager: EntityManager): Promise<void> {
    await this.dropBuildSchema(manager);
    await manager.query(`CREATE SCHEMA "${this.build.schema}"`);
    await this.build.createMissing(manager);
  }

  async dropBuildSchema(manager: EntityManager): Promise<void> {
    await manager.query(`DROP SCHEMA IF EXISTS "${this.build.schema}" CASCADE`);
  }

  /** Returns the state of each version before `version`, or null for one that this role cannot read. */
  async readOlderVersions(
    manager: EntityManager,
    version: number,
  ): Promise<{ readonly schema: string; readonly state: ModelState | null }[]> {
    const stem = this.live.schema.slice(0, -String(version).length);
    const found = await manager.query<{ schema: string; isReadable: boolean }[]>(
      `SELECT nspname AS schema,
          has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT') AS "isReadable"
        FROM pg_namespace n JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = 'metad_state'
        WHERE nspname ~ $1`,
      [`^${stem}[0-9]+$`],
    );
    const older = [];
    for (const { schema, isReadable } of found) {
      if (Number(schema.slice(stem.length)) >= version) continue;
      const state = isReadable ? await this.readIn(manager, stateTableIn(schema)) : null;
      older.push({ schema, state });
    }
    return older;
  }

  private async createState(manager: EntityManager, state: ModelState): Promise<void> {
    if (!(await this.live.isEmpty(manager))) {
      throw new Error(
        `the schema ${this.live.schema} already has rows, which the first build of read model ` +
          `${state.model.name} would delete. Choose another name, or set schemaPrefix`,
      );
    }
    // The state is text, because `jsonb` rejects some characters that an error message can contain.
    await manager.query(`CREATE TABLE ${this.table} (name text PRIMARY KEY, state text NOT NULL)`);
    await manager.query(`INSERT INTO ${this.table} SELECT * FROM unnest($1::text[], $2::text[])`, [
      ROW_NAMES,
      ROW_NAMES.map((name) => JSON.stringify(state[name])),
    ]);
  }
}
