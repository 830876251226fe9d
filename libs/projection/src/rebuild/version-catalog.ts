import type { FindOptionsWhere } from 'typeorm';
import { parseJson } from '@metad/foundation';
import { In, LessThan, Not } from '../typeorm/index.js';
import { blockLiveTableWriters } from '../checkpoint/checkpoint-store.js';
import { copyWholeMarks } from '../cut/whole-marks.js';
import type { ProjectionDefinition } from '../handler/projection-handler.js';
import { currentDatabaseTimeSql } from '../postgres/columns.js';
import { typeOrmRepositoryForSession } from '../postgres/repository.js';
import { isLockTimeout, runTogether, sqlStateOf } from '../postgres/sql-database.js';
import type { SqlDatabase, SqlSession } from '../postgres/sql-database.js';
import { ProjectionVersion, type ProjectionStopReason } from '../processor/projection-version.js';
import { quoteIdentifier } from '../table/statements.js';
import { createTableStatements } from '../table/table-definition.js';
import { statisticsTargetStatements } from '../table/table-statistics.js';
import { readViewColumns, viewHasAllColumns } from '../views/view-columns.js';
import { dropViewFeedSql, hasViewFeed, startViewFeed } from '../views/view-feed.js';
import {
  createOrReplaceView,
  extendView,
  replaceFunctions,
  replacePointInTimeFunction,
  viewSubstituteSql,
  withSavepoint,
} from '../views/table-view.js';
import { tableName, type Column, type ProjectionTableDefinition } from '../table/table-shape.js';
import { listTablesAsShown } from '../views/wide-views.js';
import { ProjectionJobEntity } from './projection-job.entity.js';
import {
  ProjectionVersionEntity,
  type ProjectionVersionState,
} from './projection-version.entity.js';

const NOT_LIVE = Not<ProjectionVersionState>('live');

export const DECLARATION_CHANGED_REASON =
  "the projection's table declaration changed before this job finished";

type CataloguedVersion = Pick<
  ProjectionVersionEntity,
  'projection' | 'version' | 'state' | 'source'
>;

/**
 * Returns the table versions of all projections, ordered by projection name and then by version
 * number.
 */
export async function listProjectionVersions(
  session: SqlSession,
): Promise<readonly CataloguedVersion[]> {
  const catalog = await typeOrmRepositoryForSession(session, ProjectionVersionEntity);
  return catalog.find({
    select: { projection: true, version: true, state: true, source: true },
    order: { projection: 'ASC', version: 'ASC' },
  });
}

/** Returns true if a version's tables exist, and were created from another declaration. */
export async function hasOtherDeclaration(
  session: SqlSession,
  definition: ProjectionDefinition,
  version: number,
): Promise<boolean> {
  const catalog = await typeOrmRepositoryForSession(session, ProjectionVersionEntity);
  const stored = await catalog.findOneBy({ projection: definition.name, version });
  if (!stored) return false;
  const isRecreated = stored.since !== (definition.applied?.since ?? null);
  return isRecreated || stored.shape !== serializeTableDefinitions(definition);
}

/** Returns the number of each projection's live version, by projection name. */
export async function liveProjectionVersions(
  session: SqlSession,
): Promise<ReadonlyMap<string, number>> {
  const live = (await listProjectionVersions(session)).filter(({ state }) => state === 'live');
  return new Map(live.map(({ projection, version }) => [projection, version]));
}

/** The properties of tables and columns that can change without a rebuild. */
const UNSERIALIZED = new Set([
  'about',
  'missing',
  'functions',
  'furtherViews',
  'wideViews',
  'isPending',
  'keepsRemovedColumns',
]);

/**
 * Serializes a projection's table declarations, so that a change which requires a rebuild can be
 * detected. Descriptions of tables and columns are left out, because they do not affect the rows.
 */
export const serializeTableDefinitions = ({
  tables,
}: Pick<ProjectionDefinition, 'tables'>): string =>
  JSON.stringify(tables, (name, value: unknown) => {
    if (UNSERIALIZED.has(name)) return undefined;
    if (name === 'further')
      return (value as NonNullable<ProjectionTableDefinition['further']>)('', '');
    return name === 'view'
      ? (value as NonNullable<ProjectionTableDefinition['view']>).select('')
      : value;
  });

/**
 * Limits how long a schema change waits for the lock on a view or table, because new statements on
 * it are blocked during that wait. After a timeout the caller retries.
 */
export const SCHEMA_LOCK_TIMEOUT = `SET LOCAL lock_timeout = '250ms'`;
/**
 * Limits how long the switch to rebuilt tables waits for running write transactions, which hold
 * locks on the checkpoint rows.
 */
const writersLockMs = 2_000;

/**
 * Returns the live tables of every projection. If a projection has no tables yet, empty ones are
 * created, to be filled from the log.
 *
 * Projections that the application declares are an exception, because a rebuild must fill their
 * tables before queries use them. Such a projection is left out of the result if it has no tables,
 * unless `createAll` is true. The same holds for a late addition (`isLateAddition`) to an existing
 * schema.
 *
 * If a projection's declaration has changed, its old tables are returned marked as outdated. They
 * stay live until new tables are built.
 */
export function openLiveProjectionVersions(
  database: SqlDatabase,
  definitions: readonly ProjectionDefinition[],
  createAll = false,
): Promise<readonly ProjectionVersion[]> {
  const work = async (session: SqlSession): Promise<readonly ProjectionVersion[]> => {
    await session.run({ text: 'LOCK TABLE projection_version IN EXCLUSIVE MODE' });
    await session.run({ text: SCHEMA_LOCK_TIMEOUT });
    const versions: ProjectionVersion[] = [];
    const isNewSchema = (await listProjectionVersions(session)).length === 0;
    for (const definition of definitions) {
      const needsRebuild = definition.isLateAddition === true ? !isNewSchema : !!definition.applied;
      const version = await openVersion(session, definition, createAll || !needsRebuild);
      if (version) versions.push(version);
    }
    return versions;
  };
  return database.transaction(work, { durable: true });
}

async function openVersion(
  session: SqlSession,
  definition: ProjectionDefinition,
  mayCreate: boolean,
): Promise<ProjectionVersion | null> {
  const { name, applied } = definition;
  const catalog = await typeOrmRepositoryForSession(session, ProjectionVersionEntity);
  const rows = await catalog.findBy({ projection: name });
  const live = rows.find(({ state }) => state === 'live');
  const generation = applied?.generation ?? 0;
  if (live && (live.generation ?? 0) > generation) return faulty(definition, live.version, AHEAD);
  const isRecreated = rows.some(({ since }) => since !== (applied?.since ?? null));
  if (isRecreated) await forgetProjection(session, name);
  if (live && !isRecreated) return openLive(session, definition, live);
  if (!mayCreate) return null;
  const version = await createProjectionVersion(session, definition, 'log');
  await markLive(session, definition, version);
  for (const table of await listTablesAsShown(session, definition, definition.needsWideViews?.()))
    await createOrReplaceView(session, table, version);
  return new ProjectionVersion(definition, version);
}

async function openLive(
  session: SqlSession,
  definition: ProjectionDefinition,
  { version, shape }: ProjectionVersionEntity,
): Promise<ProjectionVersion> {
  const isSame = shape === serializeTableDefinitions(definition);
  if (!isSame) await outdate(session, definition, { state: NOT_LIVE });
  else if (definition.applied) {
    // A cancelled change restores the live table's declaration, and may leave a half-built table.
    const generation = LessThan(definition.applied.generation);
    await outdate(session, definition, { state: 'building', generation });
  }
  // A custom projection's new declaration may have nothing in common with its old tables, so leave
  // its views unchanged until the tables are rebuilt.
  const isCustom = definition.applied?.since === null;
  // The view of an applied kind may lack columns that were pending when its table was built.
  const mayLackColumns = !isCustom && (!isSame || definition.applied !== undefined);
  for (const table of mayLackColumns ? definition.tables : []) {
    if (table.view) continue;
    const isFed = await hasViewFeed(session, table);
    if (!isFed && (await viewHasAllColumns(session, table))) continue;
    const replace = (): Promise<void> =>
      isFed && isSame
        ? createOrReplaceView(session, table, version)
        : extendView(session, table, version, heldColumns(shape, table));
    await withSavepoint(session, replace, 'opened').catch((error: unknown) => {
      // The caller finds out with `isViewBehind`, and tries again when the readers have finished.
      if (!isLockTimeout(error) || !hasOneView(definition)) ignoreAccessRuleViolation(error);
    });
  }
  for (const table of isSame ? definition.tables : []) {
    // A missing view is reported by the next query, which also starts its repair.
    await replaceFunctions(session, table).catch(ignoreAccessRuleViolation);
    if (definition.hasCompleteFieldHistory !== true) continue;
    const replace = (): Promise<void> => replacePointInTimeFunction(session, table);
    await withSavepoint(session, replace).catch(ignoreAccessRuleViolation);
  }
  return isSame ? new ProjectionVersion(definition, version) : faulty(definition, version, CHANGED);
}

/** Creates a projection's views over its live tables, which may have an older declaration. */
export async function createLiveViews(
  session: SqlSession,
  definition: ProjectionDefinition,
): Promise<void> {
  const catalog = await typeOrmRepositoryForSession(session, ProjectionVersionEntity);
  const live = await catalog.findOneByOrFail({ projection: definition.name, state: 'live' });
  for (const table of await listTablesAsShown(session, definition))
    await extendView(session, table, live.version, heldColumns(live.shape, table));
}

/** Returns the columns that a table has according to `shape`, a version's stored declaration. */
const heldColumns = (shape: string, table: ProjectionTableDefinition): readonly Column[] =>
  (
    (parseJson(shape) as ProjectionTableDefinition[]).find(({ name }) => name === table.name) ??
    table
  ).columns;

/** Returns true for the projection of a kind, whose only view shows the columns of its only table. */
const hasOneView = ({ name, tables, applied }: ProjectionDefinition): boolean =>
  applied?.since !== null && tables.every((table) => table.name === name && !table.view);

/** Returns true if a kind's view lacks a declared column, or does not show the live table yet. */
export async function isViewBehind(
  session: SqlSession,
  definition: ProjectionDefinition,
): Promise<boolean> {
  const [table] = definition.tables;
  if (!table || !hasOneView(definition)) return false;
  // A missing view is reported by the next query, which also starts its repair.
  if ((await readViewColumns(session, table)).length === 0) return false;
  return (await hasViewFeed(session, table)) || !(await viewHasAllColumns(session, table));
}

/**
 * Returns a `WITH` clause with which a statement reads a kind's live table in place of its view.
 * Returns null for other projections, and if no version is live.
 */
export async function findViewSubstitute(
  session: SqlSession,
  definition: ProjectionDefinition,
): Promise<string | null> {
  const [table] = definition.tables;
  if (!table || !hasOneView(definition)) return null;
  const { rows } = await session.run<Pick<ProjectionVersionEntity, 'version' | 'shape'>>({
    text: `SELECT version, shape FROM projection_version WHERE projection = $1 AND state = 'live'`,
    values: [definition.name],
  });
  if (!rows[0]) return null;
  const { version, shape } = rows[0];
  return viewSubstituteSql(table, version, heldColumns(shape, table));
}

/**
 * Ignores the errors of SQLSTATE class 42, such as a missing object or privilege. A view that is
 * owned by another role, for example, then stays unchanged until the next rebuild.
 */
export function ignoreAccessRuleViolation(error: unknown): void {
  if (sqlStateOf(error)?.startsWith('42') !== true) throw error;
}

function faulty(definition: ProjectionDefinition, version: number, fault: ProjectionStopReason) {
  return Object.assign(new ProjectionVersion(definition, version), { fault });
}

const CHANGED: ProjectionStopReason = {
  kind: 'outdated',
  reason: 'the table declaration has changed; the tables need a rebuild',
};
const AHEAD: ProjectionStopReason = {
  kind: 'ahead',
  reason:
    'the tables were built for a newer declaration of the record kind, which this node has not applied yet',
};

/**
 * Marks the matching versions of a projection as outdated if they were built from another
 * declaration. Unfinished jobs on those versions are marked as failed.
 */
async function outdate(
  session: SqlSession,
  definition: ProjectionDefinition,
  matching: FindOptionsWhere<ProjectionVersionEntity>,
): Promise<void> {
  const { name: projection } = definition;
  const catalog = await typeOrmRepositoryForSession(session, ProjectionVersionEntity);
  const jobs = await typeOrmRepositoryForSession(session, ProjectionJobEntity);
  const where = { projection, shape: Not(serializeTableDefinitions(definition)), ...matching };
  // The caller has locked `projection_version`, so the SELECT and the UPDATE match the same rows.
  const versions = (await catalog.findBy(where)).map(({ version }) => version);
  if (versions.length === 0) return;
  await catalog.update(where, { state: 'outdated' });
  await jobs.update(
    { projection, version: In(versions), state: In(['running', 'paused', 'ready']) },
    {
      state: 'failed',
      reason: DECLARATION_CHANGED_REASON,
      finishedAt: currentDatabaseTimeSql,
    },
  );
}

/**
 * Retires the table versions that another incarnation of the cluster has built, for example before
 * a restore. Call it before any table is opened.
 *
 * Their revision of the kind declarations is reset, because it was counted in another log. A higher
 * number would make them look newer than this node's kinds, so they would be neither rebuilt nor
 * dropped. Those that are not live become outdated and their jobs fail, so that no job can resume,
 * activate or roll back to them.
 */
export async function retireForeignVersions(
  database: SqlDatabase,
  incarnation: string,
): Promise<void> {
  const text = `WITH retired AS (
      UPDATE projection_version v
      SET generation = 0, state = CASE state WHEN 'live' THEN state ELSE 'outdated' END
      WHERE (generation IS DISTINCT FROM 0 OR state IN ('building', 'previous'))
        AND coalesce(
          (SELECT bool_or(c.incarnation <> $1) FROM projection_checkpoint c
            WHERE c.projection = v.projection AND c.version = v.version),
          state = 'building' AND created_at < (SELECT since FROM schema_owner))
      RETURNING projection, version, state)
    UPDATE projection_job j SET state = 'failed', reason = $2, finished_at = clock_timestamp()
    FROM retired r WHERE j.projection = r.projection AND j.version = r.version
      AND r.state = 'outdated' AND j.state IN ('running', 'paused', 'ready')`;
  const values = [incarnation, "the job's tables were built from a different Raft log"];
  await database.transaction((session) => session.run({ text, values }), { durable: true });
}

/**
 * Drops the tables of projections that are not listed in `known`, because their record kind was
 * removed or the application no longer declares them. `generation` is the revision of the kind
 * declarations that this node has applied. Tables from a later revision are kept, because this node
 * may not know their kind yet.
 */
export async function dropUnknownProjections(
  database: SqlDatabase,
  known: readonly string[],
  generation: number,
): Promise<void> {
  const catalog = await typeOrmRepositoryForSession(database, ProjectionVersionEntity);
  const rows = await catalog
    .createQueryBuilder()
    .select('projection')
    .where({ projection: Not(In(known)) })
    .groupBy('projection')
    .having('max(generation) <= :generation', { generation })
    .getRawMany<Pick<ProjectionVersionEntity, 'projection'>>();
  for (const { projection } of rows) {
    await database.transaction((session) => forgetProjection(session, projection), {
      durable: true,
    });
  }
}

/** The bookkeeping tables that record how up to date each version of a projection's tables is. */
const PROGRESS_TABLES = ['projection_checkpoint', 'projection_freshness'] as const;

/** Drops all versions of a projection, including any objects that depend on its views. */
async function forgetProjection(session: SqlSession, projection: string): Promise<void> {
  await session.run({ text: SCHEMA_LOCK_TIMEOUT });
  for (const { version, shape } of await deleteVersions(session, { projection })) {
    await dropTables(session, version, shape, 'CASCADE');
  }
  await session.run({ text: dropViewFeedSql({ name: projection }) });
  for (const table of PROGRESS_TABLES) {
    await session.run({ text: `DELETE FROM ${table} WHERE projection = $1`, values: [projection] });
  }
  await (await typeOrmRepositoryForSession(session, ProjectionJobEntity)).delete({ projection });
}

/** Deletes the matching rows from `projection_version` and returns them. */
async function deleteVersions(
  session: SqlSession,
  where: FindOptionsWhere<ProjectionVersionEntity>,
): Promise<readonly Pick<ProjectionVersionEntity, 'version' | 'shape'>[]> {
  const catalog = await typeOrmRepositoryForSession(session, ProjectionVersionEntity);
  const query = catalog.createQueryBuilder().delete().where(where).returning(['version', 'shape']);
  return (await query.execute()).raw as ProjectionVersionEntity[];
}

async function dropTables(
  session: SqlSession,
  version: number,
  shape: string,
  rule: 'CASCADE' | 'RESTRICT',
): Promise<void> {
  for (const table of parseJson(shape) as ProjectionTableDefinition[]) {
    const name = quoteIdentifier(tableName(table, version));
    await session.run({ text: `DROP TABLE IF EXISTS ${name} ${rule}` });
  }
}

/**
 * Returns false if any of the projection's tables is locked, or if the current database role may
 * not write to it.
 */
export async function areProjectionTablesWritable(
  database: SqlDatabase,
  { tables }: ProjectionVersion,
): Promise<boolean> {
  const names = tables.map(({ name }) => quoteIdentifier(name)).join(', ');
  const text = `LOCK TABLE ${names} IN ROW EXCLUSIVE MODE NOWAIT`;
  try {
    await database.transaction((session) => session.run({ text }));
    return true;
  } catch (error) {
    // A table that does not exist counts as writable here. The next write or query reports that the
    // table is missing.
    return sqlStateOf(error) === '42P01';
  }
}

/**
 * Creates a new version of a projection's tables, initially empty, and returns its version number.
 * With `defersIndexes`, the indexes that only queries need are left to `DeferredIndexes`.
 */
export async function createProjectionVersion(
  session: SqlSession,
  definition: ProjectionDefinition,
  source: string,
  { defersIndexes = false } = {},
): Promise<number> {
  const { name: projection, applied } = definition;
  const catalog = await typeOrmRepositoryForSession(session, ProjectionVersionEntity);
  const latest = await catalog.findOne({ where: { projection }, order: { version: 'DESC' } });
  let version = (latest?.version ?? 0) + 1;
  while (await isTableNameTaken(session, definition, version)) version += 1;
  await catalog.insert({
    projection,
    version,
    state: 'building',
    source,
    shape: serializeTableDefinitions(definition),
    since: applied?.since ?? null,
    generation: applied?.generation ?? null,
  });
  for (const shape of definition.tables) {
    const { table, deferredIndexes } = await createTableStatements(shape, version);
    const indexes = defersIndexes ? [] : deferredIndexes.values();
    await runTogether(session, [
      ...table,
      ...indexes,
      ...statisticsTargetStatements(shape, version),
    ]);
  }
  return version;
}

/** Returns true if an object, such as a user's copy of a table, has a name that a version needs. */
async function isTableNameTaken(
  session: SqlSession,
  { tables }: ProjectionDefinition,
  version: number,
): Promise<boolean> {
  const { rows } = await session.run({
    text: 'SELECT FROM unnest($1::text[]) name WHERE to_regclass(name) IS NOT NULL',
    values: [tables.map((table) => quoteIdentifier(tableName(table, version)))],
  });
  return rows.length > 0;
}

/**
 * Drops one version of a projection's tables, unless it is the live version. Also deletes its
 * checkpoints, because a later rebuild may reuse the version number.
 */
export async function dropProjectionVersion(
  session: SqlSession,
  projection: string,
  version: number,
): Promise<void> {
  const [deleted] = await deleteVersions(session, { projection, version, state: NOT_LIVE });
  if (!deleted) return;
  // A view may still show this table. A DROP that waits for its lock would block the view's readers
  // and its feed.
  if (await hasViewFeed(session, { name: projection }))
    await session.run({ text: SCHEMA_LOCK_TIMEOUT });
  for (const table of PROGRESS_TABLES) {
    const text = `DELETE FROM ${table} WHERE projection = $1 AND version = $2`;
    await session.run({ text, values: [projection, version] });
  }
  await dropTables(session, version, deleted.shape, 'RESTRICT');
}

/**
 * Switches queries to the tables of `version`. The switch is one transaction, so queries see either
 * the old tables or the new ones. It first blocks the writers of the old tables, and then calls
 * `catchUp` to bring the new tables to the same log position. Finally it locks the views briefly to
 * redirect them. If a long query holds a lock on a view, the switch fails with SQLSTATE 55P03
 * instead of making new queries wait, and the caller retries. An applied kind's table with a new
 * shape becomes live nevertheless, because lists need it; see `startViewFeed`.
 *
 * Every statement costs the writers a round trip, and the views come last because they block queries.
 */
export async function activateProjectionVersion(
  database: SqlDatabase,
  version: ProjectionVersion,
  catchUp: (session: SqlSession, liveVersion: number | null) => Promise<void>,
): Promise<void> {
  const { definition } = version;
  const work = async (session: SqlSession): Promise<void> => {
    await catchUp(session, await blockLiveTableWriters(session, version.name));
    await session.run({ text: SCHEMA_LOCK_TIMEOUT });
    const redirect = (await mayFeedView(session, definition))
      ? redirectOrFeed
      : createOrReplaceView;
    // The catalog comes first, because its lock keeps other nodes from extending the views meanwhile.
    await markLive(session, definition, version.version);
    await copyWholeMarks(session);
    for (const table of await listTablesAsShown(session, definition, version.needsWideViews))
      await redirect(session, table, version.version);
  };
  await database.transaction(work, { durable: true, lockMs: writersLockMs });
}

async function markLive(
  session: SqlSession,
  { name: projection }: ProjectionDefinition,
  version: number,
): Promise<void> {
  const catalog = await typeOrmRepositoryForSession(session, ProjectionVersionEntity);
  await catalog.update({ projection, state: 'live' }, { state: 'previous' });
  await catalog.update(
    { projection, version },
    { state: 'live', activatedAt: currentDatabaseTimeSql },
  );
}

/**
 * Returns true if the live table is that of an applied kind and has another shape than `definition`.
 * Only the table of an applied kind accepts rows that lack some of its columns.
 */
async function mayFeedView(
  session: SqlSession,
  definition: ProjectionDefinition,
): Promise<boolean> {
  if (definition.applied === undefined || !hasOneView(definition)) return false;
  const catalog = await typeOrmRepositoryForSession(session, ProjectionVersionEntity);
  const live = await catalog.findOneBy({ projection: definition.name, state: 'live' });
  return live !== null && live.shape !== serializeTableDefinitions(definition);
}

/** Redirects a kind's view, or starts its feed if the view is locked. */
async function redirectOrFeed(
  session: SqlSession,
  table: ProjectionTableDefinition,
  version: number,
): Promise<void> {
  const redirect = (): Promise<void> => createOrReplaceView(session, table, version);
  await withSavepoint(session, redirect, 'switched').catch(async (error: unknown) => {
    const fed = isLockTimeout(error) ? await startViewFeed(session, table, version) : null;
    if (fed === null) throw error;
    // The rows of that table no longer match its own checkpoints, so no rollback may use it.
    const catalog = await typeOrmRepositoryForSession(session, ProjectionVersionEntity);
    await catalog.update({ projection: table.name, version: fed }, { state: 'outdated' });
  });
}
