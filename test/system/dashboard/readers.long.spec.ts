import { rmSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { ADMIN_REPLY_SCHEMAS } from '../../../src/admin/reply-schemas.js';
import { DEFAULT_NAMES } from '../../fixtures/broker/test-broker.js';
import { retryMetactl } from '../../fixtures/cli/metactl-retries.js';
import { runMetactl } from '../../fixtures/cli/metactl.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually, pause } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { samplePermissions } from '../../fixtures/secured/sample-configuration.js';
import { TenantBroker } from '../../fixtures/secured/tenant-broker.js';
import { accessibilityFaults } from './accessibility.js';
import { missingChromium, WatchedPage } from './browser.js';
import { asOperator, tokens, writeTokensFile } from './tokens.js';

const WARNING = '1 named reader has been behind or missing for over 30 s';
/** The reader billing reports a failure, for which a wait would otherwise continue. */
const WAIT_DESPITE_FAILURES = 'reader wait tenant -n acme --allow-failures';
let folder, broker, cluster, billing, gateway, gatewayConnection;

const metactl = (user, line) =>
  retryMetactl(line.split(' '), (args) =>
    runMetactl(broker.urlOf(user), args, { METAD_INBOX_PREFIX: '_INBOX.{namespace}' }),
  );
const place = (cell) => billing.command('PlaceTenant', { tenantId: 'a', cell });

/** Repeats a wait until a node has answered within its timeout. */
const timeOut = (flags) =>
  eventually('the wait times out', async () => {
    const run = await metactl('acme', `reader wait tenant ${flags} --timeout 2s`);
    return run.code !== 5 && run;
  });

describeWith(missingChromium() ?? missingNatsServer(), 'named readers', () => {
  beforeAll(async () => {
    const tokensFile = writeTokensFile();
    folder = tokensFile.folder;
    const role = samplePermissions('user: "jobs"').replace('"metad.v1.admin.*.reader.list",', '');
    const user = `{ user: jobs07, password: jobs07-password, permissions: ${role} }`;
    broker = await TenantBroker.start(folder, {
      jetstream: true,
      edit: (text) => text.replace('users = [', `users = [\n${user}`),
    });
    cluster = await TestCluster.start({
      nodes: 3,
      broker: { url: broker.env.NATS_URL, ...DEFAULT_NAMES, close: () => broker.stop() },
      login: { user: 'admin', pass: 'admin-password', inboxPrefix: '_INBOX._all' },
      env: { ...broker.env, METAD_HTTP_TOKENS_FILE: tokensFile.file },
    });
    gatewayConnection = await broker.connect('acme');
    gateway = await MetadClient.over(gatewayConnection, { namespace: 'acme', onWarning() {} });
    billing = await MetadClient.over(await broker.connect('acme'), { namespace: 'acme' });
  });
  afterAll(async () => {
    await Promise.all([billing?.close(), gateway?.close()]);
    await cluster?.close();
    rmSync(folder, { recursive: true, force: true });
  });

  it('are not assumed by a wait that finds none', async () => {
    expect(await metactl('acme', 'reader wait tenant -n acme')).toMatchObject({
      code: 0,
      out: '',
      err: expect.stringContaining('covered none'),
    });
    expect(await timeOut('-n acme --expect billing --expect gateway')).toMatchObject({
      code: 7,
      err: expect.stringContaining('no reader is registered as billing or gateway'),
    });
  });

  it.each([
    ['acme', 'wait tenat -n acme', 4, 'did you mean tenant?'],
    ['acme', 'wait tenant -n acme --position 7', 4, 'position'],
    ['acme', 'wait tenant -n acme --expect a,', 1, 'not a valid reader name'],
    ['acme', 'wait tenant -n bolt --timeout 20s', 3, 'bolt'],
    ['acme', 'list -n acme', 3, 'permi'],
    ['ops', 'list tenat', 1, 'UNKNOWN_KIND'],
    ['ops', 'forget nobody -n acme', 4, 'has no reader nobody'],
  ])('%s cannot run reader %s', async (user, line, code, text) => {
    const run = await metactl(user, `reader ${line}`);
    expect(run).toMatchObject({ code, err: expect.stringContaining(text) });
  });

  it('are awaited with the role of a service', async () => {
    const onChange = () => Promise.reject(new Error('<b>no reload</b>'));
    await billing
      .cache('tenant', { reader: 'billing', maxStaleMs: 60_000, onChange, onError() {} })
      .ready();
    await gateway.cache('tenant', { reader: 'gateway', instance: 'pod-7', onError() {} }).ready();
    await billing.cache('tenant').ready();
    const { position } = await place('eu-1');
    const line = `reader wait tenant -n acme --position ${position} --expect billing,gateway --assume-bound 1m --allow-failures`;
    expect(await metactl('acme', line)).toMatchObject({
      code: 0,
      out: expect.stringContaining('billing: 1 answered\ngateway: 1 answered\n'),
      err: expect.stringContaining('watches without a name are not covered: 1'),
    });
    expect((await metactl('jobs07', 'check health')).out).not.toContain('reader');
  });

  it('register again if they are forgotten while connected', async () => {
    expect((await metactl('ops', 'reader forget gateway -n acme')).out).toContain('removed: 1');
    expect((await metactl('ops', 'reader forget billing -n acme')).out).toContain('passed: 1');
    const wait = await metactl(
      'acme',
      'reader wait tenant -n acme --expect gateway --allow-failures -o json',
    );
    expect(JSON.parse(wait.out)).toMatchObject({ done: true, covered: [{}, { answered: 1 }] });
  });

  it('are named by the wait, the list, the health check and a metric when they are lost', async () => {
    await gatewayConnection.close();
    await place('eu-2');
    expect(await timeOut('-n acme')).toMatchObject({
      code: 7,
      err: expect.stringContaining('gateway pod-7/'),
    });
    await eventually('the metric exceeds the limit', async () => {
      const read = async (node) =>
        (await fetch(`${cluster.httpOf(node)}/metrics`, { headers: asOperator })).text();
      const text = (await Promise.all(cluster.nodes.map(read))).join('\n');
      await pause(1_000);
      return Number(/^metad_reader_behind_seconds.*"gateway".* (\S+)$/m.exec(text)?.[1]) > 30;
    });
    const check = (user) =>
      eventually('the check warns', async () => {
        const { code, out } = await metactl(user, 'check health');
        return code === 0 && out.includes(WARNING) && out;
      });
    expect(await check('jobs')).toMatch(/gateway pod-7\/\w+ of tenant in acme/);
    expect(await check('jobs07')).not.toContain('gateway');
    expect((await metactl('ops', 'reader list tenants')).out).toMatch(
      /^acme +gateway +pod-7\/\w+ +tenant +(behind|missing) .*\nacme +billing /m,
    );
  });

  it.each(['reader', 'operator'])('are shown in the dashboard of the role %s', async (role) => {
    const desk = await WatchedPage.open(cluster.httpOf('n1'), { token: tokens[role] });
    const page = await desk.show('overview');
    const problem = page.locator('.problems li', { hasText: WARNING });
    await problem.waitFor();
    expect(await page.locator('h1').textContent()).toBe('Serving, with warnings');
    expect(await page.content()).not.toContain('gateway');
    await problem.locator('a').click();
    await page.getByText(role === 'reader' ? 'requires an operator’s token' : 'gateway').waitFor();
    if (role === 'operator') await page.getByText('a: <b>no reload</b>').waitFor();
    expect(await accessibilityFaults(page)).toEqual([]);
    await page.setViewportSize({ width: 360, height: 760 });
    expect(await page.locator('.rail').evaluate((rail) => rail.scrollWidth)).toBe(360);
    expect(desk.faults).toEqual([]);
    await desk.close();
  });

  it('no longer cause a warning or delay a wait once they are forgotten', async () => {
    await eventually('the nodes have ended the watch', async () => {
      const reply = await cluster.admin('_any', 'reader.list');
      return ADMIN_REPLY_SCHEMAS['reader.list'].parse(reply).items[0]?.state === 'missing';
    });
    expect(await metactl('ops', 'reader forget gateway pod-7 -n acme')).toMatchObject({ code: 0 });
    expect(await metactl('acme', WAIT_DESPITE_FAILURES)).toMatchObject({ code: 0 });
    expect((await metactl('jobs', 'check health')).out).not.toContain('reader');
  });

  it('appear in the log, and are named only in its dump', async () => {
    const read = (partition) => cluster.admin('n3', 'log.read', { partition, from: 1 });
    const entries = (await Promise.all([1, 2].map(read))).flatMap(({ items }) => items);
    expect(entries).toContainEqual(expect.objectContaining({ type: 'readers', namespace: 'acme' }));
    expect(JSON.stringify(entries)).not.toContain('gateway');
    await cluster.stop('n3');
    const { out } = await cluster.metactl(['log', 'dump', cluster.disk('n3')]);
    expect(out).toMatch(/"type":"readers".*"name":"gateway"/);
  });

  it('are awaited with a warning of silent nodes and of buckets', async () => {
    await metactl('ops', 'bucket set sites --kind tenant -n acme');
    expect(await metactl('acme', WAIT_DESPITE_FAILURES)).toMatchObject({
      code: 0,
      err: expect.stringMatching(/n3 did not answer.*\n.*buckets are not covered: sites/),
    });
  });
});
