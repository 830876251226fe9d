/**
 * Keeps the names of the namespaces that the tables of a `history` model with `over` have received.
 *
 * A partition remembers an erasure only by a hash. To learn which namespaces were erased within a gap,
 * `resume` must therefore ask about each name. The names have a table of their own, because every batch
 * writes its feed's row and every poll reads it. The holder of a feed's row may change that feed's names.
 *
 * The table also has a receipt for each erasure of a namespace that the tables have received. After an
 * abandoned incarnation, only that receipt keeps `resume` from erasing a later owner of the same name.
 */
import { createHash } from 'node:crypto';
import type { EntityManager } from 'typeorm';
import type { ErasedNamespace } from '@metad/contract';
import type { BatchMessage } from '../cqrs/batch-handler.js';
import { namespaceOf } from './model-caller.js';
import type { ModelIdentity, FeedName } from './model-state.js';
import { indexOf, partitionOf } from './positions.js';
import { quoteName, type TableSet } from './tables/index.js';

const TABLE = 'metad_namespaces';

export const tracksNamespaces = ({ home, needs }: ModelIdentity): boolean =>
  home !== undefined && needs === 'history';

/** A receipt is stored among the namespaces, and has the form of a name. */
const receiptOf = (namespace: string, partition: string, index: number): string =>
  `erased-${createHash('sha256').update(`${namespace} ${partition} ${index}`).digest('hex').slice(0, 32)}`;

/** Removes the erasures for which `rows`, the result of `readLive`, has a receipt. */
export function withoutReceived(
  erased: readonly ErasedNamespace[],
  rows: readonly string[],
): ErasedNamespace[] {
  const known = new Set(rows);
  return erased.map((one) => {
    const missed = Object.entries(one.indexes).filter(
      ([partition, index]) => !known.has(receiptOf(one.namespace, partition, index)),
    );
    return { ...one, indexes: Object.fromEntries(missed) };
  });
}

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
      else if (message.event === 'erasure' && message.kind === null) {
        const { namespace, position } = message;
        isPresent.set(namespace, false);
        isPresent.set(receiptOf(namespace, partitionOf(position), indexOf(position)), true);
      }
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
