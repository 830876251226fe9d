import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import type { NatsConnection } from '@nats-io/transport-node';
import { NatsServer } from '../cluster/process/nats-server.js';
import { composeFile } from '../deploy/compose-file.js';
import { connectTo } from '../fixtures/broker/test-broker.js';
import { eventually, patienceMs } from '../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../fixtures/needs.js';
import { testPort } from '../fixtures/ports.js';
import { hideRetries } from '../fixtures/cluster/replies.js';
import { TestNode } from '../fixtures/cluster/test-node.js';

// Runs the topology of docker-compose.yml without Docker: three clustered brokers with their
// configuration file, and three nodes with their settings. Only addresses and paths differ.

const root = join(import.meta.dirname, '../..');
const { services } = composeFile();
const brokerNames = Object.keys(services).filter((name) => name.startsWith('nats-'));
const nodeNames = Object.keys(services).filter((name) => /^n\d$/.test(name));

interface Broker {
  readonly server: NatsServer;
  readonly monitor: string;
}

let folder: string;
const brokers = new Map<string, Broker>();
const nodes = new Map<string, TestNode>();
let nats: NatsConnection;
let client: MetadClient;

/** Returns the local path of the file that a service mounts at `path`. */
function mountedFrom(service: string, path: string): string {
  const mounts = services[service]?.volumes ?? [];
  const mount = mounts.map((each) => each.split(':')).find(([, inside]) => inside === path);
  if (!mount) throw new Error(`${service} mounts nothing at ${path}`);
  return join(root, mount[0] ?? '');
}

async function startBrokers(): Promise<void> {
  // Each broker gets three consecutive ports: for clients, monitoring and cluster routes.
  const ports = await Promise.all(brokerNames.map(() => testPort()));
  const routes = ports.map((port) => `nats://127.0.0.1:${port + 2}`);
  for (const [at, name] of brokerNames.entries()) {
    const clientPort = ports[at] ?? 0;
    const given = (services[name]?.command ?? []).map((argument) =>
      argument.endsWith('.conf') ? mountedFrom(name, argument) : argument,
    );
    const clustered = ['--cluster', routes[at] ?? '', '--routes', routes.join(',')];
    const flags = [...given, '-m', String(clientPort + 1), ...clustered];
    const server = await NatsServer.start({ name, directory: folder, clientPort, flags });
    brokers.set(name, { server, monitor: `http://127.0.0.1:${clientPort + 1}` });
  }
}

async function varz(name: string): Promise<{ server_name: string; max_payload: number }> {
  const response = await fetch(`${brokers.get(name)?.monitor}/varz`);
  return (await response.json()) as { server_name: string; max_payload: number };
}

async function routesOf(name: string): Promise<number> {
  const response = await fetch(`${brokers.get(name)?.monitor}/routez`);
  const { routes } = (await response.json()) as { routes: { remote_id: string }[] };
  return new Set(routes.map((route) => route.remote_id)).size;
}

function startNode(name: string): Promise<TestNode> {
  const settings = services[name]?.environment ?? {};
  const urls = (settings['NATS_URL'] ?? '').split(',').map((url) => {
    const broker = brokers.get(new URL(url).hostname);
    if (!broker) throw new Error(`${url} is no broker of the file`);
    return broker.server.url;
  });
  return TestNode.start(folder, {
    ...settings,
    NATS_URL: urls.join(','),
    DATABASE_URL: '',
    METAD_DATA_DIR: join(folder, name),
    METAD_HTTP_HOST: '127.0.0.1',
    METAD_HTTP_PORT: '0',
    METAD_HTTP_TOKENS_FILE: mountedFrom(name, settings['METAD_HTTP_TOKENS_FILE'] ?? ''),
  });
}

async function start(): Promise<void> {
  folder = mkdtempSync(join(tmpdir(), 'metad-topology-'));
  await startBrokers();
  await eventually('every broker has a route to the other two', async () => {
    const routes = await Promise.all(brokerNames.map(routesOf));
    return routes.every((count) => count === 2);
  });
  const started = await Promise.all(nodeNames.map(startNode));
  for (const [at, node] of started.entries()) nodes.set(nodeNames[at] ?? '', node);
  nats = await connectTo([...brokers.values()].map(({ server }) => server.url));
  client = hideRetries(await MetadClient.over(nats, { namespace: 'prod', timeoutMs: patienceMs }));
}

async function stop(): Promise<void> {
  await client.close();
  await nats.close();
  await Promise.all([...nodes.values()].map((node) => node.stop()));
  for (const { server } of brokers.values()) await server.stop();
  rmSync(folder, { recursive: true, force: true });
}

const strictly = { consistency: 'linearizable' } as const;
const assign = (resourceId: string) =>
  client.command('AssignResource', { tenantId: 'acme', resourceId, node: 'node-a' });

describeWith(missingNatsServer(), 'the compose file', () => {
  beforeAll(start);
  afterAll(stop);

  it('gives brokers their names and limits', async () => {
    for (const name of brokerNames) {
      expect(await varz(name)).toMatchObject({ server_name: name, max_payload: 1024 * 1024 });
    }
  });

  it('serves commands over all of its brokers', async () => {
    const [one, two] = await Promise.all([assign('db-1'), assign('db-2')]);
    expect([one.outcome, two.outcome]).toEqual(['applied', 'applied']);
  });

  it("lets Prometheus read a node's metrics with its token, and nobody without one", async () => {
    const [first] = [...nodes.values()];
    const token = readFileSync(mountedFrom('prometheus', '/etc/prometheus/token'), 'utf8');
    const url = `${first?.http}/metrics`;
    const answer = await fetch(url, { headers: { authorization: `Bearer ${token}` } });
    expect([answer.status, (await answer.text()).includes('metad_build_info')]).toEqual([
      200,
      true,
    ]);
    expect((await fetch(url)).status).toBe(401);
  });

  it('keeps serving when a broker dies, and loses nothing', async () => {
    const [victim] = brokers.values();
    const acknowledged: string[] = [];
    for (let at = 0; at < 60; at += 1) {
      if (at === 20) victim?.server.signal('SIGKILL');
      await assign(`r-${at}`);
      acknowledged.push(`r-${at}`);
    }
    const found = await Promise.all(
      acknowledged.map((resourceId) =>
        client.query('GetResource', { tenantId: 'acme', resourceId }, strictly),
      ),
    );
    expect(found.every(({ item }) => item.data.node === 'node-a')).toBe(true);
  });
});
