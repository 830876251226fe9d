import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { MetadClient, type CallReport } from '@metad/client';
import { nkeyAuthenticator } from '@nats-io/transport-node';
import { startMetactl, type RunningMetactl } from '../../fixtures/cli/metactl.js';
import { TestNode } from '../../fixtures/cluster/test-node.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer, missingProgram } from '../../fixtures/needs.js';
import { startGeneratedBroker } from '../../fixtures/secured/generated-broker.js';
import { GoProbe, PLACEMENT_KIND } from '../go/go-probe.js';

const SERVICE = { METAD_BROKER_ROLE: 'service', METAD_NAMESPACE: 'prod' };
const options = { namespace: 'prod', timeoutMs: patienceMs };

let folder: string;
let broker: Awaited<ReturnType<typeof startGeneratedBroker>>;
let node: TestNode;
let url: string;
let seenViolations = 0;

/** Returns the violations that the broker has logged since the previous call. */
function newViolations(): string[] {
  const all = readFileSync(join(folder, 'nats.log'), 'utf8').match(/\w+ Violation.*/g) ?? [];
  const added = all.slice(seenViolations);
  seenViolations = all.length;
  return added;
}

async function expectSuccess({ ended }: RunningMetactl): Promise<void> {
  const { code, err } = await ended;
  expect(code === 0 ? 'success' : err).toBe('success');
}

function connectAdmin(more = {}) {
  const nats = { authenticator: nkeyAuthenticator(readFileSync(broker.seedFile('admin'))) };
  return MetadClient.connect({ ...options, servers: broker.server.url, nats, ...more });
}

describeWith(missingNatsServer() ?? missingProgram('go'), 'the service role of metad init', () => {
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'metad-service-role-'));
    broker = await startGeneratedBroker(folder);
    url = broker.server.url.replace('//', '//app:app-password@');
    node = await TestNode.start(folder, {
      NATS_URL: broker.server.url,
      NATS_NKEY: broker.seedFile('node'),
      METAD_INBOX_PREFIX: '_INBOX.{namespace}',
    });
    writeFileSync(join(folder, 'kind.json'), JSON.stringify(PLACEMENT_KIND));
    const apply = ['kind', 'apply', '-f', join(folder, 'kind.json')];
    const admin = { NATS_NKEY: broker.seedFile('admin') };
    await expectSuccess(startMetactl(broker.server.url, apply, admin));
  });
  afterEach(() => void jest.restoreAllMocks());
  afterAll(async () => {
    await node.stop();
    await broker.server.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  it('is not violated by the Node client', async () => {
    jest.replaceProperty(process, 'env', { ...process.env, ...SERVICE });
    const client = await MetadClient.connect({ ...options, servers: url });
    try {
      const cache = client.cache('placement');
      await cache.ready();
      const put = (cell: string) => client.command('PutPlacement', { name: 'a', cell });
      await Promise.all([put('one'), put('two')]);
      await client.transaction([{ command: 'PutPlacement', data: { name: 'b', cell: 'one' } }]);
      expect((await client.query('GetPlacement', { name: 'a' })).item.data.cell).toBe('two');
      await eventually('the cache has both records', () => cache.size === 2);
      await (await client.lock('leader')).release();
    } finally {
      await client.close();
    }
    expect(newViolations()).toEqual([]);
  });

  it('is not violated by the Go module', async () => {
    await GoProbe.build(folder);
    const probe = new GoProbe(folder, url, ['-instance=one', 'prod']);
    await eventually(
      'the caches are live',
      async () => (await probe.read('prod/bounded')).live,
    ).finally(() => probe.stop());
    expect(newViolations()).toEqual([]);
  });

  it('is not violated by metactl', async () => {
    const lines = join(folder, 'lines.jsonl');
    const line = { command: 'PutPlacement', data: { name: 'c', cell: 'one' } };
    writeFileSync(lines, `${JSON.stringify(line)}\n`);
    for (const args of [
      ['cmd', 'PutPlacement', '--set', 'name=d', '--set', 'cell=one'],
      ['cmd', 'PlaceTenant', '--set', 'tenantId=acme', '--set', 'cell=one'],
      ['get', 'tenant', 'acme'],
      ['query', 'GetPlacement', '--where', 'name=d'],
      ['delete', 'tenant', 'acme'],
      ['import', lines],
    ]) {
      await expectSuccess(startMetactl(url, args, SERVICE));
    }
    const { code, err } = await startMetactl(url, ['get', 'placement', 'd'], SERVICE).ended;
    expect(err).toMatch(/role service.*may not publish to metad\.v1\.admin\..*\n.*metactl query/);
    expect(code).toBe(3);
    await startMetactl(url, ['reader', 'wait', 'placement', '--timeout', '1'], SERVICE).ended;
    await startMetactl(url, ['undo', '--since', '1h'], SERVICE).ended;
    expect(newViolations()).toEqual([]);
  });

  describe.each([
    ['kind apply', () => ['-f', join(folder, 'kind.json')]],
    ['apply', () => ['-f', join(folder, 'kind.json')]],
    ['diff', () => ['-f', join(folder, 'kind.json')]],
    ['node list', () => []],
    ['node wait', () => []],
    ['reader list', () => []],
  ])('and the administrative command %s', (words, flags) => {
    const start = (env) => startMetactl(url, [...words.split(' '), ...flags()], env);

    it("succeeds with the application's variables and the administrator's key", async () => {
      await expectSuccess(start({ ...SERVICE, NATS_NKEY: broker.seedFile('admin') }));
      expect(newViolations()).toEqual([]);
    });

    it('is denied by the broker to a service', async () => {
      const { code, err } = await start(SERVICE).ended;
      expect(err).toMatch(/the broker does not permit this user[^]*broker role Admin/);
      expect(code).toBe(3);
      expect(newViolations()).not.toEqual([]);
    });
  });

  it.each([
    ['by default', {}, {}],
    ['if its option overrides the variable', SERVICE, { routing: 'leader' }],
  ])('leaves the leaders to a client with all permissions %s', async (_when, env, more) => {
    jest.replaceProperty(process, 'env', { ...process.env, ...env });
    const calls: CallReport[] = [];
    const client = await connectAdmin({ ...more, onCall: (call) => calls.push(call) });
    await eventually('a command goes to its leader', async () => {
      await client.command('PlaceTenant', { tenantId: 'bolt', cell: 'one' });
      return calls.at(-1)?.partition !== null;
    }).finally(() => client.close());
    expect(newViolations()).toEqual([]);
  });
});
