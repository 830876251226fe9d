import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from '@jest/globals';
import type { PartitionId } from '@metad/foundation';
import { PgDatabase } from '@metad/projection';
import { eventually, patienceMs } from '../../../fixtures/eventually.js';
import { describeWith } from '../../../fixtures/needs.js';
import { OwnPostgres } from '../../../fixtures/own-postgres.js';
import { missingPgBouncer, PgBouncer } from '../../../fixtures/projection/pg-bouncer.js';
import { ProjectedNode } from '../../../fixtures/projection/projected-node.js';
import { execute } from '../../../fixtures/test-database.js';

// An administrator has changed the defaults of the database. Each test has its own database.

let postgres: OwnPostgres;
let databases = 0;
let name: string;
let direct: string;
const cleanUps: (() => Promise<unknown>)[] = [];

beforeAll(async () => {
  postgres = await OwnPostgres.start();
});
afterAll(() => postgres.close());
beforeEach(() => {
  databases += 1;
  name = `settings_${databases}`;
  direct = Object.assign(new URL(postgres.url), { pathname: `/${name}` }).href;
});
afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
});

const fresh = { consistency: 'linearizable' } as const;
const alter = (action: string) => execute(postgres.url, `ALTER DATABASE ${name} ${action}`);

const UNUSUAL_SETTINGS = [
  "datestyle = 'SQL, DMY'",
  "timezone = 'Asia/Kathmandu'",
  'intervalstyle = sql_standard',
  'extra_float_digits = -10',
  'bytea_output = escape',
  'standard_conforming_strings = off',
  'array_nulls = off',
  'transform_null_equals = on',
  'quote_all_identifiers = on',
  'gin_fuzzy_search_limit = 1',
  'exit_on_error = on',
  "client_encoding = 'LATIN1'",
  'default_transaction_isolation = serializable',
  "search_path = ''",
];

function startNode(url: string, options = {}): ProjectedNode {
  const node = new ProjectedNode({ url, server: direct, ...options });
  cleanUps.push(() => node.stop());
  return node;
}

async function expectCauseReported(node: ProjectedNode, cause: RegExp): Promise<void> {
  await eventually('the status names the cause', () =>
    cause.test(node.status('resource')?.reason ?? ''),
  );
  await eventually('the log names the cause', () => node.troubles.some((one) => cause.test(one)));
  await expect(node.query('ListResources', fresh)).rejects.toMatchObject({
    code: 'RESTORING',
    message: expect.stringMatching(cause),
  });
}

for (const isPooled of [false, true]) {
  const title = isPooled ? 'behind PgBouncer' : 'on a direct connection';
  describeWith(isPooled ? missingPgBouncer() : null, title, () => {
    async function createDatabase(settings: readonly string[], options = ''): Promise<string> {
      await execute(postgres.url, `CREATE DATABASE ${name} ${options}`);
      for (const setting of settings) await alter(`SET ${setting}`);
      if (!isPooled) return direct;
      const bouncer = await PgBouncer.before(direct);
      cleanUps.push(() => bouncer.close());
      return bouncer.url;
    }

    it('values do not depend on the defaults of the database', async () => {
      const database = new PgDatabase({
        url: await createDatabase(UNUSUAL_SETTINGS),
        schema: 'public',
        connectionsMax: 1,
        statementTimeoutMs: patienceMs,
        connectTimeoutMs: patienceMs,
        applicationName: 'metad test',
      });
      cleanUps.push(() => database.close());
      const statement = {
        text: `SELECT '2026-03-04T05:06:07Z'::timestamptz::text AS time, $1::float8 AS number,
          $2::text[] AS list, 'a\\b' AS literal, chr(8364) AS euro, (1 = NULL) AS unknown,
          current_setting('transaction_isolation') AS isolation`,
        values: [0.1 + 0.2, ['a', null]],
      };
      const expected = {
        time: '2026-03-04 05:06:07+00',
        number: 0.1 + 0.2,
        list: ['a', null],
        literal: 'a\\b',
        euro: '€',
        unknown: null,
        isolation: 'read committed',
      };
      expect((await database.run(statement)).rows).toEqual([expected]);
      expect((await database.transaction((one) => one.run(statement))).rows).toEqual([expected]);
    });

    it('lists equal those of a database with the usual defaults', async () => {
      const node = startNode(await createDatabase(UNUSUAL_SETTINGS));
      node.work(1, 200);
      await node.proven();
      const usual = startNode(postgres.url, { log: node.log });
      await usual.settled();
      const { items } = await usual.query('ListResources', fresh);
      expect(items).not.toHaveLength(0);
      expect((await node.query('ListResources', fresh)).items).toEqual(items);
    });

    it('the tables catch up after a period of default_transaction_read_only', async () => {
      const node = startNode(await createDatabase([]));
      node.work(1, 100);
      await node.settled();
      await alter('SET default_transaction_read_only = on');
      await execute(
        postgres.url,
        `SELECT pg_terminate_backend(pid, ${patienceMs}) FROM pg_stat_activity WHERE datname = '${name}'`,
      );
      node.work(2, 100);
      await expectCauseReported(node, /read-only/);
      await alter('RESET default_transaction_read_only');
      await node.proven();
    });

    it('the tables catch up after open connections have been read-only', async () => {
      const setReadOnly = async (value: string) => {
        await execute(postgres.url, `ALTER SYSTEM SET default_transaction_read_only = ${value}`);
        await execute(postgres.url, 'SELECT pg_reload_conf()');
        await eventually('the server has reloaded its settings', async () => {
          const [row] = await execute(postgres.url, 'SHOW default_transaction_read_only');
          return row?.['default_transaction_read_only'] === value;
        });
      };
      const node = startNode(await createDatabase([]));
      await node.settled();
      cleanUps.push(() => setReadOnly('off'));
      await setReadOnly('on');
      node.work(1, 100);
      await expectCauseReported(node, /read-only/);
      await setReadOnly('off');
      await node.proven();
    });

    it('a database in another encoding is reported and left empty', async () => {
      const node = startNode(await createDatabase([], "ENCODING 'LATIN1' TEMPLATE template0"));
      node.work(1, 10);
      await expectCauseReported(node, /encoding LATIN1/);
      await eventually(
        'the cause counts as permanent',
        () => node.status('resource')?.isMisconfigured === true,
      );
      expect(await execute(direct, `SELECT FROM pg_namespace WHERE nspname ~ '^metad'`)).toEqual(
        [],
      );
    });
  });
}

it('a list that waits for a stopped projection names the reason', async () => {
  const node = startNode(postgres.url);
  await node.settled();
  await node.projections.pause('resource');
  node.work(1, 100);
  const [partition] = node.log.partitions as [PartitionId];
  const index = node.log.head(partition);
  const waited = node.projections.tables.awaitAbsorbed('resource', partition, index, 10);
  await expect(waited).rejects.toMatchObject({
    code: 'POSITION_NOT_REACHED',
    message: expect.stringContaining('paused by an operator'),
  });
});

it('a login that is rejected while the node runs is reported as the cause', async () => {
  await execute(postgres.url, `CREATE ROLE plain LOGIN PASSWORD 'plain'`);
  await execute(postgres.url, `CREATE DATABASE ${name} OWNER plain`);
  const url = Object.assign(new URL(direct), { username: 'plain', password: 'plain' });
  const node = startNode(url.href);
  await node.settled();
  await execute(postgres.url, `ALTER ROLE plain PASSWORD 'other'`);
  await execute(
    postgres.url,
    `SELECT pg_terminate_backend(pid, ${patienceMs}) FROM pg_stat_activity WHERE usename = 'plain'`,
  );
  node.work(1, 100);
  await expectCauseReported(node, /28P01/);
  await expect(node.query('ListResources', { consistency: 'any' })).rejects.toMatchObject({
    code: 'RESTORING',
    message: expect.stringContaining('28P01'),
  });
  await execute(postgres.url, `ALTER ROLE plain PASSWORD 'plain'`);
  await node.proven();
});
