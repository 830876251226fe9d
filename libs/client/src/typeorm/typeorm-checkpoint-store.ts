import { AsyncLocalStorage } from 'node:async_hooks';
import { EntitySchema, type DataSource, type EntityManager, type Repository } from 'typeorm';
import type { CheckpointStore } from '../cqrs/checkpoint-store.js';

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
const warnedEntities = new WeakSet<object>();

/** Time after which PostgreSQL ends the transaction of a frozen instance, which holds the row lock. */
const silenceMsMax = 30_000;

/** Returns the manager of the current checkpoint transaction, if it is on the same data source. */
function findTransaction(other: EntityManager): EntityManager | undefined {
  const manager = current.getStore();
  return manager !== undefined && isOfSame(manager, other) ? manager : undefined;
}

/**
 * Returns a TypeORM repository that writes inside the transaction in which the event subscription
 * saves its checkpoint. An event handler's writes then take effect exactly once per event. Outside
 * that transaction, the given repository is returned unchanged, with one warning per entity.
 */
export function repositoryInCheckpointTransaction<Entity extends object>(
  repository: Repository<Entity>,
): Repository<Entity> {
  const manager = findTransaction(repository.manager);
  if (manager !== undefined) return manager.withRepository(repository);
  // A mock repository in an application's unit test has no metadata.
  const { metadata } = repository as Partial<Repository<Entity>>;
  if (metadata !== undefined && !warnedEntities.has(metadata)) {
    warnedEntities.add(metadata);
    process.emitWarning(
      `repositoryInCheckpointTransaction was called for ${metadata.name} outside a checkpoint ` +
        'transaction, so its writes may be repeated. The handler must belong only to a ' +
        "subscription with a TypeOrmCheckpointStore on the repository's data source",
      { code: 'METAD_NO_CHECKPOINT_TRANSACTION' },
    );
  }
  return repository;
}

const isOfSame = (a: EntityManager, b: EntityManager): boolean =>
  dataSourceOf(a) === dataSourceOf(b);
/** Returns the manager's data source. Before TypeORM 1.0 the property was named `connection`. */
const dataSourceOf = (manager: EntityManager): unknown =>
  (manager as Partial<EntityManager>).dataSource ??
  (manager as unknown as { readonly connection: unknown }).connection;

/**
 * Stores event subscription checkpoints in a table of the application's database. Several instances
 * of the application may share a subscription name. Only one instance handles each event, and
 * another instance takes over if the active instance stops.
 */
export class TypeOrmCheckpointStore implements CheckpointStore {
  constructor(private readonly dataSource: DataSource) {}

  async load(name: string): Promise<string | null> {
    const manager = findTransaction(this.dataSource.manager);
    const row = await (manager ?? this.dataSource.manager).findOne(EventCheckpoint, {
      where: { name },
      // The row lock makes other instances wait until this transaction ends.
      ...(manager && { lock: { mode: 'pessimistic_write' } }),
    });
    return row?.position ?? null;
  }

  async save(name: string, position: string, before: string | null): Promise<boolean> {
    const { driver } = this.dataSource;
    const { tablePath } = this.dataSource.getMetadata(EventCheckpoint);
    const table = tablePath
      .split('.')
      .map((part) => driver.escape(part))
      .join('.');
    const { manager } = this.dataSource;
    const rows: unknown = await (findTransaction(manager) ?? manager).query(
      `INSERT INTO ${table} AS held (name, position) VALUES ($1, $2)
        ON CONFLICT (name) DO UPDATE SET position = $2 WHERE held.position = $3 RETURNING name`,
      [name, position, before],
    );
    return (rows as readonly unknown[]).length > 0;
  }

  async transaction(work: () => Promise<void>): Promise<void> {
    await this.dataSource.transaction(async (manager) => {
      if (this.dataSource.options.type !== 'postgres') return current.run(manager, work);
      await manager.query(`SET LOCAL idle_in_transaction_session_timeout = ${silenceMsMax}`);
      // The heartbeat keeps a slow handler's transaction open. If it fails, so does the checkpoint.
      let heartbeat: Promise<unknown> | null = null;
      const timer = setInterval(() => {
        heartbeat ??= manager.query('SELECT 1').then(
          () => (heartbeat = null),
          () => null,
        );
      }, silenceMsMax / 6);
      try {
        await current.run(manager, work);
      } finally {
        clearInterval(timer);
      }
    });
  }
}
