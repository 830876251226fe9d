import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { MemoryCheckpointStore, MetadataEventsModule, TenantPlaced } from '@metad/client/cqrs';
import { METADATA_CLIENT } from '@metad/client/nest';
import { CqrsModule, EventsHandler } from '@nestjs/cqrs';
import { Test } from '@nestjs/testing';
import type { NatsConnection } from '@nats-io/transport-node';
import { openConnection } from '../../../libs/client/src/connection/open-connection.js';
import { brokerAddressFromEnv, connectBroker } from '@metad/terminal/broker-address.js';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { TestNode } from '../../fixtures/cluster/test-node.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';
import { whileStopped } from '../../fixtures/process-under-test.js';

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
  const connection = (await openConnection({ servers, nats }, () => undefined)) as NatsConnection;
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

/** Records the requests that open a watch on tenants in a namespace, and who has accepted each. */
async function recordWatches(connection: NatsConnection, namespace: string) {
  const watches: { watchId: string; node?: string; acceptedBy?: string }[] = [];
  connection.subscribe(`metad.v1.watch.${namespace}`, {
    callback: (_error, message) => {
      const request = message.json<any>();
      if (request.watchId && request.filter.kind !== '_lock') watches.push(request);
    },
  });
  connection.subscribe('_INBOX.>', {
    callback: (_error, message) => {
      const watch = watches.find(({ watchId }) => message.string().includes(watchId));
      if (watch) watch.acceptedBy ??= message.json<any>().node;
    },
  });
  await connection.flush();
  return watches;
}

/** Each function starts a consumer that reports the cells of tenants. Its result stops the consumer. */
const CONSUMERS = {
  async cache(client: MetadClient, onCell) {
    const cache = client.cache('tenant', { onChange: (tenant) => onCell(tenant?.data.cell) });
    await cache.ready();
    return () => cache.close();
  },
  async subscription(client: MetadClient, onCell) {
    @EventsHandler(TenantPlaced)
    class Handler {
      handle({ data }) {
        onCell(data.cell);
      }
    }
    const checkpoints = new MemoryCheckpointStore();
    const providers = [{ provide: METADATA_CLIENT, useValue: client }];
    const application = await Test.createTestingModule({
      imports: [
        { module: class ClientModule {}, global: true, providers, exports: [METADATA_CLIENT] },
        // Nest 10 has no `forRoot`.
        CqrsModule.forRoot?.() ?? CqrsModule,
        MetadataEventsModule.forRoot({ name: 'cells', checkpoints }),
      ],
      providers: [Handler],
    }).compile();
    await application.init();
    return () => application.close();
  },
  async reconciler(client: MetadClient, onCell) {
    // The lease outlasts the test, because its renewals may go to the frozen node.
    const options = { name: 'cells', ttlMs: patienceMs };
    const reconciler = client.reconcile('tenant', options, {
      reconcile: ({ data }) => void onCell(data.cell),
    });
    return () => reconciler.close();
  },
};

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

  describe('with three nodes', () => {
    const brokerOf = { n1: 0, n2: 1, n3: 1 };
    const nodes = new Map<string, TestNode>();

    beforeAll(async () => {
      for (const [name, broker] of Object.entries(brokerOf)) {
        const env = {
          METAD_NODE: name,
          METAD_MEMBERS: 'n1,n2,n3',
          METAD_NODE_SECRET: 'a secret of this test',
          METAD_DATA_DIR: join(folder, `member-${name}`),
          NATS_URL: urlsFor('ops:sesame')[broker],
        };
        nodes.set(name, new TestNode(folder, env));
      }
      await Promise.all([...nodes.values()].map((node) => node.ready()));
    });
    afterAll(() => Promise.all([...nodes.values()].map((node) => node.kill())));

    async function connectClient(broker: number, namespace: string) {
      const connection = await open(urlsFor('ops:sesame')[broker]);
      const client = await MetadClient.over(connection, { namespace, timeoutMs: patienceMs });
      cleanups.push(() => client.close());
      return { connection, client };
    }

    /** Restarts a consumer until the broker has passed its watch to `node`. */
    async function startConsumerOn(node: string, type: string) {
      const namespace = `${type}-${node}`;
      const { connection, client } = await connectClient(brokerOf[node], namespace);
      const { client: writer } = await connectClient(1 - brokerOf[node], namespace);
      const watches = await recordWatches(connection, namespace);
      const cells = new Set<string>();
      const moveTenant = async (cell: string) => {
        await writer.command('PlaceTenant', { tenantId: 'acme', cell });
        await eventually(`the ${type} reports ${cell}`, () => cells.has(cell));
      };
      for (let attempt = 1; ; attempt += 1) {
        const stop = await CONSUMERS[type](client, (cell) => cells.add(cell));
        await eventually('the watch is open', () => watches.at(-1)?.acceptedBy);
        await moveTenant(`old-${attempt}`);
        if (watches.splice(0).at(-1)?.acceptedBy === node) {
          cleanups.push(stop);
          return { watches, moveTenant };
        }
        await stop();
      }
    }

    it.each([
      ['is the only one on their broker', 'n1'],
      ['shares their broker with another node', 'n2'],
    ])('let all types of consumer leave a frozen node that %s', async (_case, frozen) => {
      const consumers = await Promise.all(
        Object.keys(CONSUMERS).map((type) => startConsumerOn(frozen, type)),
      );
      await whileStopped([nodes.get(frozen)!.pid], () =>
        Promise.all(consumers.map(({ moveTenant }) => moveTenant('new'))),
      );
      for (const { watches } of consumers) {
        // After 15 s of silence, the first request would name no node.
        expect(watches[0]?.node).toMatch(/^n[123]$/);
        expect(watches.at(-1)?.node).not.toBe(frozen);
      }
    });
  });
});
