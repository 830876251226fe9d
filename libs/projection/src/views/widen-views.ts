import type { ProjectionDefinition } from '../handler/projection-handler.js';
import {
  isLockTimeout,
  sqlStateOf,
  type SqlDatabase,
  type SqlSession,
} from '../postgres/sql-database.js';
import type { ProjectionVersion } from '../processor/projection-version.js';
import type { ProjectionTableDefinition } from '../table/table-shape.js';
import { createOrReplaceView } from './table-view.js';
import { hasWideViews, viewNamesOf, withWideViews } from './wide-views.js';
import { liveProjectionVersions, SCHEMA_LOCK_TIMEOUT } from '../rebuild/version-catalog.js';

/** Keeps a rebuild from redirecting the views meanwhile. It blocks neither readers nor writers of rows. */
export const LOCK_VERSION_CATALOG = 'LOCK TABLE projection_version IN SHARE ROW EXCLUSIVE MODE';

const INSUFFICIENT_PRIVILEGE = '42501';

/** Returns the tables whose wide views the database lacks. */
async function listNarrowTables(
  session: SqlSession,
  { tables }: ProjectionDefinition,
): Promise<readonly ProjectionTableDefinition[]> {
  const narrow: ProjectionTableDefinition[] = [];
  for (const table of tables)
    if (table.wideViews && !(await hasWideViews(session, table))) narrow.push(table);
  return narrow;
}

const describeNeed = (tables: readonly ProjectionTableDefinition[]): string =>
  `the views ${tables.flatMap(viewNamesOf).join(' and ')} must gain columns`;

const describeMissingPrivilege = (tables: readonly ProjectionTableDefinition[]): string =>
  `${describeNeed(tables)}, but the node's role may not replace them; ${tables[0]?.wideViews?.privilegeHint}`;

/**
 * Replaces the narrow views of a live version by the wide ones, in place, so that users' views and
 * privileges stay. Does nothing if the version is no longer live. A long reader of a view makes the
 * call reject with a lock timeout, and the caller retries.
 */
export async function widenViews(database: SqlDatabase, version: ProjectionVersion): Promise<void> {
  const narrow = await listNarrowTables(database, version.definition);
  const replace = async (session: SqlSession): Promise<boolean> => {
    await session.run({ text: SCHEMA_LOCK_TIMEOUT });
    await session.run({ text: LOCK_VERSION_CATALOG });
    if ((await liveProjectionVersions(session)).get(version.name) !== version.version) return false;
    for (const table of await listNarrowTables(session, version.definition))
      await createOrReplaceView(session, withWideViews(table), version.version);
    return true;
  };
  try {
    version.hasWideViews =
      narrow.length === 0 || (await database.transaction(replace, { durable: true }));
    version.wideningFailure = null;
  } catch (error) {
    if (sqlStateOf(error) === null) throw error;
    const cause = isLockTimeout(error)
      ? 'an open transaction has read them'
      : `PostgreSQL rejects that: ${(error as Error).message}`;
    version.wideningFailure =
      sqlStateOf(error) === INSUFFICIENT_PRIVILEGE
        ? describeMissingPrivilege(narrow)
        : `${describeNeed(narrow)}, but ${cause}`;
    throw Object.assign(error as Error, { message: version.wideningFailure });
  }
}
