import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { missingGo } from '../../cluster/process/go-build.js';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { connectTo, DEFAULT_NAMES } from '../../fixtures/broker/test-broker.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';
import { whileStopped } from '../../fixtures/process-under-test.js';
import { GoProbe, PLACEMENT_KIND } from './go-probe.js';

// Each namespace has an account of the same name. Only `service` is configured correctly.

/** The snapshot fills the flow-control window about three times. */
const RECORDS = 1_500;

const account = (name: string, imports = '', exports = '') => `${name} {
  users: [ { user: ${name}, password: secret, permissions: {
    publish: { allow: [ "metad.v1.watch.${name}" ] }
    subscribe: { allow: [ "_INBOX.${name}.>" ] }
    allow_responses: { max: 1, expires: "1m" }
  } } ]
  imports: [ { service: { account: METAD, subject: "metad.v1.watch.${name}" } }, ${imports} ]
  exports: [ ${exports} ]
}`;
const STREAM_ACCOUNTS = ['stream', 'small'];
const streamAccount = (name: string) =>
  account(name, `{ stream: { account: METAD, subject: "_INBOX.${name}.>" } }`);
const ACCOUNTS = `no_auth_user: node
accounts {
  METAD {
    users: [ { user: node, password: secret } ]
    exports: [ { service: "metad.v1.watch.*" }, ${STREAM_ACCOUNTS.map((name) => `{ stream: "_INBOX.${name}.>" }`)} ]
    imports: [ { service: { account: service, subject: "_INBOX.service.>" } } ]
  }
  ${account('service', '', '{ service: "_INBOX.service.>", accounts: [METAD] }')}
  ${STREAM_ACCOUNTS.map(streamAccount).join('\n')}
  ${account('none')}
}`;

let folder: string;
let broker: NatsServer;
let cluster: TestCluster;
const closers: (() => unknown)[] = [];

async function fill(namespace: string, length = RECORDS) {
  const writer = await MetadClient.over(cluster.nats, { namespace, timeoutMs: patienceMs });
  closers.push(() => writer.close());
  const placements = writer.kind(PLACEMENT_KIND);
  const put = (_, at) => placements.put({ name: `c${at}`, cell: 'x'.repeat(250) });
  await Promise.all(Array.from({ length }, put));
  return placements;
}

async function openCaches(namespace: string, { isNamed = false } = {}) {
  const warnings = [];
  const connection = await connectTo(broker.url, { user: namespace, pass: 'secret' });
  const onWarning = ({ message }) => warnings.push(message);
  const client = await MetadClient.over(connection, { namespace, onWarning });
  const url = broker.url.replace('//', `//${namespace}:secret@`);
  const go = new GoProbe(folder, url, [
    '-max-stale=3s',
    ...(isNamed ? ['-instance=go'] : []),
    namespace,
  ]);
  closers.push(
    () => go.kill(),
    () => client.close(),
    () => connection.close(),
  );
  const options = { maxStaleMs: 3_000, ...(isNamed && { reader: 'node' }) };
  return { cache: client.kind(PLACEMENT_KIND).cache(options), go, warnings };
}

async function countWatches(): Promise<number> {
  let count = 0;
  for (const node of cluster.nodes) {
    const metrics = await (await fetch(`${cluster.httpOf(node)}/metrics`)).text();
    count += Number(/^metad_watches\b\S* (\d+)$/m.exec(metrics)[1]);
  }
  return count;
}

describeWith(missingGo() ?? missingNatsServer(), 'Go and Node caches in another account', () => {
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'metad-account-caches-'));
    await GoProbe.build(folder);
    broker = await NatsServer.start({
      name: 'accounts',
      directory: folder,
      clientPort: await testPort(),
      settings: ACCOUNTS,
    });
    cluster = await TestCluster.start({
      nodes: 3,
      broker: { url: broker.url, ...DEFAULT_NAMES, close: () => broker.stop() },
    });
    await cluster.admin('_any', 'kind.apply', { written: PLACEMENT_KIND });
  });

  afterAll(async () => {
    for (const close of closers) await close();
    await (cluster?.close() ?? broker?.stop());
    rmSync(folder, { recursive: true, force: true });
  });

  it('load, are confirmed, fail over and close if their inboxes are exported as a service', async () => {
    const placements = await fill('service');
    const { cache, go, warnings } = await openCaches('service');
    const expectToFollow = async (cell: string) => {
      await placements.put({ name: 'c0', cell });
      await eventually(`both caches have the cell ${cell}`, async () => {
        const { records, live } = await go.read('service/bounded');
        const expected = [true, RECORDS, { name: 'c0', cell }];
        expect([live, Object.keys(records).length, records.c0.data]).toEqual(expected);
        expect([cache.standing().live, cache.size, cache.get('c0').data]).toEqual(expected);
        return true;
      });
    };
    await expectToFollow('first');
    for (const node of cluster.nodes)
      await whileStopped([cluster.node(node).pid], () => expectToFollow(`without-${node}`));
    expect(warnings).toEqual([]);
    expect(go.text).not.toContain('permission denied');
    expect(await countWatches()).toBeGreaterThan(0);
    await Promise.all([cache.close(), go.kill()]);
    await eventually('the nodes have no watches', async () => (await countWatches()) === 0);
  });

  it('are live with a stream import, except while a burst stalls them', async () => {
    const placements = await fill('small', 10);
    const { cache, go, warnings } = await openCaches('small', { isNamed: true });
    const writer = cluster.client.in('small');
    const readLive = async () => [
      cache.standing().live,
      (await go.read('small/plain')).live,
      (await go.read('small/bounded')).live,
    ];
    const untilLive = (live: boolean) =>
      eventually(`live is ${live}`, async () => (await readLive()).every((one) => one === live));
    const expectToFollow = async (cell: string) => {
      const { position } = await placements.put({ name: 'c0', cell });
      await writer.waitForReaders('placement', {
        position,
        expect: ['node', 'plain', 'bounded'],
        timeoutMs: patienceMs,
      });
      await eventually(`the bounded caches have the cell ${cell}`, async () => {
        const { records } = await go.read('small/bounded');
        return cache.get('c0').data.cell === cell && records.c0.data.cell === cell;
      });
    };
    const countInGo = (text: string) => go.text.split(text).length - 1;
    const countWarnings = () => [warnings.length, countInGo('acknowledgements to its node')];

    await eventually('each cache has warned', () => countWarnings().join() === '1,2');
    await untilLive(true);
    await expectToFollow('first');
    await eventually('the nodes have reset the watches', () => countInGo('watching on') >= 4);
    await untilLive(true);
    await expectToFollow('second');
    expect([countWarnings(), go.text.includes('SLOW_CONSUMER')]).toEqual([[1, 2], false]);

    // These changes fill one window and a part of the next. They are sent at once, because a slow machine
    // would not send a window's worth of single changes between two resets of the watch.
    let [written, polls] = [0, 0];
    const put = () => placements.put({ name: `b${(written += 1)}`, cell: 'x'.repeat(250) });
    await eventually('no cache is live', async () => {
      // A reset can still divide a burst between two windows, so the burst is repeated.
      if (polls++ % 300 === 0) await Promise.all(Array.from({ length: 700 }, put));
      return (await readLive()).every((live) => !live);
    });
    await eventually('the bounds have expired', async () => {
      expect(() => cache.size).toThrow('maxStaleMs');
      return (await go.read('small/bounded')).error === 'ErrStale';
    });
    await untilLive(true);
    await expectToFollow('third');
    expect([cache.size, countWarnings()]).toEqual([10 + written, [1, 2]]);
  });

  it('report the cause if their inboxes are imported as a stream, or not at all', async () => {
    await fill('stream');
    const expectCause = async (namespace: string, cause: RegExp) => {
      const { cache, go } = await openCaches(namespace);
      await expect(cache.ready()).rejects.toThrow(cause);
      await go.says(cause);
      expect(await go.read(`${namespace}/plain`)).toEqual({ error: 'ErrNotLoaded', live: false });
    };
    await Promise.all([
      expectCause('stream', /acknowledgements to its node; .* as a service/),
      expectCause('none', /messages to its inbox; .* as a service/),
    ]);
  });
});
