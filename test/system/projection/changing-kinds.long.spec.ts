import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { asPartitionId } from '@metad/foundation';
import { PgDatabase } from '@metad/projection';
import { Client } from 'pg';
import { requireNoDependentViews } from '../../../src/admin/dependent-views.js';
import { AdminRouter } from '../../../src/admin/admin-router.js';
import { PendingTableOperations } from '../../../src/admin/projections/pending-table.operations.js';
import { arePendingTablesReady } from '../../../src/consensus/kind-changes/pending-tables.js';
import { findViewWaits } from '@metad/diagnosis/health/table-problems.js';
import { systemClock } from '@metad/wire';
import { KnownKinds } from '../../../src/consensus/state/known-kinds.js';
import { findPostgres } from '../../../tools/dev-cluster/index.js';
import { eventually, patienceMs, pause } from '../../fixtures/eventually.js';
import { OwnPostgres } from '../../fixtures/own-postgres.js';
import { fromLog, ProjectedNode } from '../../fixtures/projection/projected-node.js';

// Changes the columns of a kind while lists run and a user's objects depend on its view and table.

const disk = (fields, more = {}) => ({
  kind: 'disk',
  about: 'Disks',
  key: ['name'],
  fields,
  ...more,
});
const original = disk({ gb: { type: 'integer' } });
const indexed = { indexes: ['size', ['size', 'name']] };
const asInteger = disk(
  {
    gb: { type: 'integer', from: 'self.size / 1024' },
    size: { type: 'integer', from: 'self.gb * 1024' },
  },
  indexed,
);
const asText = disk(
  {
    gb: { type: 'integer', from: 'int(self.size)' },
    size: { type: 'text', from: 'string(self.gb)' },
  },
  indexed,
);

let postgres: OwnPostgres;
let kinds: KnownKinds;
let node: ProjectedNode;

beforeAll(async () => {
  postgres = await OwnPostgres.start();
});
afterAll(() => postgres.close());
beforeEach(async () => {
  kinds = new KnownKinds();
  declare(original);
  node = new ProjectedNode({ url: postgres.url, kinds });
  put({ gb: 1 });
  await shown();
  await node.settled();
});
afterEach(() => node.dispose());

function declare(written, next?) {
  const generation = kinds.now.generation + 1;
  const applied = [{ kind: 'disk', written, generation, since: 1, ...(next && { next }) }];
  kinds.learn({ kinds: { generation, applied } });
}

function put(data) {
  const type = data ? 'DiskChanged' : 'DiskDeleted';
  const value = data && { name: 'a', ...data };
  node.log.append(asPartitionId(1), { type, kind: 'disk', namespace: 'prod', key: 'a', value });
  node.catchUp();
}

const shown = () =>
  eventually('the kind is shown', () => node.projections.shows(kinds.now, patienceMs));

const list = async (params = {}) =>
  (await node.query('ListDisks', { params, consistency: 'linearizable' })).items.map(
    ({ data }) => data,
  );

const columns = async () => Object.keys((await node.sql('SELECT * FROM disk'))[0]);

/** Asks this node, a node without a database and a silent node, as the leader would. */
function maySettle() {
  const askOrNull = async (member, noun, verb, body) => {
    if (member === 'silent') return null;
    const projections = member === 'n1' ? node.projections : null;
    const router = new AdminRouter();
    router.register(new PendingTableOperations(projections, kinds, systemClock));
    return router.execute(noun, verb, body, { via: 'node' });
  };
  return arePendingTablesReady({ askOrNull }, ['n1', 'bare', 'silent'], kinds.now.find('disk'));
}

/** Repeats reads that must each find something, until the returned function is called. */
function keepReading(...reads) {
  let isOver = false;
  const reading = Promise.all(
    reads.map(async (read) => {
      while (!isOver) {
        expect(await read()).not.toHaveLength(0);
        await pause(5);
      }
    }),
  );
  reading.catch(() => undefined);
  return () => {
    isOver = true;
    return reading;
  };
}

describe('a computed field', () => {
  async function expand(current, next, size) {
    declare(current, next);
    expect(await maySettle()).toBe(false);
    await eventually('the change may settle', maySettle);
    expect(await columns()).not.toContain('size');
    const { version } = node.status('disk');
    declare(next, next);
    put({ gb: 1, size });
    // The list is repeated until it runs as a prepared statement.
    for (let use = 0; use < 12; use += 1)
      expect(await list({ size })).toEqual([{ name: 'a', gb: 1, size }]);
    declare(next);
    await shown();
    expect(node.status('disk')).toMatchObject({ version, state: 'live' });
  }

  async function drop(current, next, data) {
    declare(current, next);
    expect(await maySettle()).toBe(true);
    declare(next, next);
    put(data);
    declare(next);
    expect(await list()).toEqual([{ name: 'a', ...data }]);
    await shown();
  }

  it.each(['report', 'disk'])(
    'is cancelled, added, dropped, retyped and contracted while a user reads the view %s',
    async (view) => {
      if (view === 'report') await node.sql('CREATE VIEW report AS SELECT name, gb FROM disk');
      const stop = keepReading(
        list,
        () => node.sql(`SELECT * FROM ${view}`),
        () => node.sql(`SELECT * FROM disk_as_of('infinity')`),
      );
      try {
        declare(original, asText);
        await eventually('the change may settle', maySettle);
        expect(await columns()).not.toContain('size');
        declare(original);
        await shown();
        await expand(original, asInteger, 1024);
        const rolledBack = { ...original, dropped: ['size'] };
        await drop(asInteger, rolledBack, { gb: 1 });
        await expand(rolledBack, asText, '1');
        await drop(asText, disk({ size: { type: 'text' } }, { dropped: ['gb'] }), { size: '1' });
      } finally {
        await stop();
      }
      expect(await node.sql(`SELECT gb FROM ${view}`)).toEqual([{ gb: null }]);
      await node.proven();
      expect(await node.sql(`SELECT * FROM disk_as_of('infinity')`)).toEqual(
        await node.sql('SELECT * FROM disk'),
      );
      expect(await node.sql(`SELECT FROM history WHERE kind = 'disk'`)).toHaveLength(5);
      declare(disk({ size: { type: 'text' } }));
      await shown();
      const rebuilt = await node.finished(await node.projections.jobs.rebuild('disk', fromLog));
      expect(rebuilt).toMatchObject({ state: 'done', report: { equalsLive: true } });
      expect((await columns()).includes('gb')).toBe(view === 'report');
      expect(node.troubles.filter((reason) => reason.includes('no column'))).toEqual([]);
    },
  );

  it('waits neither for a paused projection nor for an unreachable database', async () => {
    await node.projections.pause('disk');
    declare(original, asInteger);
    expect(await maySettle()).toBe(true);
    declare(original);
    await node.projections.resume('disk');
    await postgres.stop();
    declare(original, asText);
    expect(await maySettle()).toBe(true);
    declare(asText);
    put({ gb: 1, size: '1' });
    await postgres.startAgain();
    await shown();
    expect(await eventually('a list', list)).toEqual([{ name: 'a', gb: 1, size: '1' }]);
  });
});

describe('a reader that keeps its transaction open', () => {
  const zoned = { gb: { type: 'integer' }, zone: { type: 'text', optional: true } };
  const viewed = () => node.sql('SELECT name, gb FROM disk');
  const waits = () => findViewWaits({ projections: node.projections.list() });

  // Each returns a function that ends the reader.
  const readers = {
    report: async () => {
      const client = new Client({ connectionString: postgres.url, application_name: 'report' });
      await client.connect();
      await client.query(`BEGIN; SELECT FROM ${node.schema}.disk`);
      return () => client.end();
    },
    pg_dump: async () => {
      // The dump stops in this table, because nobody reads its output.
      await node.sql(`CREATE TABLE big AS SELECT repeat('x', 1000) FROM generate_series(1, 5000)`);
      const dump = spawn(`${await findPostgres()}/pg_dump`, [postgres.url], {
        stdio: ['ignore', 'pipe', 'inherit'],
      });
      const closed = once(dump, 'close');
      await once(dump.stdout, 'readable');
      return async () => {
        dump.stdout.resume();
        expect(await closed).toEqual([0, null]);
      };
    },
  };

  it.each(Object.keys(readers))('stops neither lists nor the view: %s', async (reader) => {
    const end = await readers[reader]();
    try {
      declare(disk(zoned));
      expect(await list()).toEqual([{ name: 'a', gb: 1 }]);
      put({ gb: 2, zone: 'eu' });
      expect(await list()).toEqual([{ name: 'a', gb: 2, zone: 'eu' }]);
      expect(await viewed()).toEqual([{ name: 'a', gb: '2' }]);
      put(null);
      expect([await list(), await viewed()]).toEqual([[], []]);
      declare(disk({ ...zoned, rack: { type: 'text', optional: true } }));
      await list();
      put({ gb: 3, rack: 'r' });
      expect(await list()).toEqual([{ name: 'a', gb: 3, rack: 'r' }]);
      expect(await viewed()).toEqual([{ name: 'a', gb: '3' }]);
      const [{ pid }] = await node.sql(
        `SELECT pid FROM pg_stat_activity WHERE application_name = '${reader}'`,
      );
      await eventually('the warning', () => waits().length > 0);
      expect(waits()).toEqual([
        `the view disk cannot be replaced until a transaction ends in database session ${pid} (role metad, application ${reader})`,
      ]);
      expect(await node.projections.shows(kinds.now, 0)).toBe(false);
    } finally {
      await end();
    }
    await shown();
    await eventually('the warning ends', () => waits().length === 0);
    put({ gb: 4, rack: 's' });
    await node.proven();
    expect(await node.sql('SELECT gb, zone, rack FROM disk')).toEqual([
      { gb: '4', zone: null, rack: 's' },
    ]);
    expect(await node.sql(`SELECT FROM pg_trigger WHERE tgname = 'feed'`)).toEqual([]);
  });

  it('delays the switch if the view would show null for a field that has a value', async () => {
    await node.sql('CREATE VIEW report AS SELECT gb FROM disk');
    declare(disk({}));
    put({});
    await shown();
    const { version } = node.status('disk');
    const end = await readers.report();
    try {
      declare(original);
      expect(await list()).toEqual([{ name: 'a' }]);
      put({ gb: 5 });
      await eventually('the warning', () => waits().length > 0);
      expect(node.status('disk')).toMatchObject({ version, state: 'detached' });
    } finally {
      await end();
    }
    expect(await list()).toEqual([{ name: 'a', gb: 5 }]);
    expect(await viewed()).toEqual([{ name: 'a', gb: '5' }]);
  });
});

describe("a user's objects", () => {
  it('prevent the removal of a column that they read', async () => {
    await node.sql(`CREATE VIEW large AS SELECT name FROM disk WHERE gb > 100;
      CREATE MATERIALIZED VIEW indirect AS SELECT * FROM large;
      CREATE VIEW past AS SELECT gb FROM disk_as_of('infinity');
      CREATE VIEW unaffected AS SELECT name FROM disk`);
    const declared = () => kinds.now.registry.kind('disk').declaration;
    const before = declared();
    const warn = (after, database = node.projections.session.database) =>
      requireNoDependentViews(database, systemClock, before, after);
    expect(await warn(before)).toEqual([]);
    const views = ['indirect', 'large', 'past'].map((name) => `${node.schema}.${name}`).join(', ');
    await expect(warn({ ...before, fields: {} })).rejects.toThrow(
      `would leave the column disk.gb null in these views: ${views}; change or drop them first`,
    );
    expect(await warn({ ...before, fields: {} }, null)).toEqual([
      expect.stringContaining('not checked'),
    ]);
  });

  it('stop no list when fields are removed, added and retyped', async () => {
    await node.sql(`CREATE VIEW report AS SELECT name, gb FROM disk;
      CREATE MATERIALIZED VIEW copied AS SELECT * FROM disk;
      CREATE VIEW past AS SELECT name, gb FROM disk_as_of('infinity');
      CREATE FUNCTION disks() RETURNS SETOF disk LANGUAGE sql AS 'SELECT * FROM disk';
      CREATE TABLE saved (one disk);
      CREATE VIEW internal AS SELECT * FROM disk_v1;
      CREATE TABLE disk_v2 ()`);
    for (const [fields, data, gb] of [
      [{}, {}, null],
      [{ zone: { type: 'text' } }, { zone: 'eu' }, null],
      [{ gb: { type: 'integer' } }, { gb: 2 }, '2'],
      [{}, {}, null],
      [{ gb: { type: 'list' } }, { gb: ['x'] }, null],
    ]) {
      declare(disk(fields));
      await shown();
      put(data);
      expect(await list()).toEqual([{ name: 'a', ...data }]);
      await node.settled();
      await node.sql('REFRESH MATERIALIZED VIEW copied; SELECT * FROM disks()');
      for (const view of ['report', 'copied', 'past'])
        expect(await node.sql(`SELECT name, gb FROM ${view}`)).toEqual([{ name: 'a', gb }]);
    }
  });

  it('stop no list when a foreign key forbids a deletion', async () => {
    await node.sql(`CREATE TABLE bill (namespace text, name text, FOREIGN KEY (namespace, name) REFERENCES disk_v1);
      INSERT INTO bill VALUES ('prod', 'a')`);
    put(null);
    expect(await list()).toEqual([]);
    expect(await node.sql('SELECT name FROM bill')).toEqual([{ name: 'a' }]);
  });
});

it('keeps the privileges on a view that loses a column', async () => {
  await node.sql(`CREATE ROLE "All"; CREATE ROLE part;
    GRANT SELECT ON disk TO "All"; GRANT SELECT (name, gb) ON disk TO part`);
  declare(disk({}));
  await shown();
  expect(await columns()).not.toContain('gb');
  const privileges = await node.sql(`SELECT has_table_privilege('All', 'disk', 'SELECT') AS whole,
    has_column_privilege('part', 'disk', 'name', 'SELECT') AS name,
    has_column_privilege('part', 'disk', 'version', 'SELECT') AS version`);
  expect(privileges).toEqual([{ whole: true, name: true, version: false }]);
});

it('prepares a statement again after its text or the type of a column has changed', async () => {
  const database = new PgDatabase({
    url: postgres.url,
    schema: node.schema,
    connectionsMax: 1,
    statementTimeoutMs: patienceMs,
    applicationName: 'test',
  });
  try {
    for (const [type, value] of [
      ['bigint', '1'],
      ['text', 'x'],
      ['boolean', 'true'],
    ]) {
      await node.sql(`DROP TABLE IF EXISTS t; CREATE TABLE t (c ${type})`);
      const values = [value];
      const insert = { name: 'insert', text: `INSERT INTO t VALUES ($1::${type})`, values };
      await database.transaction((session) => session.run(insert));
      const find = { name: 'find', text: 'SELECT FROM t WHERE c = $1', values };
      for (let use = 0; use < 3; use += 1) expect((await database.run(find)).count).toBe(1);
    }
  } finally {
    await database.close();
  }
});
