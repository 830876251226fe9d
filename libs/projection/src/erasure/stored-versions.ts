import { parseJson, type PartitionId } from '@metad/foundation';
import type { SqlSession } from '../postgres/sql-database.js';
import type { ProjectionVersionEntity } from '../rebuild/projection-version.entity.js';
import type { ProjectionTableDefinition } from '../table/table-shape.js';
import { isHistoryTable } from './history-rows.js';

/** A version of a projection's tables that has not reached a given log index. */
export interface VersionBehind {
  readonly projection: string;
  readonly version: number;
  readonly state: ProjectionVersionEntity['state'];
  /** The declaration of the version's history table, or null if the version has none. */
  readonly history: ProjectionTableDefinition | null;
  /** The unfinished rebuild or rollback that uses the version, or null if there is none. */
  readonly job: { readonly id: string; readonly state: string } | null;
}

/** Returns the SQL condition that the version `v` is behind a position, given as SQL expressions. */
export const isVersionBehindSql = (incarnation: string, partition: string, index: string): string =>
  `NOT EXISTS (SELECT FROM projection_checkpoint c
    WHERE (c.projection, c.version) = (v.projection, v.version)
      AND c.incarnation = ${incarnation} AND c.partition = ${partition} AND c.index >= ${index})`;

/**
 * Lists the table versions whose checkpoint in a partition is below `index`, or belongs to another
 * incarnation of the cluster. Such tables can still hold a record that was erased at `index`.
 */
export async function listVersionsBehind(
  session: SqlSession,
  incarnation: string,
  { partition, index }: { readonly partition: PartitionId; readonly index: number },
): Promise<readonly VersionBehind[]> {
  const { rows } = await session.run<Omit<VersionBehind, 'history'> & { readonly shape: string }>({
    text: `SELECT projection, version, state, shape,
        (SELECT json_build_object('id', j.job_id, 'state', j.state) FROM projection_job j
          WHERE (j.projection, j.version) = (v.projection, v.version) AND j.kind <> 'verify'
            AND j.state IN ('running', 'paused', 'ready') LIMIT 1) AS job
      FROM projection_version v
      WHERE ${isVersionBehindSql('$1', '$2', '$3')}
      ORDER BY projection, version`,
    values: [incarnation, partition, index],
  });
  return rows.map(({ shape, ...version }) => ({
    ...version,
    history: (parseJson(shape) as ProjectionTableDefinition[]).find(isHistoryTable) ?? null,
  }));
}

/** Returns the id of a running rebuild or rollback of a projection, or null if there is none. */
export async function findRunningBuild(
  session: SqlSession,
  projection: string,
): Promise<string | null> {
  const { rows } = await session.run<{ readonly id: string }>({
    text: `SELECT job_id AS id FROM projection_job
      WHERE projection = $1 AND kind IN ('rebuild', 'rollback') AND state = 'running' LIMIT 1`,
    values: [projection],
  });
  return rows[0]?.id ?? null;
}
