/** Finds the objects of the application's database that a read model would harm unnoticed. */
import type { EntityManager } from 'typeorm';
import type { ModelDefinition } from './model-definition.js';
import type { ModelStore } from './model-store.js';

/** A warning names this many views. */
const viewsMax = 20;

export function findDatabaseWarnings(store: ModelStore, model: ModelDefinition): Promise<string[]> {
  return store.transaction(async (manager) => [
    ...(await describePublications(manager, store, model)),
    ...(await describeOutdatedViews(manager, store, model)),
  ]);
}

async function describePublications(
  manager: EntityManager,
  { build }: ModelStore,
  { title }: ModelDefinition,
): Promise<string[]> {
  const found = await manager.query<{ name: string }[]>(
    'SELECT pubname::text AS name FROM pg_publication WHERE puballtables ORDER BY 1',
  );
  return found.map(
    ({ name }) =>
      `the publication ${name} is FOR ALL TABLES, so it includes the scratch tables that each job of ` +
      `${title} creates in ${build.schema}. A subscriber lacks those tables, and then stops replicating ` +
      'the whole database. Create the publication with FOR TABLE or FOR TABLES IN SCHEMA instead',
  );
}

async function describeOutdatedViews(
  manager: EntityManager,
  store: ModelStore,
  { title, version }: ModelDefinition,
): Promise<string[]> {
  const older = await store.findOlderSchemas(manager, version);
  if (older.length === 0) return [];
  const found = await manager.query<{ schema: string; views: string[] }[]>(
    `SELECT n.nspname::text AS schema,
        array_agg(DISTINCT format('%s.%I', v.relnamespace::regnamespace, v.relname)) AS views
      FROM pg_namespace n JOIN pg_class t ON t.relnamespace = n.oid
      JOIN pg_depend d ON d.refclassid = 'pg_class'::regclass AND d.refobjid = t.oid
      JOIN pg_rewrite r ON d.classid = 'pg_rewrite'::regclass AND d.objid = r.oid
      JOIN pg_class v ON v.oid = r.ev_class AND v.oid <> t.oid AND v.relkind IN ('v', 'm')
      WHERE n.nspname = ANY ($1) GROUP BY 1 ORDER BY 1`,
    [older.map(({ schema }) => schema)],
  );
  return found.map(({ schema, views }) => {
    const others = views.length > viewsMax ? ` and ${views.length - viewsMax} more` : '';
    return (
      `the tables in ${schema} stop changing when that version of ${title} no longer runs, but these ` +
      `views read them: ${views.slice(0, viewsMax).join(', ')}${others}. Define the views on ` +
      `${store.live.schema} when version ${version} is ready`
    );
  });
}
