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
import { findViewReaders, type ViewReader } from './view-users.js';
import { hasWideViews, viewNamesOf, withWideViews } from './wide-views.js';
import { liveProjectionVersions, SCHEMA_LOCK_TIMEOUT } from '../rebuild/version-catalog.js';

/** Keeps a rebuild from redirecting the views meanwhile. It blocks neither readers nor writers of rows. */
export const LOCK_VERSION_CATALOG = 'LOCK TABLE projection_version IN SHARE ROW EXCLUSIVE MODE';

const INSUFFICIENT_PRIVILEGE = '42501';

/** Time for which an attempt waits for short queries. New queries on the views wait meanwhile. */
export const WIDENING_LOCK_TIMEOUT_MS = 8_000;

/** The transactions that were using a version's views when an attempt to widen them timed out. */
const blockers = new WeakMap<ProjectionVersion, readonly ViewReader[]>();

const findReaders = (
  session: SqlSession,
  tables: readonly ProjectionTableDefinition[],
): Promise<readonly ViewReader[]> =>
  findViewReaders(
    session,
    tables.flatMap((table) => [table, ...(table.furtherViews ?? [])]).map(({ name }) => name),
  );

/** Returns true if the last attempt timed out because of transactions that have all ended since. */
async function wereBlockersShort(
  session: SqlSession,
  version: ProjectionVersion,
  tables: readonly ProjectionTableDefinition[],
): Promise<boolean> {
  const earlier = blockers.get(version)?.map(({ transaction }) => transaction);
  if (earlier === undefined) return false;
  const readers = await findReaders(session, tables);
  return !readers.some(({ transaction }) => earlier.includes(transaction));
}

function describeBlockers(readers: readonly ViewReader[]): string {
  const sessions = readers.map(({ session }) => ` in ${session}`).join(' and');
  return `an open transaction has read them${sessions}`;
}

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
 * privileges stay. Does nothing if the version is no longer live. A reader of a view can make the
 * call reject with a lock timeout, and the caller retries.
 *
 * An attempt normally waits briefly, because it delays all new readers. Short queries that overlap would
 * defeat every such attempt. With `mayWait`, the attempt therefore waits longer if no long transaction
 * is in its way.
 */
export async function widenViews(
  database: SqlDatabase,
  version: ProjectionVersion,
  { mayWait }: { readonly mayWait: boolean },
): Promise<void> {
  const narrow = await listNarrowTables(database, version.definition);
  const waits = mayWait && (await wereBlockersShort(database, version, narrow));
  const replace = async (session: SqlSession): Promise<boolean> => {
    await session.run({ text: SCHEMA_LOCK_TIMEOUT });
    await session.run({ text: LOCK_VERSION_CATALOG });
    if ((await liveProjectionVersions(session)).get(version.name) !== version.version) return false;
    if (waits) await session.run({ text: `SET LOCAL lock_timeout = ${WIDENING_LOCK_TIMEOUT_MS}` });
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
    const readers = isLockTimeout(error) ? await findReaders(database, narrow) : null;
    if (readers !== null) blockers.set(version, readers);
    const cause = readers
      ? describeBlockers(readers)
      : `PostgreSQL rejects that: ${(error as Error).message}`;
    version.wideningFailure =
      sqlStateOf(error) === INSUFFICIENT_PRIVILEGE
        ? describeMissingPrivilege(narrow)
        : `${describeNeed(narrow)}, but ${cause}`;
    throw Object.assign(error as Error, { message: version.wideningFailure });
  }
}
