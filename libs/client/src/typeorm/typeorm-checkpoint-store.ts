import { AsyncLocalStorage } from 'node:async_hooks';
import { EntitySchema, type DataSource, type EntityManager, type Repository } from 'typeorm';
import { checkArgument, integer } from '../coordination/check-options.js';
import { timerMsMax } from '../coordination/lease.js';
import { STORE_LOCATION, type CheckpointStore } from '../cqrs/checkpoint-store.js';
import { makeOpaque } from '../opaque.js';
import { optionNames, rejectUnknownOptions } from '../unknown-options.js';
import { PostgresTransactions, timeoutMsDefault, timeoutMsMin } from './postgres-transactions.js';
import { describeBlockers, type Blocker } from './server-sessions.js';

interface CheckpointRow {
  readonly name: string;
  readonly position: string;
}

/**
 * The TypeORM entity of the checkpoint table. The application's own migrations create the table.
 */
export const EventCheckpoint = new EntitySchema<CheckpointRow>({
  name: 'metad_checkpoint',
  columns: { name: { type: 'text', primary: true }, position: { type: 'text' } },
});

const current = new AsyncLocalStorage<EntityManager>();

export interface TypeOrmCheckpointStoreOptions {
  /**
   * Time after which the store gives up a connection that does not answer, and PostgreSQL ends the
   * transaction of a frozen instance. The store first opens a further connection to check whether the
   * statement is still running, so the option does not limit handlers or statements. Default 30,000.
   */
  readonly timeoutMs?: number | undefined;
}

/** Returns the manager of the current checkpoint transaction, if it is on the same data source. */
function findTransaction(other: EntityManager): EntityManager | undefined {
  const manager = current.getStore();
  return manager !== undefined && isOfSame(manager, other) ? manager : undefined;
}

/**
 * Returns a TypeORM repository that writes inside the transaction in which the event subscription saves
 * its checkpoint. An event handler's writes then take effect exactly once per event. Throws outside that
 * transaction, where a write could be repeated. Returns a mock of a repository unchanged, so that a
 * handler can be tested alone.
 */
export function repositoryInCheckpointTransaction<Entity extends object>(
  repository: Repository<Entity>,
): Repository<Entity> {
  const manager = findTransaction(repository.manager);
  if (manager !== undefined) return manager.withRepository(repository);
  // A mock repository in an application's unit test has no metadata.
  const { metadata } = repository as Partial<Repository<Entity>>;
  if (metadata === undefined) return repository;
  throw new Error(
    `repositoryInCheckpointTransaction was called for ${metadata.name} outside a checkpoint ` +
      'transaction, where its writes could be repeated. The handler must belong only to a ' +
      "subscription with a TypeOrmCheckpointStore on the repository's data source",
  );
}

const isOfSame = (a: EntityManager, b: EntityManager): boolean =>
  dataSourceOf(a) === dataSourceOf(b);
/** Returns the manager's data source. Before TypeORM 1.0 the property was named `connection`. */
const dataSourceOf = (manager: EntityManager): unknown =>
  (manager as Partial<EntityManager>).dataSource ??
  (manager as unknown as { readonly connection: unknown }).connection;

/**
 * Stores event subscription checkpoints in a table of the application's database. Several instances of the
 * application may share a subscription name. Only one instance handles each event, and another instance
 * takes over if the active instance stops.
 *
 * If an instance falls silent in the middle of a statement, another one ends its session. For that, both
 * need the same login role, which must be allowed to take advisory locks. Otherwise the takeover waits
 * until the silent connection has ended.
 *
 * The store changes neither `statement_timeout` nor `lock_timeout`. When it waits for a lock that another
 * program holds, it emits the process warning `METAD_LOCK_WAIT`.
 */
export class TypeOrmCheckpointStore implements CheckpointStore {
  private readonly timeoutMs: number;

  constructor(
    private readonly dataSource: DataSource,
    options: TypeOrmCheckpointStoreOptions = {},
  ) {
    const known = optionNames<TypeOrmCheckpointStoreOptions>({ timeoutMs: true });
    rejectUnknownOptions('TypeOrmCheckpointStore', options, known);
    const { timeoutMs = timeoutMsDefault } = options;
    checkArgument(
      'TypeOrmCheckpointStore',
      'timeoutMs',
      timeoutMs,
      integer(timeoutMsMin, timerMsMax),
    );
    this.timeoutMs = timeoutMs;
  }

  get [STORE_LOCATION](): object {
    return this.dataSource;
  }

  async load(name: string): Promise<string | null> {
    const isInTransaction = findTransaction(this.dataSource.manager) !== undefined;
    const row = await this.withManager((manager) =>
      manager.findOne(EventCheckpoint, {
        where: { name },
        // The row lock makes other instances wait until this transaction ends.
        ...(isInTransaction && { lock: { mode: 'pessimistic_write' } }),
      }),
    );
    return row?.position ?? null;
  }

  async save(name: string, position: string, before: string | null): Promise<boolean> {
    const { driver } = this.dataSource;
    const { tablePath } = this.dataSource.getMetadata(EventCheckpoint);
    const table = tablePath
      .split('.')
      .map((part) => driver.escape(part))
      .join('.');
    // A row that has disappeared must not be inserted again: the handlers' writes may be lost too.
    const write =
      before === null
        ? `INSERT INTO ${table} (name, position) VALUES ($1, $2) ON CONFLICT (name) DO NOTHING`
        : `UPDATE ${table} SET position = $2 WHERE name = $1 AND position = $3`;
    const rows = await this.withManager((manager) =>
      manager.query<unknown[]>(
        `WITH saved AS (${write} RETURNING name) SELECT name FROM saved`,
        before === null ? [name, position] : [name, position, before],
      ),
    );
    return rows.length > 0;
  }

  async transaction(work: () => Promise<void>): Promise<void> {
    const run = (manager: EntityManager): Promise<void> => current.run(manager, work);
    await (this.runInPostgres(run) ?? this.dataSource.transaction(run));
  }

  /** Returns undefined for another database. The handlers' statements keep the application's settings. */
  private runInPostgres<Result>(
    run: (manager: EntityManager) => Promise<Result>,
    isolation?: 'READ COMMITTED',
  ): Promise<Result> | undefined {
    let hasWarned = false;
    const onBlocked = (blockers: readonly Blocker[]): void => {
      if (hasWarned || blockers.every(({ isPeer }) => isPeer)) return;
      hasWarned = true;
      process.emitWarning(
        `a checkpoint transaction is waiting for a lock that ${describeBlockers(blockers)} holds`,
        { code: 'METAD_LOCK_WAIT' },
      );
    };
    const transactions = PostgresTransactions.of(this.dataSource, this.timeoutMs);
    return transactions?.run(run, isolation, { onBlocked });
  }

  /** Runs a statement in the current checkpoint transaction, or else in one of its own. */
  private withManager<Result>(run: (manager: EntityManager) => Promise<Result>): Promise<Result> {
    const { manager } = this.dataSource;
    const transaction = findTransaction(manager);
    if (transaction !== undefined) return run(transaction);
    // At a stricter default level, a lost compare-and-set would be a serialization failure.
    return this.runInPostgres(run, 'READ COMMITTED') ?? run(manager);
  }
}

makeOpaque(TypeOrmCheckpointStore);
