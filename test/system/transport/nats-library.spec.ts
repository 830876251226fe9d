import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { openBrokerConnection } from '@metad/foundation';
import { connect } from '@nats-io/transport-node';
import { natsOptionsOf } from '../../../libs/client/src/connection/nats-options.js';
import { brokerCertificateFetcher } from '../../../src/transport/nats/broker-certificates.js';
import { installFastPublish } from '../../../src/transport/nats/fast-publish.js';
import { NatsConnectionMonitor } from '../../../src/transport/nats/nats-connection-monitor.js';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { TestNode } from '../../fixtures/cluster/test-node.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import {
  clientNatsLibrary,
  copyClientNatsLibrary,
  hidePrivateParts,
} from '../../fixtures/nats-library.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';

const settings = `authorization { timeout: 120, users: [
  { user: ops, password: sesame }
  { user: limited, password: sesame, permissions { publish { deny: "metad.v1.cmd.>" }, subscribe { deny: secret } } }
] }`;
const cleanups: (() => unknown)[] = [];
let folder: string;
let broker: NatsServer;
let node: TestNode;

const loginAs = (user: string) => ({
  servers: broker.url,
  user,
  pass: 'sesame',
  maxReconnectAttempts: -1,
  reconnectTimeWait: 50,
});

async function closedLater(opening) {
  const opened = await opening;
  cleanups.push(() => opened.close());
  return opened;
}

describeWith(missingNatsServer(), 'the NATS client', () => {
  let copy: ReturnType<typeof copyClientNatsLibrary>;

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'metad-nats-library-'));
    copy = copyClientNatsLibrary(folder);
    const clientPort = await testPort();
    broker = await NatsServer.start({ name: 'broker', directory: folder, clientPort, settings });
    node = await TestNode.start(folder, { NATS_URL: broker.url.replace('//', '//ops:sesame@') });
  });
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  });
  afterAll(async () => {
    await node.kill();
    await broker.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  const over = async (opening, options) => MetadClient.over(await closedLater(opening), options);
  const connectUnknown = async (options) =>
    hidePrivateParts(await clientNatsLibrary().connect(options));

  describe.each([
    ['own', (nats, options) => MetadClient.connect({ ...options, nats })],
    ['same-copy', (nats, options) => over(clientNatsLibrary().connect(nats), options)],
    ['other-copy', (nats, options) => over(copy.connect(nats), options)],
    ['unknown-version', (nats, options) => over(connectUnknown(nats), options)],
  ])("with the client's connection of type %s", (namespace, open) => {
    const openAs = (user: string, options = {}) =>
      closedLater(open(loginAs(user), { namespace, timeoutMs: patienceMs, ...options }));

    it('serves commands, errors and watches across a restart of the broker, without a warning', async () => {
      const warnings = [];
      const client = await openAs('ops', { onWarning: (warning) => warnings.push(warning) });
      const cache = client.cache('tenant');
      await cache.ready();
      await client.command('PlaceTenant', { tenantId: 'acme', cell: 'a' });
      await expect(client.command('PlaceTenant', { tenantId: 'acme' })).rejects.toMatchObject({
        code: 'INVALID_ARGUMENT',
      });
      await broker.restart(0);
      await client.command('PlaceTenant', { tenantId: 'acme', cell: 'b' });
      await eventually('the watch delivers the change', () => cache.get('acme')?.data.cell === 'b');
      expect(warnings).toEqual([]);
    });

    it('reports a command that the broker denies', async () => {
      const client = await openAs('limited');
      await expect(
        client.command('PlaceTenant', { tenantId: 'acme', cell: 'c' }),
      ).rejects.toMatchObject({ code: 'FORBIDDEN' });
    });
  });

  it('warns of each private part that an unknown version lacks, and still reconnects', async () => {
    const warnings = [];
    const options = natsOptionsOf({ nats: loginAs('ops') }, (warning) => warnings.push(warning));
    const opening = openBrokerConnection(connectUnknown, options);
    const client = await closedLater(over(opening, { namespace: 'a', timeoutMs: patienceMs }));
    await broker.restart(0);
    await client.command('PlaceTenant', { tenantId: 'acme', cell: 'a' });
    expect(warnings).toEqual(
      ['TLS is required', 'rejects two logins', 'announced broker', 'frozen broker'].map(
        (text) => ({
          code: 'UNKNOWN_LIBRARY_VERSION',
          message: expect.stringContaining(text),
        }),
      ),
    );
  });

  it('lets a node publish and report denied subjects with an unknown version', async () => {
    const warnings: string[] = [];
    const warn = (message) => void (typeof message === 'string' && warnings.push(message));
    const hidden = hidePrivateParts(await closedLater(connect(loginAs('limited'))));
    const connection = installFastPublish(hidden, warn);
    const monitor = new NatsConnectionMonitor(connection, { info: warn, warn });
    expect(await brokerCertificateFetcher(connection, {}, warn)()).toEqual([]);
    connection.subscribe('echo', { callback: (_error, message) => message.respond(message.data) });
    connection.subscribe('secret', { callback: () => undefined });
    expect((await connection.request('echo', 'a', { timeout: patienceMs })).string()).toBe('a');
    await eventually('the denial is noticed', () => monitor.deniedSubjects.includes('secret'));
    expect(warnings).toEqual(
      ['more CPU time', 'only by a restart', 'not monitored'].map((text) =>
        expect.stringContaining(text),
      ),
    );
  });
});
