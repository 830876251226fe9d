import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it, jest } from '@jest/globals';
import { MetadClient } from '@metad/client';
import type { NatsConnection } from '@nats-io/transport-node';
import { openConnection } from '../../libs/client/src/wire/open-connection.js';
import { brokerAddressFromEnv, connectBroker } from '../../src/cli/broker-address.js';
import { NatsServer } from '../cluster/process/nats-server.js';
import { TestNode } from '../fixtures/cluster/test-node.js';
import { eventually, patienceMs } from '../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../fixtures/needs.js';
import { testPort } from '../fixtures/ports.js';
import { whileStopped } from '../fixtures/process-under-test.js';

const settings = `authorization { timeout: 60 }
accounts {
  A { users: [{ user: ops, password: sesame }] }
  B { users: [{ user: limited, password: sesame }], limits { max_connections: 1 } }
}`;
const brokers: NatsServer[] = [];
const cleanups: (() => unknown)[] = [];
let folder: string;

const urlsFor = (login: string) => brokers.map(({ port }) => `nats://${login}@127.0.0.1:${port}`);

async function open(servers, nats = {}) {
  const connection = (await openConnection({ servers, nats })) as NatsConnection;
  cleanups.push(() => connection.close());
  return connection;
}

function recordStatuses(connection: NatsConnection) {
  const statuses: { type: string; port: number }[] = [];
  void (async () => {
    for await (const { type } of connection.status()) {
      statuses.push({ type, port: (connection as any).protocol.server.port });
    }
  })();
  return statuses;
}

describeWith(missingNatsServer(), 'three routed brokers', () => {
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'metad-routed-brokers-'));
    const ports = await Promise.all([testPort(), testPort(), testPort()]);
    const routes = ports.map((port) => port + 1);
    for (const clientPort of ports) {
      const cluster = { name: 'metad', port: clientPort + 1, routes };
      const name = `nats-${clientPort}`;
      brokers.push(
        await NatsServer.start({ name, directory: folder, clientPort, cluster, settings }),
      );
    }
    for (const url of urlsFor('ops:sesame')) {
      const connection = await open(url);
      await eventually('the routes exist', () => connection.info?.connect_urls?.length === 3);
    }
  });
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  });
  afterAll(async () => {
    await Promise.all(brokers.map((broker) => broker.stop()));
    rmSync(folder, { recursive: true, force: true });
  });

  it('fail the client and metactl at once if the password is wrong', async () => {
    const servers = urlsFor('ops:wrong').join();
    const authenticator = jest.fn(() => ({ user: 'ops', pass: 'wrong' }));
    const connecting = MetadClient.connect({ servers, namespace: 'a', nats: { authenticator } });
    await expect(connecting).rejects.toThrow('Authorization Violation');
    await expect(connectBroker(brokerAddressFromEnv(servers, {}), 'metactl')).rejects.toThrow(
      'Authorization Violation',
    );
    expect(authenticator.mock.calls.length).toBeLessThanOrEqual(3);
  });

  it('let a client that does not wait start with a wrong password', async () => {
    const servers = urlsFor('ops:wrong');
    const client = await MetadClient.connect({ servers, namespace: 'a', waitForConnection: false });
    cleanups.push(() => client.close());
    await expect(client.query('ListTenants', {}, { timeoutMs: 1 })).rejects.toThrow(
      'Authorization Violation',
    );
  });

  it('fail a connection for which none of them has room', async () => {
    const fill = async () => {
      for (let count = 0; count <= brokers.length; count += 1)
        await open(urlsFor('limited:sesame'), { timeout: 300 });
    };
    // On an overloaded machine, the attempts can time out before they log in.
    await expect(fill()).rejects.toThrow(/check their connection limits|timeout/);
  });

  it('keep a client whose own event loop stalls', async () => {
    const connection = await open(urlsFor('ops:sesame'));
    const types: string[] = [];
    for await (const { type } of connection.status()) {
      if (type === 'update') continue;
      if (types.push(type) === 3) break;
      // The stall begins while a ping is unanswered.
      if (types.length === 1) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 4_500);
    }
    expect(types).toEqual(['ping', 'ping', 'ping']);
  });

  it('serve pending calls and watches when the broker of a client and a node freezes', async () => {
    const urls = urlsFor('ops:sesame');
    const frozen = brokers[0]!;
    const node = await TestNode.start(folder, { NATS_URL: urls[0] });
    cleanups.push(() => node.stop());
    const connection = await open(urls.join(), { noRandomize: true });
    const client = await MetadClient.over(connection, { namespace: 'a', timeoutMs: patienceMs });
    cleanups.push(() => client.close());
    const cache = client.cache('resource');
    await cache.ready();
    const statuses = recordStatuses(connection);

    await whileStopped([frozen.pid], async () => {
      await client.command('AssignResource', { tenantId: 'acme', resourceId: 'db', node: 'a' });
      await eventually('the watch delivers the change', () => cache.get('acme/db'));
    });
    expect(statuses.find(({ type }) => type === 'reconnecting')?.port).toBe(brokers[1]?.port);
  });
});
