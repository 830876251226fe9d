import { holdTables } from '../checkpoint/checkpoint-store.js';
import type { ProjectionDefinition } from '../handler/projection-handler.js';
import { sqlStateOf } from '../postgres/sql-database.js';
import type { SqlDatabase, SqlSession } from '../postgres/sql-database.js';
import { ProjectionVersion, type Fault } from '../processor/projection-version.js';
import { quoted } from '../table/statements.js';
import { createTableStatements } from '../table/table-definition.js';
import { sampleStatements } from '../table/table-statistics.js';
import { isShown, showTable } from '../table/table-view.js';
import { tableName, type TableShape } from '../table/table-shape.js';

/** `outdated`: of a declaration that has changed since. */
export type VersionState = 'building' | 'live' | 'previous' | 'outdated';

/** A version of a projection as the schema knows it. */
export interface CataloguedVersion {
  readonly projection: string;
  readonly version: number;
  readonly state: VersionState;
  readonly source: string;
}

/** All versions, newest last. */
export async function cataloguedVersions(
  session: SqlSession,
): Promise<readonly CataloguedVersion[]> {
  const { rows } = await session.run<CataloguedVersion>({
    text: `SELECT projection, version, state, source FROM projection_version
      ORDER BY projection, version`,
  });
  return rows;
}

/** What rows depend on: a table of another shape cannot take them. Comments may change. */
export const shapeOf = ({ tables }: Pick<ProjectionDefinition, 'tables'>): string =>
  JSON.stringify(tables, (name, value: unknown) => {
    if (name === 'about' || name === 'missing') return undefined;
    if (name === 'further') return (value as NonNullable<TableShape['further']>)('', '');
    return name === 'view' ? (value as NonNullable<TableShape['view']>).select('') : value;
  });

/** Nobody waits longer behind a query that holds a view: this gives up, and is tried again. */
const LOCK_TIMEOUT = `SET LOCAL lock_timeout = '250ms'`;
/** Writers hold their checkpoints for the time of a batch. */
const WRITERS_TIMEOUT = `SET LOCAL lock_timeout = '2s'`;

interface KnownVersion {
  readonly version: number;
  readonly state: VersionState;
  readonly shape: string;
  readonly since: number | null;
  readonly generation: number | null;
}

/**
 * The version in use of every projection. One that has none gets empty tables, which are filled
 * from the log; only what an application declares is first filled, and then put in use, unless
 * `makesAll`. Where the declaration has changed, the tables stay in use, with a fault, until others
 * were built.
 */
export function openVersions(
  database: SqlDatabase,
  definitions: readonly ProjectionDefinition[],
  makesAll = false,
): Promise<readonly ProjectionVersion[]> {
  const work = async (session: SqlSession): Promise<readonly ProjectionVersion[]> => {
    await session.run({ text: 'LOCK TABLE projection_version IN EXCLUSIVE MODE' });
    await session.run({ text: LOCK_TIMEOUT });
    const versions: ProjectionVersion[] = [];
    for (const definition of definitions) {
      const version = await openVersion(session, definition, makesAll);
      if (version) versions.push(version);
    }
    return versions;
  };
  return database.transaction(work, { durable: true });
}

async function openVersion(
  session: SqlSession,
  definition: ProjectionDefinition,
  makesAll: boolean,
): Promise<ProjectionVersion | null> {
  const { name, applied } = definition;
  const { rows } = await session.run<KnownVersion>({
    text: `SELECT version, state, shape, since::float8, generation::float8
      FROM projection_version WHERE projection = $1`,
    values: [name],
  });
  const live = rows.find(({ state }) => state === 'live');
  const generation = applied?.generation ?? 0;
  if (live && (live.generation ?? 0) > generation) return faulty(definition, live.version, AHEAD);
  const isAnother = rows.some(({ since }) => since !== (applied?.since ?? null));
  if (isAnother) await forgetProjection(session, name);
  if (live && !isAnother) return openLive(session, definition, live);
  if (applied && !makesAll) return null;
  const version = await createVersion(session, definition, 'log');
  await putInUse(session, definition, version);
  return new ProjectionVersion(definition, version);
}

async function openLive(
  session: SqlSession,
  definition: ProjectionDefinition,
  { version, shape }: KnownVersion,
): Promise<ProjectionVersion> {
  const isSame = shape === shapeOf(definition);
  if (!isSame) await outdate(session, definition);
  // What a program adds may have become another thing: the view shows what it did until then.
  const isOwn = definition.applied?.since === null;
  for (const table of isSame || isOwn ? [] : definition.tables) {
    if (table.view || (await isShown(session, table))) continue;
    const held = (JSON.parse(shape) as TableShape[]).find(({ name }) => name === table.name);
    await showTable(session, table, version, held?.columns).catch(unlessNotAllowed);
  }
  return isSame ? new ProjectionVersion(definition, version) : faulty(definition, version, CHANGED);
}

/** A view of another owner stays as it is, and its projection waits for other tables. */
function unlessNotAllowed(error: unknown): void {
  if (sqlStateOf(error) !== '42501') throw error;
}

function faulty(definition: ProjectionDefinition, version: number, fault: Fault) {
  return Object.assign(new ProjectionVersion(definition, version), { fault });
}

const CHANGED: Fault = {
  kind: 'outdated',
  reason: 'the declaration of its tables has changed: they are to be built anew',
};
const AHEAD: Fault = {
  kind: 'ahead',
  reason: 'its tables are of a later declaration than this node knows yet',
};

/** Nothing goes back to tables of an earlier declaration, nor goes on with building them. */
async function outdate(session: SqlSession, definition: ProjectionDefinition): Promise<void> {
  const values = [definition.name, shapeOf(definition)];
  const { rows } = await session.run<{ readonly version: number }>({
    text: `UPDATE projection_version SET state = 'outdated'
      WHERE projection = $1 AND shape <> $2 AND state <> 'live' RETURNING version`,
    values,
  });
  await session.run({
    text: `UPDATE projection_job SET state = 'failed', finished_at = clock_timestamp(),
        reason = 'the declaration of its tables has changed'
      WHERE projection = $1 AND version = ANY($2::integer[])
        AND state IN ('running', 'paused', 'ready')`,
    values: [definition.name, rows.map(({ version }) => version)],
  });
}

/**
 * Removes what is left of the kinds that are gone by `generation` of all kinds, and of projections
 * of its own that the program no longer has. `known`: the projections that there are.
 */
export async function forgetKinds(
  database: SqlDatabase,
  known: readonly string[],
  generation: number,
): Promise<void> {
  const { rows } = await database.run<{ readonly projection: string }>({
    text: `SELECT projection FROM projection_version WHERE projection <> ALL($1::text[])
      GROUP BY projection HAVING max(generation) <= $2`,
    values: [known, generation],
  });
  for (const { projection } of rows) {
    await database.transaction((session) => forgetProjection(session, projection), {
      durable: true,
    });
  }
}

/** Tables that tell of each version. */
const KEPT = ['projection_checkpoint', 'projection_freshness', 'projection_dead_letter'] as const;

/** With everything that was built upon its views. */
async function forgetProjection(session: SqlSession, projection: string): Promise<void> {
  await session.run({ text: LOCK_TIMEOUT });
  const { rows } = await session.run<Pick<KnownVersion, 'version' | 'shape'>>({
    text: 'DELETE FROM projection_version WHERE projection = $1 RETURNING version, shape',
    values: [projection],
  });
  for (const { version, shape } of rows) await dropTables(session, version, shape, 'CASCADE');
  for (const kept of [...KEPT, 'projection_job']) {
    await session.run({ text: `DELETE FROM ${kept} WHERE projection = $1`, values: [projection] });
  }
}

async function dropTables(
  session: SqlSession,
  version: number,
  shape: string,
  rule: 'CASCADE' | 'RESTRICT',
): Promise<void> {
  for (const table of JSON.parse(shape) as TableShape[]) {
    const name = quoted(tableName(table, version));
    await session.run({ text: `DROP TABLE IF EXISTS ${name} ${rule}` });
  }
}

/** False while somebody holds a lock on one of its tables, or has taken the right to write it. */
export async function isWritable(
  database: SqlDatabase,
  { tables }: ProjectionVersion,
): Promise<boolean> {
  const names = tables.map(({ name }) => quoted(name)).join(', ');
  const text = `LOCK TABLE ${names} IN ROW EXCLUSIVE MODE NOWAIT`;
  try {
    await database.transaction((session) => session.run({ text }));
    return true;
  } catch (error) {
    // A table that is gone is no longer locked: the next batch or list finds out.
    return sqlStateOf(error) === '42P01';
  }
}

/** Adds a version with empty tables, as the projection declares them. */
export async function createVersion(
  session: SqlSession,
  definition: ProjectionDefinition,
  source: string,
): Promise<number> {
  const { rows } = await session.run<{ readonly next: number }>({
    text: `INSERT INTO projection_version
        (projection, version, state, source, shape, since, generation)
      SELECT $1, coalesce(max(version), 0) + 1, 'building', $2, $3, $4, $5
        FROM projection_version WHERE projection = $1
      RETURNING version AS next`,
    values: [
      definition.name,
      source,
      shapeOf(definition),
      definition.applied?.since ?? null,
      definition.applied?.generation ?? null,
    ],
  });
  const version = rows[0]?.next;
  if (version === undefined) throw new Error(`projection ${definition.name} got no version`);
  for (const shape of definition.tables) {
    for (const text of await createTableStatements(shape, version)) await session.run({ text });
    for (const text of sampleStatements(shape, version)) await session.run({ text });
  }
  return version;
}

/**
 * Removes a version that is not in use, with its tables, checkpoints and dead letters: a later one
 * may get its number.
 */
export async function dropVersion(
  session: SqlSession,
  projection: string,
  version: number,
): Promise<void> {
  const values = [projection, version];
  const { rows } = await session.run<Pick<KnownVersion, 'shape'>>({
    text: `DELETE FROM projection_version
      WHERE projection = $1 AND version = $2 AND state <> 'live' RETURNING shape`,
    values,
  });
  for (const { shape } of rows) {
    for (const kept of KEPT) {
      const text = `DELETE FROM ${kept} WHERE projection = $1 AND version = $2`;
      await session.run({ text, values });
    }
    await dropTables(session, version, shape, 'RESTRICT');
  }
}

/**
 * Puts `version` in use, in one transaction: queries see the old tables or the new ones. Nobody
 * writes into the old ones once `level` is called, which brings the new ones as far. The views are
 * locked for a moment; if a long query holds them, this gives up soon (SQLSTATE 55P03) rather than
 * make new queries queue behind it, and is to be tried again.
 */
export async function activateVersion(
  database: SqlDatabase,
  version: ProjectionVersion,
  level: (session: SqlSession, inUse: number | null) => Promise<void>,
): Promise<void> {
  const work = async (session: SqlSession): Promise<void> => {
    await session.run({ text: WRITERS_TIMEOUT });
    await level(session, await holdTables(session, version.name));
    await session.run({ text: LOCK_TIMEOUT });
    await putInUse(session, version.definition, version.version);
  };
  await database.transaction(work, { durable: true });
}

async function putInUse(
  session: SqlSession,
  definition: ProjectionDefinition,
  version: number,
): Promise<void> {
  for (const shape of definition.tables) await showTable(session, shape, version);
  await session.run({
    text: `UPDATE projection_version SET state = 'previous'
      WHERE projection = $1 AND state = 'live'`,
    values: [definition.name],
  });
  await session.run({
    text: `UPDATE projection_version SET state = 'live', activated_at = clock_timestamp()
      WHERE projection = $1 AND version = $2`,
    values: [definition.name, version],
  });
}
