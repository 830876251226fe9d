// TypeORM installs the extensions of its own entities when it connects. It never sees those of a read model.

import type { EntityManager } from 'typeorm';
import { quoteName } from './sql.js';
import type { TableDefinition } from './table-definition.js';

const EXTENSION_OF_TYPE: Readonly<Record<string, string>> = {
  citext: 'citext',
  cube: 'cube',
  halfvec: 'vector',
  hstore: 'hstore',
  ltree: 'ltree',
  vector: 'vector',
};

export function extensionsOf(tables: readonly TableDefinition[]): string[] {
  const names = tables.flatMap(({ columns, metadata }) => [
    ...columns.flatMap(({ baseType }) => EXTENSION_OF_TYPE[baseType] ?? []),
    ...(metadata.exclusions.length > 0 ? ['btree_gist'] : []),
  ]);
  return [...new Set(names)].sort();
}

/**
 * Ignores a failure, because another instance may have been faster, and not every exclusion constraint
 * needs its extension. The statement that does need one reports the remedy.
 */
export async function installExtensions(
  manager: EntityManager,
  names: readonly string[],
): Promise<void> {
  for (const name of names) {
    await manager.query('SAVEPOINT metad_extension');
    await manager
      .query(`CREATE EXTENSION IF NOT EXISTS ${quoteName(name)}`)
      .catch(() => manager.query('ROLLBACK TO SAVEPOINT metad_extension'));
    await manager.query('RELEASE SAVEPOINT metad_extension');
  }
}
