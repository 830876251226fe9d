import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { buildGoProgram, missingGo } from '../../cluster/process/go-build.js';
import { startOwnBroker } from '../../fixtures/broker/test-broker.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { TestNode } from '../../fixtures/cluster/test-node.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';
import { TenantBroker } from '../../fixtures/secured/tenant-broker.js';
import { GoProbe, PLACEMENT_KIND } from './go-probe.js';

const guidePath = join(import.meta.dirname, '../../../docs/guides/go.md');
const [, service = ''] = /^```go\n([^]*?)^```$/m.exec(readFileSync(guidePath, 'utf8')) ?? [];

let folder: string;
const closers: (() => unknown)[] = [];

const applyKind = (node: TestNode, written: object) =>
  eventually('the kind is applied', async () => {
    const response = await fetch(`${node.http}/api/v1/admin/_any/kind/apply`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ written }),
    });
    return response.ok;
  });

describeWith(missingGo() ?? missingNatsServer(), 'the Go module', () => {
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'metad-go-guide-'));
  });

  afterAll(async () => {
    for (const close of closers.reverse()) await close();
    rmSync(folder, { recursive: true, force: true });
  });

  describe('in the service of the guide', () => {
    it('needs at most 60 lines', () => {
      expect(service).toContain('func main()');
      expect(service.trimEnd().split('\n').length).toBeLessThanOrEqual(60);
    });

    it('keeps a copy, reacts to changes, and tells "not loaded" from "absent"', async () => {
      const [source, binary] = [join(folder, 'source'), join(folder, 'service')];
      mkdirSync(source);
      writeFileSync(join(source, 'main.go'), service);
      await buildGoProgram(source, binary);
      const cluster = await TestCluster.open({ broker: await startOwnBroker() });
      closers.push(() => cluster.close());

      const ADDRESS = `127.0.0.1:${await testPort()}`;
      const env = { NATS_URL: cluster.broker.url, ADDRESS };
      const running = new ProcessUnderTest('', [], env, binary);
      closers.push(() => running.kill());
      const answers = (tenant: string, expected: RegExp) =>
        eventually(`the answer for ${tenant} matches ${expected}`, async () => {
          const response = await fetch(`http://${ADDRESS}/${tenant}`);
          expect(`${response.status} ${await response.text()}`).toMatch(expected);
          return true;
        });
      await answers('acme', /^503 the cache has not loaded/);

      await cluster.start('n1');
      await applyKind(cluster.node('n1'), PLACEMENT_KIND);
      await answers('acme', /^404 /);
      for (const cell of ['eu-1', 'eu-2']) {
        await cluster.client.command('PutPlacement', { name: 'acme', cell });
        await running.says(new RegExp(`acme is in ${cell}\n`));
        await answers('acme', new RegExp(`^200 ${cell}\n`));
      }
      await cluster.client.command('DeletePlacement', { name: 'acme' });
      await running.says(/acme was removed\n/);
      await answers('acme', /^404 /);

      await cluster.kill('n1');
      await answers('acme', /^503 the cache may be stale/);
    });
  });

  it('works with the documented role of a router, which has access to one kind', async () => {
    await GoProbe.build(folder);
    const broker = await TenantBroker.start(folder);
    closers.push(() => broker.stop());
    const node = new TestNode(folder, { ...broker.env, METAD_WATCH_KINDS: 'on' });
    closers.push(() => node.kill());
    await node.ready();
    await applyKind(node, PLACEMENT_KIND);
    const options = { namespace: 'acme', timeoutMs: patienceMs };
    const writer: MetadClient<any> = await MetadClient.over(await broker.connect('acme'), options);
    closers.push(() => writer.close());

    const url = broker.env['NATS_URL'].replace('//', '//router:router-password@');
    const go = new GoProbe(folder, url, ['-inbox-prefix=_INBOX.acme.router', 'acme']);
    closers.push(() => go.kill());
    await eventually('the cache is live', async () => (await go.read('acme/plain')).live);
    // These are more changes than a node sends without an acknowledgement.
    const names = Array.from({ length: 300 }, (_, at) => `c${at}`);
    await Promise.all(names.map((name) => writer.command('PutPlacement', { name, cell: 'eu' })));
    await eventually('the bounded cache has all placements', async () => {
      const { records = {} } = await go.read('acme/bounded');
      return Object.keys(records).length === names.length;
    });
    expect(go.text).not.toContain('denied');

    const lookUp = (kind, name) => go.read(`acme/lookup?kind=${kind}&name=${name}`);
    expect((await lookUp('placement', 'c1')).records).toMatchObject({
      c1: { data: { cell: 'eu' } },
    });
    expect((await lookUp('placement', 'missing')).error).toBe('ErrNotFound');
    expect((await lookUp('customer', 'c1')).error).toBe('ErrPermissionDenied');
  });
});
