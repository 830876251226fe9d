import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Kvm } from '@nats-io/kv';
import { connect as connectOld, type NatsConnection } from 'nats';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';
import { buildGoReader, missingGo } from './guide-readers.js';
import { JetStreamBrokers } from './jetstream-brokers.js';

// The stock watchers of three clients keep running while an operator recreates their buckets. A watcher
// needs up to 90 seconds to notice that, so all buckets are recreated together.

const SITE = { kind: 'site', key: ['org', 'name'], fields: { cell: { type: 'text' } } };
/** The number of keys that another program puts into each recreated bucket. */
const FOREIGN_KEYS = { empty: 0, filled: 5 };
const BUCKETS = Object.keys(FOREIGN_KEYS);

let brokers: JetStreamBrokers;
let cluster: TestCluster;
let oldConnection: NatsConnection;
const goWatchers: ProcessUnderTest[] = [];
/** Each function returns the revision at which a watcher has received a key. */
const watchers: { bucket: string; client: string; revisionOf: (key: string) => number }[] = [];

async function metactl(line: string): Promise<void> {
  expect(await cluster.metactl(line.split(' '))).toMatchObject({ code: 0 });
}

function follow(bucket: string, client: string, entries): void {
  const revisions = new Map<string, number>();
  watchers.push({ bucket, client, revisionOf: (key) => revisions.get(key) });
  void (async () => {
    for await (const { key, revision } of entries) revisions.set(key, revision);
  })();
}

async function watchWithEveryClient(bucket: string, program: string): Promise<void> {
  follow(bucket, '@nats-io/kv', await (await new Kvm(brokers.nats).open(bucket)).watch());
  follow(bucket, 'nats', await (await oldConnection.jetstream().views.kv(bucket)).watch());
  const go = new ProcessUnderTest(brokers.url, [bucket], {}, program);
  goWatchers.push(go);
  const revisionOf = (key) => Number(new RegExp(`^${key} (\\d+)\\n`, 'm').exec(go.text)?.[1]);
  watchers.push({ bucket, client: 'Go', revisionOf });
}

/** Creates a site, and returns the revision at which each watcher receives it. */
async function deliver(name: string): Promise<number[]> {
  await cluster.client.command('PutSite', { org: 'acme', name, cell: 'eu-1' });
  return Promise.all(
    watchers.map(({ bucket, client, revisionOf }) =>
      eventually(
        `${client} receives ${name} in ${bucket}`,
        () => revisionOf(`acme.${name}`) || null,
      ),
    ),
  );
}

describeWith(missingNatsServer() ?? missingGo(), 'stock watchers', () => {
  beforeAll(async () => {
    brokers = await JetStreamBrokers.start();
    const source = readFileSync(join(import.meta.dirname, 'stock-watcher.go'), 'utf8');
    const building = buildGoReader(brokers.folder, source);
    cluster = await TestCluster.start({ env: { METAD_BUCKET_NATS_URL: brokers.url } });
    oldConnection = await connectOld({ servers: brokers.url });
    await cluster.admin('_any', 'kind.apply', { written: { ...SITE, about: 'Where a site runs' } });
    for (const bucket of BUCKETS) {
      await metactl(`bucket set ${bucket} --kind site -n prod`);
      await watchWithEveryClient(bucket, (await building).program);
    }
  });

  afterAll(async () => {
    await Promise.all(goWatchers.map((watcher) => watcher.kill()));
    await oldConnection?.close();
    await cluster?.close();
    await brokers.close();
  });

  it('receive the next change after remove, a restart, new streams and set', async () => {
    const before = await deliver('first');
    for (const bucket of BUCKETS) await metactl(`bucket remove ${bucket}`);
    await cluster.restart('n1');
    for (const bucket of [...BUCKETS, 'metad_status']) {
      await brokers.manager.streams.delete(`KV_${bucket}`);
      await new Kvm(brokers.nats).create(bucket);
    }
    for (const [bucket, count] of Object.entries(FOREIGN_KEYS)) {
      for (let at = 0; at < count; at += 1) await brokers.put(bucket, `theirs.${at}`, {});
      await metactl(`bucket set ${bucket} --kind site -n prod${count > 0 ? ' --take-over' : ''}`);
    }
    // nats-server 2.9 moves a watcher back to the end of a shorter stream, which would hide the fault.
    for (const bucket of BUCKETS)
      expect((await brokers.entries(bucket))[0].revision).toBeGreaterThan(Math.max(...before));
    expect(await deliver('next')).toHaveLength(3 * BUCKETS.length);
  });
});
