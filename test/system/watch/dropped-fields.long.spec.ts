import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { missingGo } from '../../cluster/process/go-build.js';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { DEFAULT_NAMES } from '../../fixtures/broker/test-broker.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';
import { GoProbe, PLACEMENT_KIND } from '../go/go-probe.js';

// The tests share one node, and run in order.

const PAIRED = {
  ...PLACEMENT_KIND,
  fields: { cell: { type: 'text', from: 'self.zone' }, zone: { type: 'text', from: 'self.cell' } },
};
const RENAMED = { ...PLACEMENT_KIND, fields: { zone: { type: 'text' } }, dropped: ['cell'] };
const REJECTION = 'filter.cell is not a field of placement';
const filter = { cell: 'eu' };

let folder: string;
let cluster: TestCluster;
let client: MetadClient<any>;
let go: GoProbe;
const warnings: string[] = [];

async function applyKind(written: object) {
  const file = join(folder, 'kind.json');
  await writeFile(file, JSON.stringify(written));
  return cluster.metactl(['kind', 'apply', '-f', file]);
}

async function startGo(): Promise<void> {
  await go?.kill();
  go = new GoProbe(folder, cluster.broker.url, [`-filter=${JSON.stringify(filter)}`, 'prod']);
}

const openPersisted = () =>
  client.cache('placement', { filter, persist: join(folder, 'node.cache') });

async function readGo() {
  const { records = {}, live } = await go.read('prod/plain');
  return { ids: Object.keys(records), live };
}

describeWith(missingGo() ?? missingNatsServer(), 'a rename of the field of a filter', () => {
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'metad-dropped-fields-'));
    await GoProbe.build(folder);
    const clientPort = await testPort();
    const broker = await NatsServer.start({
      name: 'own',
      directory: folder,
      clientPort,
      jetstream: true,
    });
    cluster = await TestCluster.start({
      broker: { url: broker.url, ...DEFAULT_NAMES, close: () => broker.stop() },
    });
    const onWarning = ({ code }) => warnings.push(code);
    client = await MetadClient.over(cluster.nats, { namespace: 'prod', onWarning });
    await cluster.admin('_any', 'kind.apply', { written: PLACEMENT_KIND });
    await cluster.client.command('PutPlacement', { name: 'acme', cell: 'eu' });
    await cluster.client.command('PutPlacement', { name: 'zeta', cell: 'us' });
    await cluster.admin('_any', 'kind.apply', { written: PAIRED });
  });

  afterAll(async () => {
    await go?.kill();
    await client?.close();
    await cluster?.close();
    await rm(folder, { recursive: true, force: true });
  });

  it('is rejected while a bucket has the filter', async () => {
    const bucket = { name: 'eu', namespace: 'prod', kind: 'placement', where: filter, replicas: 1 };
    expect(await cluster.admin('_any', 'bucket.set', bucket)).not.toHaveProperty('error');
    expect((await applyKind(RENAMED)).err).toContain('the bucket eu has a condition on cell');
    expect(await cluster.admin('_any', 'bucket.remove', { name: 'eu' })).not.toHaveProperty(
      'error',
    );
    await eventually("the bucket's watches have ended", async () =>
      /^metad_watches(\{.*\})? 0$/m.test(
        await (await fetch(`${cluster.httpOf('n1')}/metrics`)).text(),
      ),
    );
  });

  it('is announced, and leaves the caches with their records but not live', async () => {
    const errors: string[] = [];
    const onError = ({ message }) => errors.push(message);
    const caches = [client.cache('placement', { filter, onError }), openPersisted()];
    for (const cache of caches) await cache.ready();
    await startGo();
    for (const name of ['plain', 'bounded'])
      await eventually('Go is live', async () => (await go.read(`prod/${name}`)).live);
    const url = `${cluster.httpOf('n1')}/api/v1/watch/prod?filter={"kind":"placement"}&cell=eu`;
    const stream = await fetch(url);

    const { code, err } = await applyKind(RENAMED);
    expect(code).toBe(0);
    expect(err).toContain(
      `warning: 5 open watches or caches of placement in prod will stop receiving changes: ${REJECTION}`,
    );

    await eventually(
      'the caches are rejected',
      () => warnings.length > 0 && caches.every((one) => !one.standing().live),
    );
    expect([errors, warnings]).toEqual([[], ['WATCH_REJECTED']]);
    for (const cache of caches) expect([cache.size, cache.standing().live]).toEqual([1, false]);
    await go.says(new RegExp(`plain: .*${REJECTION}`));
    expect(await readGo()).toEqual({ ids: ['acme'], live: false });
    const events = await stream.text();
    expect(events).toContain('"reason":"FILTER_INVALID"');
    expect(events).not.toContain('event: change');
    expect((await fetch(url)).status).toBe(400);
    for (const cache of caches) await cache.close();
  });

  it('lets a cache start from its file, and follow again once the field is back', async () => {
    const cache = openPersisted();
    await cache.ready();
    expect([cache.size, cache.standing().live]).toEqual([1, false]);
    await cluster.client.command('PutPlacement', { name: 'beta', zone: 'eu' });
    const { cell, zone } = PAIRED.fields;
    const { code, err } = await applyKind({ ...PAIRED, fields: { zone, cell } });
    expect({ code, err }).toEqual({ code: 0, err: expect.any(String) });
    await eventually('the cache is live', () => cache.standing().live && cache.size === 2);
    await eventually('Go is live', async () => {
      const { ids, live } = await readGo();
      return live && ids.length === 2;
    });
  });
});
