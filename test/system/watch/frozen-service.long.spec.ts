import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { connectionBytesMax } from '@metad/reads';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { DEFAULT_NAMES } from '../../fixtures/broker/test-broker.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';
import { ProcessUnderTest, whileStopped } from '../../fixtures/process-under-test.js';

const SITE_KIND = {
  kind: 'site',
  about: 'A site',
  key: ['name'],
  fields: { note: { type: 'text', maxLength: 4_096 } },
};
/** These records fill the window of each of the 200 watches, which would add up to 50 MiB. */
const records = 64;

const ACCOUNTS = `no_auth_user: node
accounts {
  METAD { users: [ { user: node, password: node } ]
    exports: [ { service: "metad.v1.watch.>" } ]
    imports: [ { service: { account: APPS, subject: "_INBOX_service.>" } } ] }
  APPS { users: [ { user: app, password: app } ]
    exports: [ { service: "_INBOX_service.>" } ]
    imports: [ { service: { account: METAD, subject: "metad.v1.watch.>" } } ] }
}`;

let folder: string;
let monitorPort: number;
let cluster: TestCluster;
let service: ProcessUnderTest;

/** Returns the bytes that the broker has accepted for the service, whether it has written them or not. */
async function readBytesToService(): Promise<number> {
  const response = await fetch(`http://127.0.0.1:${monitorPort}/connz`);
  const { connections } = await response.json();
  return connections.find(({ name }) => name === 'many-caches').out_bytes;
}

const testService = (user: string) => () => {
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'metad-frozen-service-'));
    monitorPort = await testPort();
    const broker = await NatsServer.start({
      name: 'own',
      directory: folder,
      clientPort: await testPort(),
      // The broker's default, and the debug log, in which the broker reports stalls.
      settings: `max_pending: 64MB\n${ACCOUNTS}`,
      flags: ['-D', '-m', String(monitorPort)],
    });
    cluster = await TestCluster.start({
      broker: { url: broker.url, ...DEFAULT_NAMES, close: () => broker.stop() },
    });
    await cluster.admin('_any', 'kind.apply', { written: SITE_KIND });
    const program = join(import.meta.dirname, 'many-caches.mjs');
    service = new ProcessUnderTest(program, [], { NATS_URL: broker.url, NATS_USER: user });
    await service.says(/all caches have 0 records/);
  });

  afterAll(async () => {
    await service?.kill();
    await cluster?.close();
    await rm(folder, { recursive: true, force: true });
  });

  it('neither fills the broker nor delays another cache, and catches up', async () => {
    const cache = cluster.client.cache('site' as never);
    await cache.ready();
    await whileStopped([service.pid], async () => {
      const before = await readBytesToService();
      for (let at = 0; at < records; at += 1)
        await cluster.client.command('PutSite', { name: `s${at}`, note: 'x'.repeat(4_096) });
      await eventually('the other cache has all records', () => cache.size === records);
      // Heartbeats and progress messages add to the window, and so does a second one after 15 s.
      expect((await readBytesToService()) - before).toBeLessThan(3 * connectionBytesMax);
    });
    await service.says(new RegExp(`all caches have ${records} records`));
    const log = await readFile(join(folder, 'own.log'), 'utf8');
    expect(log).toContain('[DBG]');
    expect(log).not.toMatch(/producer stall|slow consumer/i);
  });
};

const title = 'a frozen service with 200 caches on one connection';
describeWith(missingNatsServer(), title, testService('node'));
describeWith(missingNatsServer(), `${title} in another account`, testService('app'));
