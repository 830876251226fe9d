import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createConnection, createServer as createPlainServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { createServer } from 'node:tls';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { createUser } from '@nats-io/nkeys';
import { openConnection } from '../../../libs/client/src/connection/open-connection.js';
import { brokerAddressFromEnv, connectBroker } from '@metad/terminal/broker-address.js';
import { readConfiguration } from '@metad/settings/configuration.js';
import {
  connectNats,
  NatsConnectionMonitor,
} from '../../../src/transport/nats/nats-connection-monitor.js';
import { findNatsServer } from '../../../tools/dev-cluster/index.js';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';
import { whileStopped } from '../../fixtures/process-under-test.js';
import { SecuredBroker } from '../../fixtures/secured/secured-broker.js';

const PASSWORD = 'authorization { timeout: 60, user: ops, password: sesame }';
const logger = { info: () => undefined, warn: () => undefined };

let folder: string;
const cleanups: (() => unknown)[] = [];

beforeEach(() => void (folder = mkdtempSync(join(tmpdir(), 'metad-broker-connection-'))));
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  rmSync(folder, { recursive: true, force: true });
});

async function startBroker(settings: string, tlsSettings = '') {
  const broker = await SecuredBroker.start(folder, settings, tlsSettings);
  cleanups.push(() => broker.server.stop());
  return broker;
}

async function closedLater<T extends { close(): Promise<void> }>(opening: Promise<T>) {
  const opened = await opening;
  cleanups.push(() => opened.close());
  return opened;
}

async function connectAsNode(broker: SecuredBroker, env: NodeJS.ProcessEnv = {}) {
  const { nats } = readConfiguration({
    METAD_NODE: 'n1',
    NATS_URL: broker.url('ops:sesame'),
    NATS_TLS_CA: broker.certificates.ca,
    ...env,
  });
  const connection = await closedLater(connectNats(nats, 'n1', logger));
  const monitor = new NatsConnectionMonitor(connection, logger);
  return { connection, monitor };
}

describeWith(missingNatsServer(), 'a connection to the broker', () => {
  it("fails at a node's start if the password is wrong", async () => {
    const broker = await startBroker(PASSWORD);
    const connecting = connectAsNode(broker, { NATS_URL: broker.url('ops:wrong') });
    await expect(connecting).rejects.toThrow(/Authorization Violation/);
  });

  describe('whose first login meets a reload', () => {
    let server: NatsServer;
    const withLogin = (url: string) => url.replace('//', '//ops:sesame@');

    /** Blocks until the broker has reloaded, so that the client cannot act meanwhile. */
    function reload(): void {
      server.signal('SIGHUP');
      const wait = 'until grep -q "Reloaded server" "$0"; do sleep 0.01; done';
      execFileSync('sh', ['-c', wait, join(folder, 'nats.log')], { timeout: patienceMs });
    }

    /** Returns the URL of a link on which the first login is still under way when the broker reloads. */
    async function startSlowLink(): Promise<string> {
      let isFirst = true;
      const link = createPlainServer((client) => {
        const broker = createConnection(server.port, '127.0.0.1');
        if (isFirst) client.once('data', reload);
        else client.pipe(broker);
        isFirst = false;
        pipeline(broker, client, () => undefined);
      });
      await once(link.listen(0, '127.0.0.1'), 'listening');
      cleanups.push(() => link.close());
      return withLogin(`nats://127.0.0.1:${(link.address() as AddressInfo).port}`);
    }

    beforeEach(async () => {
      const settings = 'authorization { timeout: 60, users: [{ user: ops, password: sesame }] }';
      server = await NatsServer.start({
        name: 'nats',
        directory: folder,
        clientPort: await testPort(),
        settings,
      });
      cleanups.push(() => server.stop());
    });

    it.each([
      ['the client', (servers) => MetadClient.connect({ namespace: 'a', servers })],
      ['metactl', (url) => connectBroker(brokerAddressFromEnv(url, {}), 'metactl')],
      [
        'a node',
        (NATS_URL) =>
          connectNats(readConfiguration({ METAD_NODE: 'n1', NATS_URL }).nats, 'n1', logger),
      ],
    ])('is opened by %s', async (_, open: (url: string) => Promise<{ close(): Promise<void> }>) => {
      await expect(closedLater(open(await startSlowLink()))).resolves.toBeDefined();
    });

    it('is opened if the socket closes before the rejection is read', async () => {
      const latest = jest.fn(() => withLogin(server.url));
      latest.mockImplementationOnce(() => (reload(), withLogin(server.url)));
      const connection = await closedLater(
        connectBroker({ servers: [server.url], latest }, 'metactl'),
      );
      await expect(connection.flush()).resolves.toBeUndefined();
    });
  });

  it('reports a wrong password after two logins', async () => {
    const broker = await startBroker(PASSWORD);
    const authenticator = jest.fn(() => ({ user: 'ops', pass: 'wrong' }));
    const nats = { authenticator, tls: { caFile: broker.certificates.ca } };
    const servers = `127.0.0.1:${broker.server.port}`;
    await expect(MetadClient.connect({ namespace: 'a', servers, nats })).rejects.toThrow(
      'Authorization Violation',
    );
    expect(authenticator).toHaveBeenCalledTimes(2);
  });

  it('survives a reconnect while the credentials cannot be read', async () => {
    const key = createUser();
    const users = `authorization { timeout: 60, users: [{ nkey: ${key.getPublicKey()} }] }`;
    const broker = await startBroker(users);
    const NATS_NKEY = join(folder, 'seed');
    const NATS_URL = `tls://127.0.0.1:${broker.server.port}`;
    writeFileSync(NATS_NKEY, key.getSeed());
    const { connection } = await connectAsNode(broker, { NATS_URL, NATS_NKEY });
    const env = { NATS_NKEY, NATS_TLS_CA: broker.certificates.ca };
    const cli = await closedLater(connectBroker(brokerAddressFromEnv(NATS_URL, env), 'metactl'));
    const connections = [connection, cli];
    const before = connection.info?.server_id;

    rmSync(NATS_NKEY);
    await broker.restart(users);
    for (const each of connections) {
      await eventually('it has reconnected', () => (each.info?.server_id ?? before) !== before);
      await eventually('it works', () => each.rtt());
    }
  });

  it("tells the client's callers that the login is rejected, and recovers", async () => {
    const broker = await startBroker(PASSWORD);
    let pass: string | null = 'sesame';
    const authenticator = () => {
      if (pass === null) throw new Error('the password cannot be read');
      return { user: 'ops', pass };
    };
    const nats = { authenticator, tls: { caFile: broker.certificates.ca } };
    const servers = `127.0.0.1:${broker.server.port}`;
    const client = await closedLater(MetadClient.connect({ namespace: 'a', servers, nats }));
    const untilCallsFailWith = (pattern: RegExp) =>
      eventually(`a call fails with ${pattern}`, () =>
        client.query('GetTenant', { tenantId: 'a' }, { timeoutMs: 200 }).then(
          () => false,
          (error: Error) => pattern.test(error.message),
        ),
      );

    pass = null;
    await broker.restart(PASSWORD.replace('sesame', 'rotated'));
    await untilCallsFailWith(/no connection to the broker: Authorization Violation/);
    pass = 'rotated';
    await untilCallsFailWith(/no metad node is subscribed/);
  });

  it("subscribes again once it is below the broker's limit on subscriptions", async () => {
    const broker = await startBroker(`${PASSWORD}\nmax_subscriptions: 3`);
    const { connection, monitor } = await connectAsNode(broker);
    const others = ['a', 'b', 'c'].map((subject) => connection.subscribe(subject));
    let received = 0;
    connection.subscribe('wanted', { callback: () => void (received += 1) });
    await eventually('the limit is noticed', () => monitor.deniedSubjects.length > 0);
    for (const other of others) other.unsubscribe();
    await eventually('nothing is denied', () => monitor.deniedSubjects.length === 0);
    connection.publish('wanted');
    await connection.flush();
    expect(received).toBe(1);
  });

  it('leaves a frozen broker although its writes are pending', async () => {
    const broker = await startBroker(PASSWORD);
    const connection = await closedLater(
      openConnection(
        {
          servers: `ops:sesame@127.0.0.1:${broker.server.port}`,
          nats: { tls: { caFile: broker.certificates.ca }, pingInterval: 200 },
        },
        () => undefined,
      ),
    );
    const monitor = new NatsConnectionMonitor(connection, logger);
    await whileStopped([broker.server.pid], async () => {
      for (let count = 0; count < 32; count += 1) connection.publish('a', new Uint8Array(1e6));
      await eventually('the connection is given up', () => !monitor.connected);
    });
    await eventually('it is restored', () => monitor.connected);
  });
});

/**
 * nats-server 2.9 has no `handshake_first`. This proxy behaves like a server with that option: it
 * sends nothing before the TLS handshake, and then passes on the broker's greeting.
 */
async function startTlsFirstProxy({ certificates, server }: SecuredBroker) {
  const keys = { cert: readFileSync(certificates.cert), key: readFileSync(certificates.key) };
  const proxy = createServer(keys, (socket) =>
    pipeline(socket, createConnection(server.port, '127.0.0.1'), socket, () => undefined),
  );
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  cleanups.push(() => proxy.close());
  return (proxy.address() as AddressInfo).port;
}

/** Starts a broker with `handshake_first`, or with a proxy in its place if it lacks the option. */
async function startTlsFirstBroker() {
  const version = execFileSync(findNatsServer() ?? '', ['--version'], { encoding: 'utf8' });
  if (version.includes('v2.9.')) {
    const broker = await startBroker(`${PASSWORD}\nallow_non_tls: true`);
    return { broker, port: await startTlsFirstProxy(broker) };
  }
  const broker = await startBroker(PASSWORD, 'handshake_first: true');
  return { broker, port: broker.server.port };
}

describeWith(missingNatsServer(), 'a broker with handshake_first', () => {
  it('accepts a node, metactl and the client', async () => {
    const { broker, port } = await startTlsFirstBroker();
    const servers = `tls://ops:sesame@127.0.0.1:${port}`;
    const caFile = broker.certificates.ca;
    const env = { NATS_TLS_CA: caFile, NATS_TLS_HANDSHAKE_FIRST: 'on' };

    const { monitor } = await connectAsNode(broker, { ...env, NATS_URL: servers });
    expect(monitor.connected).toBe(true);
    const cli = await closedLater(connectBroker(brokerAddressFromEnv(servers, env), 'metactl'));
    await cli.flush();
    const nats = { user: 'ops', pass: 'sesame', tls: { caFile, handshakeFirst: true } };
    const client = await closedLater(MetadClient.connect({ namespace: 'a', servers, nats }));
    await expect(client.admin('cluster.map', {})).rejects.toThrow(/no metad node is subscribed/);
  });
});
