import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { missingGo } from '../../cluster/process/go-build.js';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { DEFAULT_NAMES } from '../../fixtures/broker/test-broker.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { HeldLink } from '../../fixtures/held-link.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';
import { whileStopped } from '../../fixtures/process-under-test.js';
import { GoProbe, PLACEMENT_KIND } from './go-probe.js';

// The tests share one cluster, and run in order.

let folder: string;
let broker: NatsServer;
let link: HeldLink;
let cluster: TestCluster;
let writer: MetadClient<any>;
let go: GoProbe;
/** The inbox of the latest watch of the reader `plain`. */
let inbox: string;

async function startGo(...flags: string[]): Promise<void> {
  await go?.kill();
  go = new GoProbe(folder, broker.url, ['-instance=pod-1', ...flags, 'prod']);
  for (const cache of ['plain', 'bounded'])
    await eventually(`${cache} is live`, async () => (await go.read(`prod/${cache}`)).live);
}

const move = (cell: string, name = 'acme') => writer.command('PutPlacement', { name, cell });
const wait = (options = {}) =>
  writer.waitForReaders('placement', { timeoutMs: patienceMs, expect: ['plain'], ...options });
const listInstances = async () =>
  (await writer.admin('reader.list', {})).items.map(({ instance }) => instance);

async function cellIn(cache: string): Promise<string> {
  const { records, error } = await go.read(`prod/${cache}`);
  return error ?? records['acme'].data['cell'];
}

/** Starts a wait, and returns once only the reader `plain`, in the given state, delays it. */
async function startBlockedWait(state: string) {
  let pending;
  const done = wait({ onProgress: (progress) => (pending = progress.pending) });
  await eventually(`plain is ${state}`, () => {
    expect(pending).toMatchObject([{ reader: 'plain', state }]);
    return true;
  });
  return { done };
}

describeWith(missingGo() ?? missingNatsServer(), 'named Go caches', () => {
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'metad-go-readers-'));
    await GoProbe.build(folder);
    broker = await NatsServer.start({
      name: 'own',
      directory: folder,
      clientPort: await testPort(),
    });
    link = await HeldLink.listen(broker.port);
    cluster = await TestCluster.start({
      nodes: 3,
      partitions: 2,
      broker: { url: broker.url, ...DEFAULT_NAMES, close: () => broker.stop() },
    });
    await cluster.admin('_any', 'kind.apply', { written: PLACEMENT_KIND });
    cluster.nats.subscribe('metad.v1.watch.prod', {
      callback: (_error, message) => {
        const request = message.json<any>();
        if (request.reader?.name === 'plain') inbox = request.inbox;
      },
    });
    writer = await MetadClient.over(cluster.nats, { namespace: 'prod', timeoutMs: patienceMs });
    await startGo();
  });

  afterAll(async () => {
    await go?.kill();
    await writer?.close();
    await (cluster?.close() ?? broker?.stop());
    await link?.close();
    rmSync(folder, { recursive: true, force: true });
  });

  it('have a write when WaitForReaders returns, as does a Node cache', async () => {
    const cache = writer.kind(PLACEMENT_KIND).cache({ reader: 'node' });
    await eventually('all are registered', async () => (await listInstances()).length === 3);
    for (const cell of ['eu-1', 'eu-2', 'eu-3']) {
      expect(await go.read(`prod/move?cell=${cell}`)).toMatchObject({
        position: expect.stringMatching(/^m1\./),
        covered: [
          { reader: 'bounded' },
          { reader: 'node', answered: 1 },
          { reader: 'plain', answered: 1 },
        ],
      });
      expect([cache.get('acme').data.cell, await cellIn('notified')]).toEqual([cell, cell]);
      expect([cell, 'ErrStale']).toContain(await cellIn('bounded'));
    }
    await cache.close();
  });

  it('delay a wait until OnChange has returned', async () => {
    await move('held');
    await eventually('OnChange runs', async () => (await cellIn('plain')) === 'held');
    const { done } = await startBlockedWait('behind');
    await go.read('prod/release');
    await done;
    expect(await cellIn('notified')).toBe('held');
  });

  it('fail their reads and leave the list when the client is closed', async () => {
    await move('eu-4');
    await wait();
    await go.read('prod/close');
    expect([await cellIn('plain'), await cellIn('bounded')]).toEqual(['ErrStale', 'ErrStale']);
    expect(await listInstances()).toEqual([]);
  });

  it('can be read in the first call of OnChange, with a bound', async () => {
    await startGo();
    expect((await go.says(/bounded: error of the first read in OnChange: (.*)\n/))[1]).toBe(
      '<nil>',
    );
    await go.read('prod/close');
  });

  it('delay a wait after a kill, until the bound has passed or a successor has started', async () => {
    await startGo();
    await wait({ expect: ['plain', 'bounded'] });
    await go.kill();
    await move('eu-5');
    const { done } = await startBlockedWait('missing');
    await startGo();
    const [bounded, plain] = (await done).covered;
    expect(bounded.expired).toBeGreaterThan(0);
    expect(plain).toEqual({ reader: 'plain', answered: 1, expired: 0 });
    expect(await cellIn('plain')).toBe('eu-5');
  });

  it.each([
    ['the log', [], /^m1\./],
    ['a snapshot with SkipChanges', ['-skip-changes'], /^snapshot$/],
  ])('catch up from an old file by %s', async (way, flags, from) => {
    await move('eu-6', 'deleted');
    await wait();
    await go.read('prod/close');
    await writer.command('DeletePlacement', { name: 'deleted' });
    await Promise.all(Array.from({ length: 1_200 }, (_, at) => move(`cell-${at}`)));
    await move(way);
    await cluster.settled();
    await startGo(...flags);
    await wait();
    expect((await go.says(/plain: watching on \S+ from (\S+)\n/))[1]).toMatch(from);
    expect((await go.read('prod/notified')).records).toEqual({
      acme: { version: expect.any(Number), data: { name: 'acme', cell: way } },
    });
  });

  it('do not reload from a node that lacks a reported write', async () => {
    await cluster.kill('n3');
    await cluster.launch('n3', { env: { NATS_URL: `nats://127.0.0.1:${link.port}` } }).ready();
    await cluster.settled();
    link.hold();
    await move('eu-7');
    await wait();
    await whileStopped([cluster.node('n1').pid, cluster.node('n2').pid], async () => {
      const since = go.text.length;
      // The restart discards what n3 has missed. The probe waits until the test sees its requests again.
      await whileStopped([go.pid], async () => {
        await broker.restart(500);
        link.heal();
        await eventually('the test has reconnected', () => cluster.nats.flush().then(() => true));
      });
      await go.says(/plain: watching on n3/, since);
      await eventually('n3 fails to serve the reload', () => {
        cluster.nats.publish(inbox, JSON.stringify({ event: 'reset', reason: 'DEFAULTS_CHANGED' }));
        return /DEFAULTS_CHANGED.*plain: the watch ended: NO_LEADER/s.test(go.text.slice(since));
      });
      expect(await cellIn('plain')).toBe('eu-7');
    });
    await move('eu-8');
    await wait();
    expect(await cellIn('notified')).toBe('eu-8');
  });
});
