// Tables, types, extensions and policies that a read model meets in the application's database.
import { randomBytes } from 'node:crypto';
import { describe, expect, it } from '@jest/globals';
import { describeWith, missingPostgres } from '../../../fixtures/needs.js';
import { untilState, useModelRig } from './model-rig.js';
import { siteKind, siteModel, useSites } from './site-model.js';

const rig = useModelRig({ gathered: 'prod', kinds: [siteKind] });
const sites = useSites(rig);
const equal = { differingRows: 0, notCompared: null };
const isPglite = process.env['METAD_TEST_DATABASE'] === 'pglite' ? 'PGlite has one session' : null;

const failureOf = async (handle): Promise<string> =>
  (await untilState(handle, 'failing')).lastError.message;

async function startFollowing(model) {
  const handle = await rig.start(siteModel(model));
  await handle.ready({ signal: AbortSignal.timeout(5_000) });
  return handle;
}

describe("a handler's SQL", () => {
  const running = (sql: () => string) => ({
    after: async (_record, tables) => (await tables.manager()).query(sql()),
  });

  it('that changes an outside table is rolled back in a job, which fails', async () => {
    await rig.sql('CREATE TABLE mail (id serial)');
    let sql = 'INSERT INTO mail DEFAULT VALUES';
    const handle = await sites.start(running(() => sql));
    await handle.waitFor(await sites.put('a@x', 'b@y'));
    expect(rig.warnings).toEqual([
      expect.stringMatching(/read model sites .* public\.mail.*will fail/),
    ]);
    const outsideTables = ['public.mail'];
    expect(await handle.status()).toMatchObject({ state: 'following', outsideTables });
    for (const job of ['verify', 'rebuild'])
      await expect(handle[job]()).rejects.toThrow(/written to public\.mail.*rolled back/);
    expect(await rig.sql('SELECT FROM mail')).toHaveLength(2);
    await untilState(handle, 'following');
    sql = 'SELECT 1';
    expect(await handle.rebuild()).toMatchObject(equal);
    expect(await handle.status()).not.toHaveProperty('outsideTables');
  });

  it('that changes an outside table ends the first build', async () => {
    await rig.sql('CREATE TABLE mail (id serial)');
    await sites.put('a@x');
    const handle = await rig.start(siteModel(running(() => 'INSERT INTO mail DEFAULT VALUES')));
    expect((await untilState(handle, 'waiting')).waitingReason).toContain('written to public.mail');
    expect(await rig.sql('SELECT FROM mail')).toEqual([]);
  });

  it('that changes the live tables fails a job', async () => {
    const handle = await sites.start(running(() => 'UPDATE sites_v1.site SET pages = pages + 1'));
    await handle.waitFor(await sites.put('a@x'));
    await expect(handle.verify()).rejects.toThrow('written to sites_v1.site');
    expect(await rig.sql('SELECT pages FROM sites_v1.site')).toEqual([{ pages: 2 }]);
  });

  it('may read outside tables, and change its own and temporary ones', async () => {
    await rig.sql('CREATE TABLE price (id serial)');
    const sql = `CREATE TEMPORARY TABLE IF NOT EXISTS work (id integer) ON COMMIT DROP;
      INSERT INTO work SELECT id FROM price; UPDATE site SET pages = 2`;
    const handle = await sites.start(running(() => sql));
    await handle.waitFor(await sites.put('a@x'));
    expect(await handle.verify()).toMatchObject(equal);
    expect(rig.warnings).toEqual([]);
  });
});

describe('a cast to the enum type of a model', () => {
  const castingTo = (type: string) => ({
    columns: { state: { type: 'enum', enum: ['on', 'off'], default: () => `'on'::${type}` } },
    indices: [{ columns: ['domain'], where: `state = 'on'::${type}` }],
    checks: [{ expression: `state <> 'off'::${type}` }],
  });

  it('works in an index, a check and a default', async () => {
    await sites.put('a@x');
    const handle = await startFollowing(castingTo('site_state_enum'));
    await handle.waitFor(await sites.put('b@y'));
    expect(await rig.sql('SELECT DISTINCT state FROM sites_v1.site')).toEqual([{ state: 'on' }]);
    expect(await handle.rebuild()).toMatchObject(equal);
  });

  it.each([
    ['is missing', 'SELECT 1'],
    ['exists', `CREATE TYPE public.site_state_enum AS ENUM ('on', 'off')`],
  ])('names the remedy if it names a type in another schema that %s', async (_name, sql) => {
    await rig.sql(sql);
    const { columns } = castingTo('site_state_enum');
    const handle = await rig.start(siteModel({ ...castingTo('public.site_state_enum'), columns }));
    expect(await failureOf(handle)).toMatch(/site_state_enum.*without a schema/);
  });
});

describeWith(isPglite ?? missingPostgres(), 'on PostgreSQL', () => {
  const citext = { columns: { id: { type: 'citext', primary: true }, domain: { type: 'citext' } } };

  it('the extensions that the entities need are installed, and outlast a job', async () => {
    await sites.put('a@x');
    const exclusions = [{ expression: 'USING gist (pages WITH =)' }];
    const handle = await startFollowing({ ...citext, exclusions });
    expect(await handle.rebuild()).toMatchObject(equal);
    await handle.waitFor(await sites.put('b@y*2'));
    expect(await rig.sql(`SELECT id FROM sites_v1.site WHERE domain = 'Y'`)).toEqual([{ id: 'b' }]);
  });

  it('a missing extension names the remedy, and the model continues when it exists', async () => {
    const handle = await rig.start(siteModel(citext), { typeOrm: { installExtensions: false } });
    expect(await failureOf(handle)).toContain('CREATE EXTENSION citext');
    await rig.sql('CREATE EXTENSION citext');
    await handle.ready();
  });

  /** Runs `work` with the options of a new role that may only create schemas. */
  async function withRole(work: (options: object) => Promise<void>): Promise<void> {
    const role = `app_${randomBytes(4).toString('hex')}`;
    const url = Object.assign(new URL(rig.url()), { username: role, password: 'secret' });
    await rig.sql(`CREATE ROLE ${role} LOGIN PASSWORD 'secret';
      GRANT CREATE ON DATABASE ${url.pathname.slice(1)} TO ${role}`);
    await work({ typeOrm: { url: url.href } }).finally(() =>
      rig.sql(`DROP OWNED BY ${role} CASCADE; DROP ROLE ${role}`),
    );
  }

  it('a role that cannot install an extension gets the remedy', () =>
    withRole(async (options) => {
      const handle = await rig.start(siteModel(citext), options);
      expect(await failureOf(handle)).toContain('CREATE EXTENSION citext');
      await rig.stop(handle);
    }));

  it('forced row security names the remedy in a job and in a write', () =>
    withRole(async (options) => {
      await sites.put('a@x');
      const handle = await sites.start({}, options);
      await rig.sql(
        'ALTER TABLE sites_v1.site ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY',
      );
      const remedy = /"site".*NO FORCE ROW LEVEL SECURITY.*BYPASSRLS/;
      await expect(handle.verify()).rejects.toThrow(remedy);
      const position = await sites.put('b@y');
      expect(await failureOf(handle)).toMatch(remedy);
      await rig.sql('ALTER TABLE sites_v1.site NO FORCE ROW LEVEL SECURITY');
      await handle.waitFor(position);
      await rig.stop(handle);
    }));

  it("a handler's SQL runs without the right to read pg_locks, but not in a job", () =>
    withRole(async (options) => {
      await rig.sql('REVOKE SELECT ON pg_locks FROM PUBLIC');
      const after = async (_record, tables) => (await tables.manager()).query('SELECT 1');
      const handle = await sites.start({ after }, options);
      await handle.waitFor(await sites.put('a@x'));
      expect(rig.errors).toEqual([]);
      await expect(handle.verify()).rejects.toThrow('Grant SELECT on pg_locks');
      await rig.stop(handle);
      await rig.sql('GRANT SELECT ON pg_locks TO PUBLIC');
    }));
});
