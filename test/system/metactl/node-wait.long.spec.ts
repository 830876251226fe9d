import { mkdtempSync, readdirSync, rmSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { DEFAULT_NAMES } from '../../fixtures/broker/test-broker.js';
import { runMetactl, startMetactl } from '../../fixtures/cli/metactl.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';
import { SecuredBroker } from '../../fixtures/secured/secured-broker.js';

// Follows two nodes on a broker with TLS as a service manager sees them. Each test continues from the
// state that the previous one left.

/** The user `waiter` has a part of the permissions of release 0.8's role `jobs`. */
const USERS = `authorization { timeout: 60, users: [
  { user: node, password: secret },
  { user: nobody, password: secret, permissions: { publish: "nothing" } },
  { user: waiter, password: secret, permissions: {
    publish: ["metad.v1.admin.*.node.report", "metad.v1.admin.*.partition.describe"],
    subscribe: "_INBOX._all.>" } }
] }`;

describeWith(missingNatsServer(), 'nodes under a service manager', () => {
  let folder: string;
  let broker: SecuredBroker;
  let cluster: TestCluster;
  let tls: NodeJS.ProcessEnv;

  const as = (user: string, ...args: string[]) =>
    runMetactl(broker.url(`${user}:secret`), args, tls);
  const wait = (...args: string[]) => as('waiter', 'node', 'wait', ...args);
  const startWaiting = (...nodes: string[]) => {
    const args = ['node', 'wait', ...nodes, '--timeout', String(4 * patienceMs)];
    return startMetactl(broker.url('waiter:secret'), args, tls);
  };

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'metad-node-wait-'));
    broker = await SecuredBroker.start(folder, USERS);
    tls = { NATS_TLS_CA: broker.certificates.ca };
    const url = broker.url('node:secret');
    cluster = await TestCluster.open({
      nodes: 2,
      database: true,
      broker: { url, ...DEFAULT_NAMES, close: () => broker.server.stop() },
      login: { user: 'node', pass: 'secret', tls: { caFile: broker.certificates.ca } },
      env: { ...tls, METAD_NOT_ADMITTED_EXIT_CODE: '78' },
    });
  });

  afterAll(async () => {
    await cluster.close();
    rmSync(folder, { recursive: true });
  });

  it('a node whose login is rejected says so in one line, and exits with code 1', async () => {
    const node = cluster.launch('n1', { env: { NATS_URL: broker.url('node:wrong') } });
    expect(await node.exited()).toBe(1);
    const lines = node.text.trimEnd().split('\n');
    expect(lines.map((line) => JSON.parse(line)).filter(({ level }) => level === 'fatal')).toEqual([
      expect.objectContaining({ msg: "the NATS broker rejects this node's credentials" }),
    ]);
  });

  it('node wait says at its timeout that the broker or the nodes are absent', async () => {
    const away = `nats://127.0.0.1:${await testPort()}`;
    expect(await runMetactl(away, ['node', 'wait', '--timeout', '1'])).toMatchObject({
      code: 7,
      err: expect.stringMatching(/not ready after .*cannot connect to/),
    });
    const { code, out } = await wait('--timeout', '1', '-o', 'json');
    expect([code, JSON.parse(out)]).toEqual([7, { ok: false, missing: [expect.any(String)] }]);
  });

  it('node wait ends at once if the user lacks the permission', async () => {
    expect(await as('nobody', 'node', 'wait')).toMatchObject({ code: 3 });
  });

  it('node wait outlasts a broker that is not set up, and returns when the tables are live', async () => {
    await broker.reload(USERS.replace('user: waiter', 'user: other'));
    const waiting = startWaiting();
    await eventually('the wait has failed to connect', () =>
      waiting.text.err.includes('waiting: cannot connect'),
    );
    await broker.reload(USERS);
    for (const node of cluster.nodes) cluster.launch(node);
    expect(await waiting.ended).toMatchObject({ code: 0, out: 'ready: all members\n' });
    for (const node of cluster.nodes) {
      const { projections } = await cluster.reportOf(node);
      expect(projections.map(({ state }) => state)).toEqual(Array(7).fill('live'));
    }
    await cluster.jobsEnded();
    expect(await as('node', 'projection', 'verify', '--all', '--quiet')).toEqual({
      code: 0,
      out: 'ok: 14 of 14 verifications have passed\n',
      err: '',
    });
  });

  it('a damaged backup is not verified again', async () => {
    const backup = join(folder, 'backup');
    expect(await as('node', 'backup', 'create', backup, '--quiet')).toMatchObject({ code: 0 });
    const file = readdirSync(backup, { recursive: true, withFileTypes: true }).find(
      (entry) => entry.isFile() && entry.parentPath !== backup,
    );
    truncateSync(join(file.parentPath, file.name), 1);
    const retries = ['--retries', '1', '--retry-pause', '0'];
    expect(await as('node', 'backup', 'verify', backup, '--quiet', ...retries)).toMatchObject({
      code: 7,
      err: expect.stringMatching(/^metactl: BACKUP_DAMAGED/),
    });
  });

  it('node wait waits for the tables of a node that has logged ready', async () => {
    await cluster.stop('n2');
    const DATABASE_URL = `postgres://metad@127.0.0.1:${await testPort()}/metad`;
    await cluster.launch('n2', { env: { DATABASE_URL } }).ready();
    const waiting = startWaiting('n2');
    await eventually('the wait names the tables', () =>
      waiting.text.err.includes('waiting: n2, projection '),
    );
    await cluster.stop('n2');
    cluster.launch('n2');
    expect(await waiting.ended).toMatchObject({ code: 0, out: 'ready: n2\n' });
  });

  it('a removed node exits with the chosen code, also at its next start, and by default with 1', async () => {
    await eventually('the removal is accepted', async () => {
      const { code, err } = await as('node', 'member', 'remove', 'n2');
      if (code !== 0) throw new Error(err);
      return true;
    });
    expect(await cluster.node('n2').exited()).toBe(78);
    expect(await cluster.launch('n2').exited()).toBe(78);
    const env = { METAD_NOT_ADMITTED_EXIT_CODE: '' };
    expect(await cluster.launch('n2', { env }).exited()).toBe(1);
    expect(await wait()).toMatchObject({ code: 0 });
  });
});
