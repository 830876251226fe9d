// Log entries that change several records, and values that pass from one record to another.
import { createHash } from 'node:crypto';
import { describe, expect, it } from '@jest/globals';
import { eventually } from '../../../fixtures/eventually.js';
import { untilState, useModelRig } from './model-rig.js';
import { siteKind, siteModel, useSites } from './site-model.js';

const rig = useModelRig({ gathered: 'prod', kinds: [siteKind] });
const sites = useSites(rig);
const equal = { differingRows: 0, notCompared: null, skippedEntries: 0 };
const unique = { uniques: [{ name: 'one_domain', columns: ['domain'] }] };
const deferred = { uniques: [{ ...unique.uniques[0], deferrable: 'INITIALLY DEFERRED' }] };
const records = (...ids: string[]) => ids.map((id) => ({ kind: 'site', id }));

const untilFailingAt = (handle, id: string) =>
  eventually(`the model fails at ${id}`, async () => {
    const { lastError } = await handle.status();
    return lastError?.record?.id === id && lastError;
  });

describe('skip', () => {
  const names = Array.from({ length: 60 }, (_, at) => `s${String(at).padStart(2, '0')}`);

  /** Adds a computed field, whose rewrites share an entry. The handler rejects those of `bad`. */
  async function rewriteAll(needs: string, ...bad: string[]) {
    await sites.put(...names.map((name) => `${name}@${name}`));
    const after = ({ id, data }) => {
      if (bad.includes(id) && data.double !== undefined) throw new Error('bad');
    };
    const columns = { double: { type: 'integer', nullable: true } };
    const handle = await sites.start({ needs, columns, after });
    const double = { type: 'integer', from: 'self.pages * 2' };
    await rig.memory.applyKind({ ...siteKind, fields: { ...siteKind.fields, double } });
    return handle;
  }

  const unchanged = async () =>
    (await rig.sql('SELECT id FROM sites_v1.site WHERE double IS NULL ORDER BY id')).map(
      ({ id }) => id,
    );

  it('passes only the failing one of the rewrites that share an entry', async () => {
    const handle = await rewriteAll('records', 's07', 's30');
    const first = await untilFailingAt(handle, 's07');
    await handle.skip(first);
    const second = await untilFailingAt(handle, 's30');
    expect(second.position).toBe(first.position);
    await handle.skip(second);
    await untilState(handle, 'following');
    expect(await unchanged()).toEqual(['s07', 's30']);
    const { firstSkipped } = await handle.verify();
    expect(firstSkipped.map(({ record }) => record)).toEqual(records('s07', 's30'));
  });

  it('of release 0.9 passes all failing commands of its entry, and no others', async () => {
    const handle = await rewriteAll('history', 's07', 's30');
    await untilFailingAt(handle, 's07');
    const { version } = (await rig.client.query('GetSite', { site: 's07' })).item;
    const hash = createHash('sha256').update(JSON.stringify(['site', 's07', version]));
    await rig.sql(`UPDATE sites_v1.metad_state SET state =
      jsonb_set(state::jsonb, '{skips}', '["${hash.digest('base64url').slice(0, 22)}"]')
      WHERE name = 'model'`);
    await untilState(handle, 'following');
    expect(await unchanged()).toEqual(['s07', 's30']);
    expect(await handle.verify()).toMatchObject({ notCompared: null, skippedEntries: 1 });
  });

  it('passes a whole transaction, and names its records', async () => {
    const handle = await sites.start({ needs: 'history' });
    await sites.putTogether('a@x', 'b@y*99999', 'c@z');
    const lastError = await untilFailingAt(handle, 'b');
    expect(lastError.records).toEqual(records('a', 'b', 'c'));
    await handle.skip(lastError);
    await handle.waitFor(await sites.put('d@w'));
    expect(await sites.rows()).toEqual(['d@w']);
    expect(rig.warnings).toEqual([expect.stringContaining('site a, site b, site c')]);
    expect((await handle.verify()).firstSkipped).toEqual([
      { ...lastError, time: expect.any(String) },
    ]);
  });
});

describe('a transaction that swaps unique values', () => {
  const readBack = ({ id }, tables, Site) => tables.get(Site, { id });
  const withSql = async (_record, tables) => (await tables.manager()).query('SELECT 1');

  it.each([
    ['a unique constraint', unique],
    ['a unique index', { indices: [{ columns: ['domain'], unique: true }] }],
    ['an exclusion constraint', { exclusions: [{ expression: 'USING btree (domain WITH =)' }] }],
    ['a check and a get', { ...unique, checks: [{ expression: 'pages > 0' }], after: readBack }],
    ['a deferred constraint and SQL', { ...deferred, after: withSql }],
  ])('passes %s, also in a replay', async (_name, model) => {
    await sites.put('a@x', 'b@y', 'c@z');
    const handle = await sites.start({ ...model, needs: 'history' });
    const position = await sites.putTogether('a@y', 'a@y*2', 'b@z', 'c@x');
    await handle.waitFor(position, { timeoutMs: 5_000 });
    expect(await sites.rows()).toEqual(['a@y', 'b@z', 'c@x']);
    expect(await handle.verify()).toMatchObject(equal);
    expect(rig.errors).toEqual([]);
  });

  it('names the remedy if SQL must see half of it', async () => {
    await sites.put('a@x', 'b@y');
    const handle = await sites.start({ ...unique, after: withSql });
    await sites.putTogether('a@y', 'b@x');
    expect((await untilFailingAt(handle, 'a')).message).toMatch(/one_domain.*INITIALLY DEFERRED/);
  });

  it('deletes no row that a foreign key references', async () => {
    await sites.put('a@x', 'b@y');
    const handle = await sites.start(unique);
    await rig.sql(`CREATE TABLE note (id text REFERENCES sites_v1.site ON DELETE CASCADE);
      INSERT INTO note VALUES ('a')`);
    await sites.putTogether('a@y', 'b@x');
    await untilFailingAt(handle, 'a');
    expect(await rig.sql('SELECT * FROM note')).toHaveLength(1);
  });
});

describe.each([
  ['an immediate', unique],
  ['a deferred', deferred],
])('a duplicate under %s constraint', (_name, model) => {
  it.each([[['d@z']], [['a@y', 'b@x', 'd@z', 'e@v']]])(
    'names its record in %j, and can be skipped',
    async (written) => {
      await sites.put('a@x', 'b@y', 'c@z');
      const handle = await sites.start(model);
      await sites.putTogether(...written);
      const { lastError, progress } = await untilState(handle, 'failing');
      expect([lastError.record?.id, progress]).toEqual(['d', null]);
      expect(lastError.message).toContain('one_domain');
      await handle.skip(lastError);
      await handle.waitFor(await sites.put('f@w'));
      expect(await sites.rows()).toEqual(['a@x', 'b@y', 'c@z', 'f@w']);
    },
  );
});

describe('in a spread namespace', () => {
  const spread = { namespace: 'spread' };
  const outcomes = async () => {
    const [{ state }] = await rig.sql(
      `SELECT state FROM sites_v1.metad_state WHERE name = 'model'`,
    );
    return JSON.parse(state as string).outcomes;
  };

  it('a records model rebuilds whenever a value changes hands', async () => {
    rig.client = await rig.memory.client('spread');
    await sites.put('a@x', 'b@y');
    const handle = await sites.start(unique, spread);
    for (const swap of [
      ['a@y', 'b@x'],
      ['a@x', 'b@y'],
    ]) {
      await handle.waitFor(await sites.putTogether(...swap), { timeoutMs: 10_000 });
      await untilState(handle, 'following');
      expect(await sites.rows()).toEqual(swap);
    }
    expect(await outcomes()).toHaveLength(3);
  });

  it('a records model rebuilds only once for a real duplicate, which can then be skipped', async () => {
    rig.client = await rig.memory.client('spread');
    await sites.put('a@x');
    const handle = await sites.start(unique, spread);
    await sites.put('b@x');
    await eventually('the rebuild has ended', async () => (await outcomes()).length === 2);
    await handle.skip(await untilFailingAt(handle, 'b'));
    await untilState(handle, 'following');
    expect(await sites.rows()).toEqual(['a@x']);
    expect((await outcomes()).slice(1)).toMatchObject([
      { error: expect.stringContaining('one_domain') },
    ]);
  });

  it('a job of a records model begins again if a value changes hands meanwhile', async () => {
    rig.client = await rig.memory.client('spread');
    await sites.put('a@x', 'b@y');
    let swapping;
    const after = () => (swapping ??= sites.putTogether('a@y', 'b@x'));
    const handle = await rig.start(siteModel({ ...unique, after }), spread);
    await handle.ready({ signal: AbortSignal.timeout(10_000) });
    await untilState(handle, 'following');
    expect(await sites.rows()).toEqual(['a@y', 'b@x']);
  });

  it('a history model warns of its unique constraints', async () => {
    await sites.start({ ...unique, needs: 'history' }, spread);
    expect(rig.warnings).toContainEqual(expect.stringMatching(/"one_domain".*Gather/));
  });
});

it('a records model fails at an event that its kind has gained since its classes were generated', async () => {
  await rig.memory.applyKind({ ...siteKind, ttl: 'optional' });
  await sites.put('a@x');
  const handle = await sites.start({});
  await rig.client.command('PutSite', { site: 'b', domain: 'y', pages: 1, ttlMs: 5_000 });
  await rig.memory.advance(60_000);
  expect((await untilFailingAt(handle, 'b')).message).toMatch(
    /event SiteExpired, which the generated classes lack.*Generate/,
  );
});
