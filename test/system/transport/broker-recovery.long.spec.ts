import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import {
  connect,
  usernamePasswordAuthenticator,
  type NatsConnection,
} from '@nats-io/transport-node';
import { retryUntilFinalReply } from '../../fixtures/cluster/replies.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';
import { TestNode } from '../../fixtures/cluster/test-node.js';
import { SecuredBroker } from '../../fixtures/secured/secured-broker.js';

// Three nodes, a client and metactl run against a nats-server with TLS and passwords, whose
// configuration changes under them.

const METACTL = join(import.meta.dirname, '../../../dist/libs/metactl/src/main.js');
const NAMES = ['n1', 'n2', 'n3'];

let folder: string;
let broker: SecuredBroker;
let client: MetadClient;
/** A plain connection whose password never changes. */
let nats: NatsConnection;
const nodes = new Map<string, TestNode>();
const processes: ProcessUnderTest[] = [];
const state = { password: 'first', denied: '', maxPayload: 1_048_576, hasGuest: true };

const settings = () => `max_payload: ${state.maxPayload}
authorization { timeout: 60, users: [
  { user: node, password: ${state.password}, permissions: { subscribe: { deny: [${state.denied}] } } }
  { user: app, password: ${state.password}, permissions: { subscribe: { deny: [${state.denied}] } } }
  { user: plain, password: plain }
  ${state.hasGuest ? '{ user: guest, password: guest }' : ''}
] }`;

function writeUrlFile(user: string) {
  writeFileSync(join(folder, 'next.url'), broker.url(`${user}:${state.password}`));
  renameSync(join(folder, 'next.url'), join(folder, `${user}.url`));
}

function launch(name: string) {
  const node = new TestNode(folder, {
    METAD_NODE: name,
    METAD_MEMBERS: NAMES.join(),
    METAD_DATA_DIR: join(folder, name),
    METAD_NODE_SECRET: 'a secret of this test',
    METAD_PARTITIONS: '1',
    NATS_URL_FILE: join(folder, 'node.url'),
    NATS_TLS_CA: broker.certificates.ca,
  });
  nodes.set(name, node);
  processes.push(node);
}

async function probe(name: string, path: string) {
  const [, probes] = await nodes.get(name)!.says(/"probes":"([^"]+)".*"msg":"ready"/);
  const response = await fetch(`${probes}/${path}?verbose`);
  return `${response.status}\n${await response.text()}`;
}

const untilAllReport = (pattern: RegExp) =>
  Promise.all(
    NAMES.map((name) =>
      eventually(`${name} reports ${pattern}`, async () =>
        pattern.test(await probe(name, 'readyz')),
      ),
    ),
  );
const untilAllReady = () => untilAllReport(/^200.*broker: connected\n/s);

async function watchWithMetactl(env: NodeJS.ProcessEnv) {
  const watching = new ProcessUnderTest(
    METACTL,
    ['watch', '-n', 'prod', '--from', 'snapshot', '-o', 'json'],
    { NATS_TLS_CA: broker.certificates.ca, ...env },
  );
  processes.push(watching);
  await watching.says(/snapshot-end/);
  return watching;
}

const place = (tenantId: string, labels = {}) =>
  client.command('PlaceTenant', { tenantId, cell: 'c1', labels });

/** Sends a request with the plain client, until the reply is not a retryable error. */
const ask = (subject: string, body: object) =>
  retryUntilFinalReply(subject, async () =>
    (await nats.request(subject, JSON.stringify(body), { timeout: 3_000 })).json(),
  );

const labelsOf = (count: number) =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`l${at}`, 'x'.repeat(250)]));

describeWith(missingNatsServer(), 'a cluster whose broker changes', () => {
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'metad-broker-recovery-'));
    broker = await SecuredBroker.start(folder, settings());
    for (const user of ['node', 'app']) writeUrlFile(user);
    for (const name of NAMES) launch(name);
    const servers = `127.0.0.1:${broker.server.port}`;
    const tls = { caFile: broker.certificates.ca };
    const retries = { maxReconnectAttempts: -1, reconnectTimeWait: 100 };
    nats = await connect({ servers, tls, user: 'plain', pass: 'plain', ...retries });
    const authenticator = usernamePasswordAuthenticator('app', () => state.password);
    client = await MetadClient.connect({
      namespace: 'prod',
      servers,
      nats: { tls, authenticator, timeout: patienceMs },
      timeoutMs: patienceMs,
    });
    await untilAllReady();
  });

  afterAll(async () => {
    await client?.close();
    await nats?.close();
    for (const process of processes) process.signal('SIGKILL');
    await Promise.all(processes.map((process) => process.exited()));
    await broker.server.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  it('survives any number of password rotations, as do the client and metactl', async () => {
    const watching = await watchWithMetactl({ NATS_URL_FILE: join(folder, 'app.url') });
    for (const password of ['second', 'third']) {
      state.password = password;
      writeUrlFile('app');
      await broker.reload(settings());
      // The nodes get the new password late.
      await untilAllReport(/^503.*the broker rejects the login/s);
      writeUrlFile('node');
      await untilAllReady();
      await place(`after-${password}`);
      await watching.says(new RegExp(`after-${password}`));
    }
    await watching.stop();
  });

  it('regains every subscription that a wrong permission has revoked', async () => {
    state.denied = '">"';
    await broker.reload(settings());
    await untilAllReport(/^503.*may not subscribe to/s);
    state.denied = '';
    await broker.reload(settings());
    await untilAllReady();

    expect(await place('permitted')).toHaveProperty('outcome');
    // These subjects have queue subscriptions, whose loss the NATS client does not notice.
    const command = { commandId: crypto.randomUUID(), data: { tenantId: 'regained', cell: 'c1' } };
    expect(await ask('metad.v1.cmd.prod.PlaceTenant', command)).toHaveProperty('outcome');
    expect(await ask('metad.v1.admin._any.cluster.map', {})).toHaveProperty('map');
    expect(await ask('$SRV.PING', {})).toHaveProperty('name', 'metad');
  });

  it('makes metactl exit if its login stays rejected', async () => {
    const watching = await watchWithMetactl({ NATS_URL: broker.url('guest:guest') });
    state.hasGuest = false;
    await broker.reload(settings());
    await watching.says(/the broker no longer accepts the login: Authorization Violation/);
    expect(await watching.exited()).toBe(2);
  });

  describe('after a restart with a smaller max_payload', () => {
    const large = labelsOf(60);
    const tooLarge = { code: 'TOO_LARGE', details: { limit: 'max_payload' } };
    let beforeLarge: string;
    let afterLarge: string;

    beforeAll(async () => {
      await nodes.get('n3')!.stop();
      beforeLarge = (await place('small')).position;
      afterLarge = (await place('large', large)).position;
      for (let at = 0; at < 12; at += 1) await place(`medium-${at}`, labelsOf(2));
      state.maxPayload = 8_192;
      await broker.restart(settings());
      launch('n3');
      await untilAllReady();
    });

    it('replicates the entries that no longer fit into a message', async () => {
      const { position } = await place('later');
      const { http } = JSON.parse(/.*"msg":"ready".*/.exec(nodes.get('n3')!.text)![0]);
      const item = await eventually('n3 has the large record', async () => {
        const response = await fetch(`${http}/api/v1/queries/prod/GetTenant`, {
          method: 'POST',
          headers: { 'content-type': 'application/json' },
          body: JSON.stringify({ params: { tenantId: 'large' }, consistency: 'session', position }),
        });
        return ((await response.json()) as { item?: object }).item;
      });
      expect(item).toMatchObject({ data: { labels: large } });
    });

    it('answers a lookup whose reply does not fit with an error', async () => {
      await expect(client.query('GetTenant', { tenantId: 'large' })).rejects.toMatchObject(
        tooLarge,
      );
    });

    it('rejects a request that does not fit', async () => {
      await expect(place('another', large)).rejects.toMatchObject(tooLarge);
    });

    it('confirms a command whose reply does not fit with a brief reply', async () => {
      const reply = await client.command('PlaceTenant', { tenantId: 'large', cell: 'c2' });
      expect(reply).toMatchObject({ brief: true, record: null, events: [] });
    });

    it('keeps batches of requests and replies within the limit', async () => {
      const names = Array.from({ length: 60 }, (_, at) => `crowd-${at}`);
      const replies = await Promise.all(names.map((name) => place(name, labelsOf(2))));
      expect(new Set(replies.map(({ version }) => version)).size).toBe(names.length);
    });

    it('shortens pages', async () => {
      const page = await ask('metad.v1.query.prod.Catchup', { params: { after: afterLarge } });
      expect(page).toMatchObject({ cursor: expect.any(String) });
      expect(page['items']).toContainEqual(expect.objectContaining({ id: 'medium-0' }));
    });

    it('ends a watch at a message that does not fit, without skipping it', async () => {
      const changes: unknown[] = [];
      const watching = async () => {
        for await (const message of client.watch({}, { from: beforeLarge })) changes.push(message);
      };
      await expect(watching()).rejects.toMatchObject(tooLarge);
      expect(changes).toEqual([]);
      await untilAllReady();
    });
  });
});
