/*
 * The database of a test is often that of the local cluster. metad's views in it show that cluster's records,
 * and `MemoryMetad` has no tables, so a query of a view would pass or fail by accident.
 */
import { isObject } from '@metad/foundation';

interface Runner {
  query(sql: string, ...rest: unknown[]): Promise<unknown>;
  stream(sql: string, ...rest: unknown[]): Promise<unknown>;
}

/** The part of TypeORM's `DataSource` that this file uses. The package `testing` must load without TypeORM. */
interface DataSource {
  query(sql: string): Promise<unknown>;
  createQueryRunner(...parameters: unknown[]): Runner;
}

interface ClusterObject {
  readonly schema: string;
  readonly name: string;
  /** True if the search path finds the object without its schema. */
  readonly isVisible: boolean;
}

/** Lists the views and functions in the schemas of clusters, and the application's views that read those views. */
const CLUSTER_OBJECTS = `
  WITH RECURSIVE cluster_schema AS (
    SELECT pronamespace AS oid FROM pg_proc
    WHERE proname = 'wait_for'
      AND EXISTS (SELECT FROM pg_class WHERE relnamespace = pronamespace AND relname = 'checkpoint')
  ), cluster_view AS (
    SELECT oid FROM pg_class WHERE relkind = 'v' AND relnamespace IN (SELECT oid FROM cluster_schema)
    UNION
    SELECT rule.ev_class FROM cluster_view
    JOIN pg_depend ON refclassid = 'pg_class'::regclass AND refobjid = cluster_view.oid
    JOIN pg_rewrite rule ON classid = 'pg_rewrite'::regclass AND objid = rule.oid AND rule.ev_type = '1'
  ), cluster_object AS (
    SELECT relnamespace AS schema, relname AS name, pg_table_is_visible(oid) AS visible
    FROM pg_class WHERE oid IN (SELECT oid FROM cluster_view)
    UNION
    SELECT pronamespace, proname, pg_function_is_visible(oid)
    FROM pg_proc WHERE pronamespace IN (SELECT oid FROM cluster_schema)
  )
  SELECT nspname::text AS schema, name::text, visible AS "isVisible"
  FROM cluster_object JOIN pg_namespace ON pg_namespace.oid = schema`;

export const isPostgresDataSource = (value: unknown): value is DataSource =>
  isObject(value) &&
  typeof value['createQueryRunner'] === 'function' &&
  value['isInitialized'] === true &&
  isObject(value['options']) &&
  value['options']['type'] === 'postgres';

/** Makes each query of a data source fail that names a view or a function of a cluster. */
export async function refuseClusterViews(dataSource: DataSource): Promise<void> {
  const objects = (await dataSource.query(CLUSTER_OBJECTS)) as ClusterObject[];
  if (objects.length === 0) return;
  const patterns = objects.map((object) => ({ ...object, pattern: patternOf(object) }));
  const check = (sql: string): void => {
    const code = sql.replace(/'[^']*'/g, "''").replaceAll('"', '');
    const found = patterns.find(({ pattern }) => pattern.test(code));
    if (found === undefined) return;
    throw new Error(
      `${found.schema}.${found.name} shows the records of a real cluster, and not those of this test's MemoryMetad; ` +
        'read the records through the client or a read model, or run this test against a cluster',
    );
  };
  const createQueryRunner = dataSource.createQueryRunner.bind(dataSource);
  dataSource.createQueryRunner = (...parameters) => {
    const runner = createQueryRunner(...parameters);
    for (const method of ['query', 'stream'] as const) {
      const run = runner[method].bind(runner);
      runner[method] = async (sql, ...rest) => {
        check(sql);
        return run(sql, ...rest);
      };
    }
    return runner;
  };
}

/** Matches an object's name in SQL without quotes. A name without a schema must not be that of a column. */
function patternOf({ schema, name, isVisible }: ClusterObject): RegExp {
  const escape = (text: string): string => text.replace(/\W/g, '\\$&');
  const qualified = `\\b${escape(schema)}\\s*\\.\\s*${escape(name)}\\b`;
  const bare = `\\b(from|join)\\s+${escape(name)}\\b(?!\\.)|(?<![.\\w])${escape(name)}\\(`;
  return new RegExp(isVisible ? `${qualified}|${bare}` : qualified, 'i');
}
