import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import type { MetadClient } from '@metad/client';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer, missingPostgres } from '../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  currentBuild,
  missingHistory,
  releaseNamed,
  type Build,
} from '../../fixtures/releases.js';
import { Cluster, snapshotEntries } from './cluster.js';

// Release 0.9 adds `price` with the default 1 and changes that to 5. The tests run in order.

const { commit } = releaseNamed('0.9');
const missing = missingHistory(commit) ?? missingNatsServer() ?? missingPostgres();
const env = { METAD_PARTITIONS: '1' };
const VERSIONS = `SELECT projection, version FROM projection_version WHERE state = 'live' ORDER BY 1`;

describeWith(missing, 'a version that is older than a default which release 0.9 changed', () => {
  let release: Build;
  let cluster: Cluster;
  let client: MetadClient;
  let at: string;
  let versions: unknown;

  async function apply(price?: number): Promise<void> {
    const fields = {
      pages: { type: 'integer' },
      ...(price && { price: { type: 'integer', default: price } }),
    };
    const declaration = { kind: 'site', about: 'Sites', key: ['name'], fields };
    writeFileSync(join(cluster.nodes.folder, 'kind.json'), JSON.stringify(declaration));
    await cluster.metactl(release, 'kind apply -f kind.json');
  }

  async function restart(settings = {}): Promise<void> {
    await cluster.nodes.stop('n1');
    await cluster.start(currentBuild, { ...env, ...settings });
    client = await cluster.connect(currentBuild);
  }

  /** Makes partition 0 take snapshots, so that a start does not apply the earlier declarations. */
  async function fillSystemLog(): Promise<void> {
    for (let records = 0; records < 3 * snapshotEntries; records += 1)
      await cluster.nodes.admin('n1', 'quota.set', { namespace: 'other', quota: { records } });
  }

  const priceAsOf = async () =>
    (await client.find('GetAsOf', { kind: 'site', id: 'a', at })).item?.data.price;
  const untilSqlShows = (price: number) =>
    eventually(`SQL shows the price ${price}`, async () => {
      const [row] = await cluster.sql(`SELECT DISTINCT price::integer FROM site_as_of('${at}')`);
      return row?.price === price;
    });

  beforeAll(async () => void (release = await buildRelease(commit)), buildTimeoutMs);

  beforeAll(async () => {
    cluster = await Cluster.open(['n1']);
    await cluster.start(release, env);
    client = await cluster.connect(release);
    await apply();
    for (const name of ['a', 'b']) await client.command('PutSite', { name, pages: 10 });
    await apply(1);
    at = new Date().toISOString();
    await eventually('the clock has advanced', () => Date.now() > Date.parse(at));
    await client.command('PatchSite', { name: 'b', pages: 20 });
    await apply(5);
    await untilSqlShows(5);
    await fillSystemLog();
    versions = await cluster.sql(VERSIONS);
  });

  afterAll(() => cluster?.close());

  it('has the first default after the upgrade, without a rebuild', async () => {
    await restart();
    expect(await priceAsOf()).toBe(1);
    await untilSqlShows(1);
    for (const name of ['site', 'history'])
      await cluster.metactl(currentBuild, `projection verify ${name}`);
    expect(await cluster.sql(VERSIONS)).toEqual(versions);
  });

  it('keeps the first default through a change of the layout', async () => {
    await cluster.metactl(currentBuild, 'cluster pause-writes');
    await cluster.metactl(currentBuild, 'backup create backup');
    await cluster.nodes.stop('n1');
    renameSync(cluster.nodes.disk('n1'), cluster.nodes.disk('n1-former'));
    await cluster.sql('DROP SCHEMA metad CASCADE');
    const restore =
      'restore backup --node n1 --members n1 --data-dir n1 --partitions 2 --keep-history';
    expect(await cluster.run(currentBuild.metad, restore.split(' '))).toMatchObject({ code: 0 });
    env.METAD_PARTITIONS = '2';
    await cluster.start(currentBuild, env);
    client = await cluster.connect(currentBuild);
    expect(await priceAsOf()).toBe(1);
    await untilSqlShows(1);
  });

  it('has the current default once the declarations have left the log, but not in an undo', async () => {
    await restart({ METAD_ARCHIVE: 'off' });
    await fillSystemLog();
    await eventually('the first entry of partition 0 has been deleted', async () => {
      const request = { partition: 0, from: 1 };
      const { entries = [] } = await cluster.nodes.admin('n1', 'log.entries', request);
      return entries.length === 0;
    });
    await restart({ METAD_ARCHIVE: 'off' });
    expect(await priceAsOf()).toBe(5);
    const undo = `undo -n prod --since ${at} --apply --yes`;
    const run = await cluster.run(currentBuild.metactl, undo.split(' '));
    expect(JSON.stringify(run)).toMatch(/prod +b .*its earlier value of price is not known/);
    const { items } = await client.query('ListSites', {});
    expect(items.map(({ data }) => data.price)).toEqual([1, 1]);
  });
});
