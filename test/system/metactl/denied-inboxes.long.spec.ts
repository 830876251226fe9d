import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { runMetactl, startMetactl } from '../../fixtures/cli/metactl.js';
import { TestNode } from '../../fixtures/cluster/test-node.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import {
  readBrokerFileOfRelease08,
  startGeneratedBroker,
} from '../../fixtures/secured/generated-broker.js';

const NKEYS = /U[A-Z2-7]{55}/g;
const PLACE_TENANT = 'cmd PlaceTenant -n prod --set tenantId=acme --set cell=one';
/** With this prefix, the user `admin` may send every request but receives no reply. */
const DENIED_PREFIX = { NATS_INBOX_PREFIX: 'replies.{namespace}' };

let folder: string;
let broker: Awaited<ReturnType<typeof startGeneratedBroker>>;
let node: TestNode;
let generated: string;

const readLog = () => readFileSync(join(folder, 'nats.log'), 'utf8');
const loginOf = (user: string) => ({ NATS_NKEY: broker.seedFile(user) });
const nodeSettings = () => ({
  ...loginOf('node'),
  METAD_NODE: 'n1',
  METAD_INBOX_PREFIX: '_INBOX.{namespace}',
});
/** The mirror needs the address of a source, which it does not reach before the denial. */
const wordsOf = (line: string) =>
  line
    .replaceAll('~', folder)
    .replace('{broker}', broker.server.url.replace('nats:', 'http:'))
    .split(' ');
const metactl = (line: string, env: NodeJS.ProcessEnv) =>
  runMetactl(broker.server.url, wordsOf(line), env);

async function reload(text: string): Promise<void> {
  const file = join(folder, 'generated.conf');
  if (readFileSync(file, 'utf8') === text) return;
  const countReloads = () => readLog().split('Reloaded server').length;
  const before = countReloads();
  writeFileSync(file, text);
  broker.server.signal('SIGHUP');
  await eventually('the broker has reloaded', () => countReloads() > before);
}

function fileOfRelease08(): string {
  const keys = generated.match(NKEYS);
  return readBrokerFileOfRelease08().text.replace(NKEYS, () => keys.shift());
}

describeWith(missingNatsServer(), 'metactl under the roles of metad init', () => {
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'metad-inboxes-'));
    broker = await startGeneratedBroker(folder);
    generated = readFileSync(join(folder, 'generated.conf'), 'utf8');
    const settings = { ...nodeSettings(), NATS_URL: broker.server.url };
    node = await TestNode.start(folder, { ...settings, METAD_NODE_SECRET: 's'.repeat(32) });
    const data = { tenantId: 'acme', cell: 'one' };
    writeFileSync(join(folder, 'lines.jsonl'), JSON.stringify({ command: 'PlaceTenant', data }));
    writeFileSync(join(folder, 'acme.json'), JSON.stringify({ kind: 'tenant', data }));
    const rule = { keys: '/{tenantId}', put: 'PlaceTenant', remove: 'EvictTenant' };
    writeFileSync(join(folder, 'map.json'), JSON.stringify([{ ...rule, fields: { cell: '.' } }]));
  });
  afterEach(() => reload(generated));
  afterAll(async () => {
    await node?.stop();
    await broker.server.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  it.each([
    ['this build', () => generated],
    ['release 0.8', fileOfRelease08],
  ])("administers the cluster with a node's settings and the roles of %s", async (_, file) => {
    await reload(file());
    const logged = readLog().length;
    for (const line of [
      'cluster status',
      'node wait',
      'member list',
      'cluster pause-writes',
      'cluster resume-writes',
      'backup create ~/backup',
    ]) {
      const { code, err } = await metactl(line, nodeSettings());
      expect(code === 0 ? line : err).toBe(line);
    }
    expect((await metactl('member replace n9', nodeSettings())).err).toMatch(/^metactl: [A-Z_]+: /);
    expect(readLog().slice(logged)).not.toContain('Violation');
  });

  it("uses an operator's inboxes if only the login differs from a node's settings", async () => {
    const run = await metactl('member list', { ...nodeSettings(), ...loginOf('admin') });
    expect(run).toMatchObject({ code: 0, out: expect.stringContaining('n1') });
  });

  it("says that a node's login has no access to records", async () => {
    const { code, err } = await metactl('get tenant acme -n prod', nodeSettings());
    expect(err).toMatch(/subscribe to _INBOX\.prod\.>.*\n.*node's login.*role Admin/);
    expect(code).toBe(3);
  });

  it.each([
    ['cluster pause-writes', '_all'],
    ['cluster status', '_all'],
    ['check health', '_all'],
    ['check digest --retries 2', '_all'],
    ['node wait', '_all'],
    ['backup create ~/denied --retries 2', '_all'],
    ['get tenant acme -n prod', 'prod'],
    ['watch -n prod', 'prod'],
    ['wait tenant acme -n prod --for delete', 'prod'],
    ['lock leader -n prod --timeout 1m -- true', 'prod'],
    ['mirror etcd {broker} -n prod --map ~/map.json', 'prod'],
    ['apply -n prod -f ~/acme.json', 'prod'],
    ['import ~/lines.jsonl -n prod', 'prod'],
    [PLACE_TENANT, 'prod'],
  ])('names the denied inbox of %s', async (line, namespace) => {
    const { code, err } = await metactl(line, { ...loginOf('admin'), ...DENIED_PREFIX });
    expect(err).toContain(`subscribe to replies.${namespace}.>`);
    expect(err).toContain('NATS_INBOX_PREFIX');
    expect(code).toBe(3);
  });

  it('sends no request whose reply it could not receive', async () => {
    const admin = loginOf('admin');
    const replies = { NATS_INBOX_PREFIX: '_INBOX.prod.hidden' };
    await reload(generated.replace('deny: [ "_INBOX.$node.>"', '$&, "_INBOX.prod.hidden.>"'));
    for (const line of [PLACE_TENANT, 'import ~/lines.jsonl -n prod', 'cluster pause-writes'])
      expect(await metactl(line, { ...admin, ...replies })).toMatchObject({ code: 3 });
    expect((await metactl('get tenant acme -n prod', admin)).err).toContain('NOT_FOUND');
    expect(await metactl(PLACE_TENANT.replace('acme', 'bolt'), admin)).toMatchObject({ code: 0 });
  });

  it.each([
    ['cluster pause-writes', 'admin._any.cluster.pause-writes'],
    ['get tenant acme -n _all', 'query._all.GetTenant'],
    ['watch -n _all', 'watch._all'],
    [PLACE_TENANT, 'cmd.prod.PlaceTenant'],
  ])('names the denied subject of %s', async (line, subject) => {
    const { code, err } = await metactl(line, {
      ...loginOf('jobs'),
      NATS_INBOX_PREFIX: '_INBOX._all',
    });
    expect(err).toContain(`to metad.v1.${subject}`);
    expect(err).toContain('role Admin');
    expect(code).toBe(3);
  });

  it('ends a watch when the broker revokes its inbox', async () => {
    const watch = startMetactl(
      broker.server.url,
      wordsOf('watch -n prod -o json --from snapshot'),
      loginOf('admin'),
    );
    await eventually('the watch is open', () => watch.text.out.includes('snapshot-end'));
    await reload(generated.replace('"_INBOX.>", "metad.v1.audit.>"', '"_INBOX._all.>"'));
    const { code, err } = await watch.ended;
    expect(err).toMatch(/^metactl: .* subscribe to _INBOX\.prod\..*\nHint: .*NATS_INBOX_PREFIX/);
    expect(code).toBe(3);
  });
});
