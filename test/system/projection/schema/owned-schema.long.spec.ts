import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { KnownKinds } from '../../../../src/consensus/state/known-kinds.js';
import { generateSchemaSetupScript } from '../../../../src/projection/schema/schema-script.js';
import { eventually } from '../../../fixtures/eventually.js';
import { OwnPostgres } from '../../../fixtures/own-postgres.js';
import { fromLog, ProjectedNode } from '../../../fixtures/projection/projected-node.js';
import { allDefinitions, schemaName } from '../../../fixtures/projection/projection-schema.js';
import { execute } from '../../../fixtures/test-database.js';

// A DBA creates the schema. The node's role may read and write it, but not create objects.
// PUBLIC has no privilege of any kind, so only the documented grants apply.

let postgres: OwnPostgres;
let nodes: ProjectedNode[] = [];

beforeAll(async () => {
  postgres = await OwnPostgres.start();
  const database = new URL(postgres.url).pathname.slice(1);
  await execute(
    postgres.url,
    `CREATE ROLE metad_node LOGIN PASSWORD 'secret'; CREATE ROLE reporting LOGIN PASSWORD 'secret';
      REVOKE ALL ON DATABASE ${database} FROM PUBLIC; REVOKE ALL ON SCHEMA public FROM PUBLIC;
      ALTER DEFAULT PRIVILEGES REVOKE ALL ON FUNCTIONS FROM PUBLIC;
      ALTER DEFAULT PRIVILEGES FOR ROLE metad_node REVOKE ALL ON FUNCTIONS FROM PUBLIC;
      ALTER DEFAULT PRIVILEGES REVOKE ALL ON TYPES FROM PUBLIC;
      GRANT CONNECT ON DATABASE ${database} TO metad_node, reporting`,
  );
});
afterAll(() => postgres.close());
afterEach(async () => {
  for (const node of nodes) await node.dispose();
  nodes = [];
});

function begin(url: string, schema: string, kinds = new KnownKinds()): ProjectedNode {
  const node = new ProjectedNode({ url, schema, kinds, server: postgres.url });
  nodes.push(node);
  return node;
}

const ofRole = (username = 'metad_node'): string =>
  Object.assign(new URL(postgres.url), { username, password: 'secret' }).href;

async function printed(definitions = allDefinitions()): Promise<string> {
  const schema = schemaName();
  const script = await generateSchemaSetupScript(definitions, { schema, role: 'metad_node' });
  await execute(postgres.url, script);
  return schema;
}

/** Describes the structure of a schema, without its data and migration times. */
const shapeOf = (node: ProjectedNode): Promise<unknown[]> =>
  node.sql(`
    SELECT 'column' AS what, table_name::text AS of, column_name || ' ' || data_type || ' ' ||
      is_nullable || ' ' || coalesce(column_default, '') AS text
      FROM information_schema.columns WHERE table_schema = '${node.schema}'
        AND table_name <> 'schema_migration'
    UNION ALL SELECT 'index', tablename, indexdef FROM pg_indexes
      WHERE schemaname = '${node.schema}' AND tablename <> 'schema_migration'
    UNION ALL SELECT 'view', viewname, definition FROM pg_views WHERE schemaname = '${node.schema}'
    UNION ALL SELECT 'function', proname, prosrc FROM pg_proc
      WHERE pronamespace = '${node.schema}'::regnamespace
    UNION ALL SELECT 'version', projection, version || ' ' || state || ' ' || shape
      FROM projection_version
    UNION ALL SELECT 'migration', name, timestamp::text FROM schema_migration ORDER BY 1, 2, 3`);

describe('a schema that its owner created from the output of `metad schema print`', () => {
  it('works for a node whose role may write but not create objects', async () => {
    const node = begin(ofRole(), await printed());
    node.work(1, 300);
    await node.proven();
    const { items } = await node.query('ListResources', { consistency: 'linearizable' });
    expect(items).not.toHaveLength(0);
    expect(node.troubles).toEqual([]);
  });

  it('lets a role of `let_read` call the functions', async () => {
    const node = begin(ofRole(), await printed());
    node.work(1, 100);
    await node.settled();
    const { position } = await node.query('ListResources', { consistency: 'linearizable' });
    await node.sql(`SELECT let_read('reporting')`);
    const ask = (text: string) =>
      execute(ofRole('reporting'), text, `-c search_path=${node.schema}`);
    expect(await ask(`SELECT wait_for('${position}', 1000)`)).toEqual([{ wait_for: true }]);
    for (const from of ['resource', 'history', 'change', `resource_as_of('infinity')`])
      expect(await ask(`SELECT FROM ${from}`)).not.toHaveLength(0);
    await expect(ask('SELECT share_views()')).rejects.toThrow('permission denied');
  });

  it('limits a role of `let_read` to the listed views, also after the views are shared again', async () => {
    const node = begin(ofRole(), await printed());
    node.work(1, 100);
    await node.settled();
    const { position } = await node.query('ListResources', { consistency: 'linearizable' });
    await node.sql(`SELECT let_read('reporting', ARRAY['resource', 'checkpoint'])`);
    await node.sql('CREATE VIEW later AS SELECT 1; SELECT share_views()');
    const ask = (text: string) =>
      execute(ofRole('reporting'), text, `-c search_path=${node.schema}`);
    expect(await ask(`SELECT wait_for('${position}', 1000, 'resource')`)).toEqual([
      { wait_for: true },
    ]);
    expect(await ask('SELECT FROM resource')).not.toHaveLength(0);
    const readable = `SELECT relname FROM pg_class WHERE relnamespace = current_schema()::regnamespace
      AND has_table_privilege(oid, 'SELECT')`;
    expect(await ask(readable)).toEqual([{ relname: 'resource' }]);
    // By default, PUBLIC may execute functions, so that privilege must not be what protects the rows.
    await node.sql(`GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA ${node.schema} TO PUBLIC`);
    for (const from of [`tenant_as_of('infinity')`, `record_as_of('tenant', 'infinity')`])
      await expect(ask(`SELECT FROM ${from}`)).rejects.toThrow('permission denied for view change');

    const letRead = (views: string) => node.sql(`SELECT let_read('reporting', ${views})`);
    await expect(letRead(`'{projection_version}'`)).rejects.toThrow('no view called projection_v');
    await expect(letRead('NULL')).rejects.toThrow('at least one view');
    await node.sql(`SELECT let_read('reporting')`);
    await expect(letRead(`'{resource}'`)).rejects.toThrow('may already read all views');
  });

  describe('and a role that may read `checkpoint`', () => {
    async function mayReadLaterView(node: ProjectedNode, view = 'later') {
      await node.sql(`CREATE VIEW ${view} AS SELECT 1; SELECT share_views()`);
      const [{ may }] = await node.sql(
        `SELECT has_table_privilege('reporting', '${view}', 'SELECT') AS may`,
      );
      return may;
    }

    it('shares no other view, unless `let_read` has asked for that', async () => {
      const node = begin(ofRole(), await printed());
      await node.settled();
      await node.sql('GRANT SELECT ON checkpoint TO reporting');
      await node.sql(`SELECT let_read('reporting', ARRAY['resource'])`);
      expect(await mayReadLaterView(node, 'first')).toBe(false);
      await node.sql(`SELECT let_read('reporting')`);
      expect(await mayReadLaterView(node, 'second')).toBe(true);
      await node.sql(`REVOKE ALL ON ALL TABLES IN SCHEMA ${node.schema} FROM reporting`);
      expect(await mayReadLaterView(node, 'third')).toBe(false);
    });

    it('shares no view because of default privileges on types', async () => {
      await execute(postgres.url, 'ALTER DEFAULT PRIVILEGES GRANT USAGE ON TYPES TO reporting');
      const node = begin(ofRole(), await printed());
      await execute(postgres.url, 'ALTER DEFAULT PRIVILEGES REVOKE USAGE ON TYPES FROM reporting');
      await node.settled();
      await node.sql('GRANT SELECT ON checkpoint TO reporting');
      expect(await mayReadLaterView(node)).toBe(false);
    });

    it('keeps sharing all views with a role that `let_read` of 0.10 has served', async () => {
      const schema = await printed();
      await execute(
        postgres.url,
        `SET search_path = ${schema}; GRANT SELECT ON checkpoint TO reporting; DROP DOMAIN "all views";
          DELETE FROM schema_migration WHERE timestamp = 1790000000151`,
      );
      const options = { schema, role: 'metad_node', upgrade: true };
      await execute(postgres.url, await generateSchemaSetupScript(allDefinitions(), options));
      const node = begin(ofRole(), schema);
      await node.settled();
      expect(await mayReadLaterView(node)).toBe(true);
    });
  });

  it('answers `is_whole` for a view that the owner of the function may not read', async () => {
    const node = begin(ofRole(), await printed());
    await node.settled();
    await node.sql(`GRANT USAGE, CREATE ON SCHEMA ${node.schema} TO reporting;
      GRANT SELECT ON projection_version, projection_checkpoint TO reporting;
      ALTER FUNCTION is_whole OWNER TO reporting`);
    expect(await node.sql(`SELECT is_whole('tenant', 'change')`)).toEqual([{ is_whole: true }]);
  });

  it('is identical to the schema that a node creates itself', async () => {
    const byHand = begin(ofRole(), await printed());
    const byItself = begin(postgres.url, schemaName());
    await Promise.all([byHand.settled(), byItself.settled()]);
    // A node creates this table only if it has event handlers.
    await execute(postgres.url, `DROP TABLE ${byHand.schema}._event_cursor`);
    const text = JSON.stringify(await shapeOf(byHand), null, 1);
    const wanted = JSON.stringify(await shapeOf(byItself), null, 1);
    expect(text.replaceAll(byHand.schema, byItself.schema)).toBe(wanted);
  });

  it('is migrated by the upgrade script if the role may not migrate it', async () => {
    const schema = await printed();
    await execute(
      postgres.url,
      `SET search_path = ${schema}; DROP VIEW history__horizon CASCADE;
        ALTER TABLE projection_checkpoint DROP horizon_index, DROP horizon_time, DROP trimmed_index;
        DROP TABLE erasure__log; DROP FUNCTION require_history;
        DELETE FROM schema_migration WHERE timestamp BETWEEN 1790000000024 AND 1790000000101`,
    );
    const node = begin(ofRole(), schema);
    node.work(1, 100);
    await eventually('the reason', () => node.projections.schema().reason?.includes('--upgrade'));
    const options = { schema, role: 'metad_node', upgrade: true };
    const script = await generateSchemaSetupScript(allDefinitions(), options);
    await execute(postgres.url, script + script);
    await node.proven();
    expect(await node.sql('SELECT * FROM history_horizon')).toEqual([]);
  });

  it('can be rebuilt by a role that is a member of the owner role', async () => {
    const node = begin(ofRole(), await printed());
    node.work(1, 100);
    await node.settled();
    const rebuild = () => node.projections.jobs.rebuild('resource', fromLog);
    await expect(rebuild()).rejects.toMatchObject({ code: '42501' });
    await node.sql('GRANT metad TO metad_node');
    expect(await node.finished(await rebuild())).toMatchObject({ state: 'done' });
    await node.sql('REVOKE metad FROM metad_node');
    await node.proven();
  });

  it('serves the other tables when one needs a rebuild that the role may not do', async () => {
    const schema = await printed();
    const search = `SET search_path = ${schema}`;
    await execute(
      postgres.url,
      `${search}; UPDATE projection_version SET shape = '[]' WHERE projection = 'resource';
        DROP VIEW resource CASCADE`,
    );
    const node = begin(ofRole(), schema);
    node.work(1, 100);
    await eventually('the reason', () => node.troubles.join().includes('needs CREATE'));
    expect(node.status('resource')).toMatchObject({ state: 'detached' });
    const listed = node.query('ListResources', { consistency: 'any' });
    await expect(listed).rejects.toMatchObject({ code: 'RESTORING' });
    await eventually('the others', () =>
      node.query('ListTenants', { consistency: 'linearizable' }),
    );
  });

  it('serves the other tables while the role may not create the table of locks', async () => {
    const schema = await printed(allDefinitions().filter(({ name }) => name !== '_lock'));
    const node = begin(ofRole(), schema);
    node.work(1, 100);
    await eventually('the reason', () => node.status('_lock')?.reason?.includes('needs CREATE'));
    await eventually('the other tables are current', () =>
      node.query('ListTenants', { consistency: 'linearizable' }),
    );
    await node.sql(`GRANT CREATE ON SCHEMA ${schema} TO metad_node`);
    await eventually('locks can be listed', () => node.query('_ListLocks'));
  });

  it('gets no table of an applied kind until the role may create one', async () => {
    const kinds = new KnownKinds();
    const node = begin(ofRole(), await printed(), kinds);
    node.work(1, 100);
    await node.settled();
    const written = { kind: 'rack', about: 'Racks', key: ['rack'], fields: {} };
    const applied = [{ kind: 'rack', written, generation: 1, since: 1 }];
    kinds.learn({ kinds: { generation: 1, applied } });
    const status = await eventually('a reason', () => {
      const found = node.status('rack');
      return found?.reason?.includes('42501') === true && found;
    });
    expect(status).toMatchObject({ state: 'detached' });
    expect(status.reason).toContain('needs CREATE in the schema');
    await expect(node.query('ListRacks')).rejects.toMatchObject({
      code: 'RESTORING',
      message: expect.stringContaining('needs CREATE in the schema'),
    });
    node.work(2, 100);
    await node.query('ListResources', { consistency: 'linearizable' });
    await node.sql(`GRANT CREATE ON SCHEMA ${node.schema} TO metad_node`);
    await node.becomes('rack', { state: 'live' });
    expect(await node.query('ListRacks')).toMatchObject({ items: [] });
  });
});
