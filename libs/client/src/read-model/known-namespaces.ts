/**
 * Keeps the names of the namespaces that the tables of a `history` model with `over` have received.
 *
 * A partition remembers an erasure only by a hash. To learn which namespaces were erased within a gap,
 * `resume` must therefore ask about each name. The names have a table of their own, because every batch
 * writes its feed's row and every poll reads it. The holder of a feed's row may change that feed's names.
 */
import type { EntityManager } from 'typeorm';
import type { BatchMessage } from '../cqrs/batch-handler.js';
import type { FeedName } from './feed-checkpoints.js';
import { namespaceOf } from './model-caller.js';
import type { ModelIdentity } from './model-state.js';
import { quoteName, type TableSet } from './tables/index.js';

const TABLE = 'metad_namespaces';

export const tracksNamespaces = ({ home, needs }: ModelIdentity): boolean =>
  home !== undefined && needs === 'history';

export class KnownNamespaces {
  private readonly table: string;

  constructor({ schema, definitions }: TableSet) {
    if (definitions.some(({ name }) => name === TABLE))
      throw new Error(
        `a read model with over needs the table ${TABLE} itself, so rename that entity`,
      );
    this.table = `${quoteName(schema)}.${TABLE}`;
  }

  /** The caller holds the lock of the schema. */
  async create(manager: EntityManager): Promise<void> {
    await manager.query(
      `CREATE TABLE IF NOT EXISTS ${this.table} (feed text, namespace text, PRIMARY KEY (feed, namespace))`,
    );
  }

  async readLive(manager: EntityManager): Promise<string[]> {
    const sql = `SELECT namespace FROM ${this.table} WHERE feed = 'live' ORDER BY namespace`;
    return (await manager.query<{ namespace: string }[]>(sql)).map(({ namespace }) => namespace);
  }

  /** Adds the namespaces of a batch, and removes those that it leaves erased. */
  async record(
    manager: EntityManager,
    feed: FeedName,
    messages: readonly BatchMessage[],
  ): Promise<void> {
    const isPresent = new Map<string, boolean>();
    for (const message of messages) {
      if (message.event === 'change' || message.event === 'snapshot')
        isPresent.set(namespaceOf(message), true);
      else if (message.event === 'erasure' && message.kind === null)
        isPresent.set(message.namespace, false);
    }
    if (isPresent.size === 0) return;
    const names = [...isPresent.keys()];
    await manager.query(
      `WITH erased AS (DELETE FROM ${this.table} WHERE feed = $1 AND namespace = ANY ($3))
        INSERT INTO ${this.table} SELECT $1, unnest($2::text[]) ON CONFLICT DO NOTHING`,
      [
        feed,
        names.filter((name) => isPresent.get(name)),
        names.filter((name) => !isPresent.get(name)),
      ],
    );
  }

  async clear(manager: EntityManager, feed: FeedName): Promise<void> {
    await manager.query(`DELETE FROM ${this.table} WHERE feed = $1`, [feed]);
  }

  /** Gives the live tables the names of the scratch tables. */
  async applyBuild(manager: EntityManager): Promise<void> {
    await this.clear(manager, 'live');
    await manager.query(`UPDATE ${this.table} SET feed = 'live'`);
  }
}
