import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import type { MetadClient } from '@metad/client';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { withClientOptions } from '@metad/metactl/kinds/typescript.js';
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

// Release 0.5 changes two kinds and stores no field history. Both gain `tier`. The kind `pool` then
// drops an unrelated field, and `volume` renames `gb` to `mb`. The tests run in order.

const { commit } = releaseNamed('0.5');
const missing = missingHistory(commit) ?? missingNatsServer() ?? missingPostgres();

const tier = { type: 'text', default: 'basic' };
const note = { type: 'text', optional: true };
const gb = { type: 'integer', default: 1 };
const mb = { type: 'integer', default: 1024 };
const pair = { gb: { ...gb, from: 'self.mb / 1024' }, mb: { ...mb, from: 'self.gb * 1024' } };
const declarationOf = (kind, fields, dropped?) => ({
  kind,
  about: 'Examples',
  key: ['name'],
  fields,
  ...(dropped && { dropped }),
});
const LAST = {
  pool: declarationOf('pool', { tier }, ['note']),
  volume: declarationOf('volume', { mb, tier }, ['gb']),
};
const PRESENTED = {
  pool: { name: 'a', note: 'old', tier: 'basic' },
  volume: { name: 'a', gb: 500, mb: 512_000, tier: 'basic' },
};

describeWith(missing, 'a version that is older than a field which release 0.5 dropped', () => {
  let release: Build;
  let cluster: Cluster;
  let client: MetadClient;
  /** The position before the records were put. */
  let start: string;
  /** A time at which the records had their first version. */
  let at: string;

  async function apply(build: Build, declaration): Promise<void> {
    writeFileSync(join(cluster.nodes.folder, 'kind.json'), JSON.stringify(declaration));
    await cluster.metactl(build, 'kind apply -f kind.json');
  }

  async function moment(): Promise<string> {
    const now = Date.now();
    await eventually('the clock has advanced', () => Date.now() > now);
    return new Date(now).toISOString();
  }

  async function restart(env = {}): Promise<void> {
    await cluster.nodes.stop('n1');
    await cluster.start(currentBuild, env);
    client = await cluster.connect(currentBuild);
  }

  /** Makes partition 0 take snapshots, so that a start does not apply the earlier declarations. */
  async function fillSystemLog(): Promise<void> {
    for (let entry = 0; entry < 3 * snapshotEntries; entry += 1)
      await cluster.nodes.admin('n1', 'quota.set', {
        namespace: 'other',
        quota: { records: entry },
      });
  }

  const readAsOf = async (kind: string, time = at) =>
    (await client.find('GetAsOf', { kind, id: 'a', at: time })).item?.data;

  beforeAll(async () => {
    release = await buildRelease(commit);
  }, buildTimeoutMs);

  beforeAll(async () => {
    cluster = await Cluster.open(['n1']);
    await cluster.start(release, { METAD_PARTITIONS: '1' });
    client = await cluster.connect(release);
    await apply(release, declarationOf('pool', { note }));
    await apply(release, declarationOf('volume', { gb }));
    start = (await client.command('PlaceTenant', { tenantId: 'acme', cell: 'eu' })).position;
    await client.command('PutPool', { name: 'a', note: 'old' });
    await client.command('PutVolume', { name: 'a', gb: 500 });
    at = await moment();
    await client.command('DeletePool', { name: 'a' });
    await client.command('DeleteVolume', { name: 'a' });
  });

  beforeAll(async () => {
    await apply(release, declarationOf('pool', { note, tier }));
    await apply(release, declarationOf('volume', { ...pair, tier }));
    for (const declaration of Object.values(LAST)) await apply(release, declaration);
    await fillSystemLog();
  });

  beforeAll(() => restart({ METAD_PARTITIONS: '1' }));

  afterAll(() => cluster?.close());

  it.each(['pool', 'volume'])('has the later fields in the history of a %s', async (kind) => {
    expect(await readAsOf(kind)).toEqual(PRESENTED[kind]);
    const { items } = await client.query('GetHistory', { kind, id: 'a' });
    expect(items[0].record.data).toEqual(PRESENTED[kind]);
  });

  it.each(['pool', 'volume'])('has the later fields in the events of a %s', async (kind) => {
    const generated = withClientOptions(parseKindDeclaration(LAST[kind], []));
    for await (const message of client.kind(generated).watch({}, { from: start })) {
      expect(message).toMatchObject({ data: PRESENTED[kind], record: { data: PRESENTED[kind] } });
      break;
    }
  });

  it('has the later default in SQL, but none in place of the renamed value', async () => {
    await eventually('the functions follow the field history', async () => {
      expect(await cluster.sql(`SELECT tier FROM pool_as_of('${at}')`)).toEqual([
        { tier: 'basic' },
      ]);
      expect(await cluster.sql(`SELECT mb, tier FROM volume_as_of('${at}')`)).toEqual([
        { mb: null, tier: 'basic' },
      ]);
      return true;
    });
  });

  it('is restored by undo', async () => {
    await cluster.metactl(currentBuild, `undo -n prod --since ${at} --apply --yes`);
    expect((await client.find('GetPool', { name: 'a' })).item?.data).toEqual({
      name: 'a',
      tier: 'basic',
    });
    expect((await client.find('GetVolume', { name: 'a' })).item?.data).toEqual({
      name: 'a',
      mb: 512_000,
      tier: 'basic',
    });
  });

  it('is presented alike if the current code drops the field', async () => {
    await apply(currentBuild, declarationOf('disk', { note }));
    await client.command('PutDisk', { name: 'a', note: 'old' });
    const time = await moment();
    await apply(currentBuild, declarationOf('disk', { tier }, ['note']));
    expect(await readAsOf('disk', time)).toEqual(PRESENTED.pool);
    expect(await cluster.sql(`SELECT tier FROM disk_as_of('${time}')`)).toEqual([
      { tier: 'basic' },
    ]);
  });

  it('keeps its fields after a further change, and after a restore', async () => {
    await apply(currentBuild, declarationOf('volume', { mb, tier, note }, ['gb']));
    await apply(currentBuild, declarationOf('volume', { mb, tier }, ['gb', 'note']));
    expect(await readAsOf('volume')).toEqual(PRESENTED.volume);

    await cluster.metactl(currentBuild, 'backup create backup');
    await cluster.nodes.stop('n1');
    renameSync(cluster.nodes.disk('n1'), cluster.nodes.disk('n1-lost'));
    await cluster.sql('DROP SCHEMA metad CASCADE');
    const restore = 'restore backup --node n1 --members n1 --data-dir n1';
    expect(await cluster.run(currentBuild.metad, restore.split(' '))).toMatchObject({ code: 0 });
    await cluster.start(currentBuild, { METAD_PARTITIONS: '1' });
    client = await cluster.connect(currentBuild);
    for (const kind of ['pool', 'volume']) expect(await readAsOf(kind)).toEqual(PRESENTED[kind]);
  });

  it('gets no default once the earlier declarations have left the log', async () => {
    const env = { METAD_PARTITIONS: '1', METAD_ARCHIVE: 'off' };
    await restart(env);
    await fillSystemLog();
    await eventually('the first entry of partition 0 has been deleted', async () => {
      const { entries = [] } = await cluster.nodes.admin('n1', 'log.entries', {
        partition: 0,
        from: 1,
      });
      return entries.length === 0;
    });
    await restart(env);
    expect(await readAsOf('pool')).toEqual({ name: 'a', note: 'old' });
    expect(await readAsOf('volume')).toEqual({ name: 'a', gb: 500 });
  });
});
