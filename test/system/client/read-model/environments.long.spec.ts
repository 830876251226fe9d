// Runs whole read models on the clusters and databases that differ from the usual ones.
import { randomBytes } from 'node:crypto';
import { describe, expect, it } from '@jest/globals';
import { TypeOrmModule } from '@nestjs/typeorm';
import { describeWith, missingPostgres } from '../../../fixtures/needs.js';
import { OwnPglite } from '../../../fixtures/own-pglite.js';
import { missingPgBouncer, PgBouncer } from '../../../fixtures/projection/pg-bouncer.js';
import { execute, openTestDatabase } from '../../../fixtures/test-database.js';
import { historyModel, rowsOf, useModelRig } from './model-rig.js';

const rig = useModelRig({ gathered: 'prod' });
const isPglite = process.env['METAD_TEST_DATABASE'] === 'pglite' ? 'PGlite has one session' : null;

/** Takes two instances through a first build, following and a rebuild, in the database of `url`. */
async function runWholeModel(url: string, options: object = { typeOrm: { url } }): Promise<void> {
  await rig.assign('a@1', 'a@2', 'b@1');
  const instances = await Promise.all([1, 2].map(() => rig.start(historyModel(), options)));
  try {
    const [first, second] = instances;
    await Promise.all([first.ready(), second.ready()]);
    expect(await rowsOf(first)).toEqual(['a@2*2', 'b@1*1']);
    await first.waitFor(await rig.assign('b@2'));
    await second.waitFor(await rig.assign('b@3'));
    await execute(url, `UPDATE moves_v1.assignment SET count = 9 WHERE id = 'a/a'`);
    expect(await first.verify()).toMatchObject({ differingRows: 1, notCompared: null });
    expect(await second.rebuild()).toMatchObject({ differingRows: 1, notCompared: null });
    await first.waitFor(await rig.assign('a@4'));
    expect(await rowsOf(second)).toEqual(['a@4*3', 'b@3*3']);
    expect([rig.warnings, rig.errors]).toEqual([[], []]);
  } finally {
    for (const instance of instances) await rig.stop(instance);
  }
}

async function withDatabase(
  opening: Promise<{ url: string; close(): Promise<void> }>,
  work: (url: string) => Promise<void>,
): Promise<void> {
  const database = await opening;
  await work(database.url).finally(() => database.close());
}

const nameOf = (url: string): string => new URL(url).pathname.slice(1);

describe('a read model runs', () => {
  it('on PGlite', () => withDatabase(OwnPglite.start(), runWholeModel));

  it('in a named data source, and leaves the unnamed one alone', () =>
    withDatabase(openTestDatabase(), async (url) => {
      await runWholeModel(url, {
        imports: [TypeOrmModule.forRoot({ name: 'reports', type: 'postgres', url })],
        options: { dataSource: 'reports' },
      });
      expect(await rig.sql(`SELECT 1 FROM pg_namespace WHERE nspname ~ 'moves'`)).toEqual([]);
    }));

  it('only if its named data source exists', async () => {
    await expect(rig.start(historyModel(), { options: { dataSource: 'other' } })).rejects.toThrow(
      'read models need the other data source',
    );
  });
});

describeWith(isPglite ?? missingPostgres(), 'a read model on PostgreSQL runs', () => {
  /** Runs `work` with the URL of a new role that may only create schemas. */
  const withRole = (work: (url: string) => Promise<void>) =>
    withDatabase(openTestDatabase(), async (url) => {
      const role = `app_${randomBytes(4).toString('hex')}`;
      await execute(
        url,
        `CREATE ROLE ${role} LOGIN PASSWORD 'secret';
        REVOKE ALL ON DATABASE ${nameOf(url)} FROM PUBLIC; REVOKE ALL ON SCHEMA public FROM PUBLIC;
        GRANT CONNECT, CREATE ON DATABASE ${nameOf(url)} TO ${role}`,
      );
      await work(Object.assign(new URL(url), { username: role, password: 'secret' }).href).finally(
        () => execute(url, `DROP OWNED BY ${role} CASCADE; DROP ROLE ${role}`),
      );
    });

  it('under a role that may only create schemas', () => withRole(runWholeModel));

  it('in a database whose default isolation level is serializable', () =>
    withDatabase(openTestDatabase(), async (url) => {
      const setting = 'default_transaction_isolation';
      await execute(url, `ALTER DATABASE ${nameOf(url)} SET ${setting} = 'serializable'`);
      expect(await execute(url, `SHOW ${setting}`)).toEqual([{ [setting]: 'serializable' }]);
      await runWholeModel(url);
    }));

  describeWith(missingPgBouncer(), 'behind PgBouncer', () => {
    it('in transaction mode, under that role', () =>
      withRole((url) => withDatabase(PgBouncer.before(url), runWholeModel)));
  });
});

describe('an instance whose tables cannot reach the end of the log is ready', () => {
  it('if its model is failing', async () => {
    const earlier = await rig.start(historyModel());
    await earlier.waitFor(await rig.assign('a@1'));
    await rig.stop(earlier);
    await rig.assign('b@much-too-long');
    const moves = await rig.start(historyModel());
    await moves.ready();
    expect([await rowsOf(moves), (await moves.status()).state]).toEqual([['a@1*1'], 'failing']);
  });

  it('if its model is waiting, and stays ready afterwards', async () => {
    const backup = rig.memory.backup();
    const earlier = await rig.start(historyModel());
    await earlier.waitFor(await rig.assign('a@1'));
    await rig.stop(earlier);
    await rig.memory.restore(backup);
    const moves = await rig.start(historyModel());
    await moves.ready();
    expect([await rowsOf(moves), (await moves.status()).state]).toEqual([['a@1*1'], 'waiting']);
    await moves.activate();
    expect([await rowsOf(moves), moves.isReady()]).toEqual([[], true]);
  });
});
