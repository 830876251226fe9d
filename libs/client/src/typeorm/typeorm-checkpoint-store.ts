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

/**
 * Returns a TypeORM repository that writes inside the transaction in which the event subscription
 * saves its checkpoint. An event handler's writes then take effect exactly once per event. Outside
 * that transaction, the given repository is returned unchanged.
 */
export function repositoryInCheckpointTransaction<Entity extends object>(
  repository: Repository<Entity>,
): Repository<Entity> {
  const manager = current.getStore();
  if (manager === undefined || !isOfSame(manager, repository.manager)) return repository;
  return manager.withRepository(repository);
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
    const manager = current.getStore();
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
    const rows: unknown = await (current.getStore() ?? this.dataSource.manager).query(
      `INSERT INTO ${table} AS held (name, position) VALUES ($1, $2)
        ON CONFLICT (name) DO UPDATE SET position = $2 WHERE held.position = $3 RETURNING name`,
      [name, position, before],
    );
    return (rows as readonly unknown[]).length > 0;
  }

  async transaction(work: () => Promise<void>): Promise<void> {
    await this.dataSource.transaction((manager) => current.run(manager, work));
  }
}
