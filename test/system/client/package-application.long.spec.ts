import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { DEFAULT_NAMES } from '../../fixtures/broker/test-broker.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { installTimeoutMs, tarballOf } from '../../fixtures/packages.js';
import { testPort } from '../../fixtures/ports.js';
import { ProcessUnderTest, whileStopped } from '../../fixtures/process-under-test.js';
import { execute } from '../../fixtures/test-database.js';
import { buildGuideApplication, placementYaml } from './package/nest-application.js';
import { PackedClient } from './package/packed-client.js';

// Runs all modules of the Nest guides in one application: two instances, with three nodes on three
// routed brokers. Each test continues from the state that the previous one left.

let packed: PackedClient;
let folder: string;
let cluster: TestCluster;
let brokers: NatsServer[] = [];
const processes: { name: string; child: ProcessUnderTest }[] = [];
/** The acknowledged moves, each of a new tenant. */
const history: { tenant: string; to: string }[] = [];
const stock = ['1', '2', '3', '4', '5', '6'];

const sql = (text: string) => execute(cluster.database.url, text);
const instance = (name: string) => processes.findLast((each) => each.name === name)!.child;
/** The output of all past and present processes of the named instances. */
const outputOf = (...names: string[]) =>
  processes.flatMap(({ name, child }) => (names.includes(name) ? child.text : [])).join('');
const reportedBy = (name: string) => outputOf(name).match(/^t-\d+(?= moved from )/gm) ?? [];

async function request(name: string, path: string, method = 'GET') {
  const [, url] = await instance(name).says(/listening on (\S+)\n/);
  return fetch(`${url}/${path}`, { method });
}

async function startInstance(name: string, env = {}) {
  mkdirSync(join(folder, name), { recursive: true });
  const child = new ProcessUnderTest(join(folder, 'dist/main.js'), [], {
    // The instances start on the broker that will fail, and learn the other addresses from it.
    NATS_URL: brokers[2]!.url,
    DATABASE_URL: cluster.database.url,
    INSTANCE: name,
    FOLDER: join(folder, name),
    ...env,
  });
  processes.push({ name, child });
  await child.says(/listening on/);
}

const following = (name: string, subscription: string) =>
  eventually(`${subscription} of ${name} follows the log`, async () => {
    const status = await (await request(name, `subscriptions/${subscription}`)).json();
    expect(status).toMatchObject({ state: 'following', lag: expect.any(Number) });
    return true;
  });

async function place() {
  const tenant = `t-${history.length}`;
  await cluster.client.command('PutPlacement', { tenant, cell: 'home', size: 1 });
  return tenant;
}

async function move(count = 12) {
  for (let left = count; left > 0; left -= 1) {
    const input = { tenant: await place(), to: `cell-${history.length % 3}` };
    await cluster.client.command('MoveTenant', input);
    history.push(input);
  }
}

const movesTo = (cell: string) => history.filter(({ to }) => to === cell).length;

async function expectCountersToEqualHistory() {
  const cells = ['cell-0', 'cell-1', 'cell-2', 'cold'];
  const expected = cells.map((cell) => ({ cell, count: movesTo(cell) }));
  const rows = await eventually('all moves are counted', async () => {
    const found = await sql('SELECT cell, count FROM arrivals ORDER BY cell');
    return found.reduce((sum, { count }) => sum + Number(count), 0) >= history.length && found;
  });
  expect(rows).toEqual(expected);
}

const allReported = (name: string) =>
  eventually(
    `${name} has reported all moves`,
    () => new Set(reportedBy(name)).size === history.length,
  );

describeWith(missingNatsServer(), 'the application of the Nest guides', () => {
  beforeAll(async () => {
    packed = new PackedClient(await tarballOf('client'));
    folder = buildGuideApplication(packed);
    const ports = [await testPort(), await testPort(), await testPort()];
    const routes = ports.map((port) => port + 1);
    brokers = await Promise.all(
      ports.map((clientPort, at) =>
        NatsServer.start({
          name: `nats-${at}`,
          directory: folder,
          clientPort,
          cluster: { name: 'guide', port: clientPort + 1, routes },
        }),
      ),
    );
    const broker = { url: brokers[0]!.url, ...DEFAULT_NAMES, close: async () => undefined };
    cluster = await TestCluster.open({ nodes: 3, database: true, broker });
    for (const [at, name] of cluster.nodes.entries())
      cluster.launch(name, { env: { NATS_URL: brokers[at]!.url } });
    await cluster.ready(...cluster.nodes);
    await sql(`CREATE TABLE arrivals (cell text PRIMARY KEY, count integer NOT NULL);
      CREATE TABLE metad_checkpoint (name text PRIMARY KEY, position text NOT NULL);
      CREATE TABLE copied (id text)`);
    const shards = [{ shardId: 's0', start: 0, end: 2 ** 32, node: 'unassigned' }];
    await cluster.client.command('CreateShardMap', { map: 'orders', keyspace: 'hash', shards });
    for (const resourceId of stock)
      await cluster.client
        .in('stock')
        .command('AssignResource', { tenantId: 't', resourceId, node: 'n' });
    writeFileSync(join(folder, 'kind.yaml'), placementYaml());
    expect(await cluster.metactl(['kind', 'apply', '-f', join(folder, 'kind.yaml')])).toMatchObject(
      { code: 0 },
    );
    await cluster.settled();
  }, installTimeoutMs);

  afterAll(async () => {
    await Promise.all(processes.map(({ child }) => child.kill()));
    await cluster.close();
    await Promise.all(brokers.map((broker) => broker.stop()));
    packed.remove();
  });

  it('loads a snapshot once, although the first instance freezes halfway with the lock', async () => {
    await startInstance('a', { HANG: '1' });
    await instance('a').says(/hanging/);
    await whileStopped([instance('a').pid], async () => {
      await startInstance('b');
      await following('b', 'copy');
    });
    // The instance survives the loss of its transaction, but its handler still hangs.
    await following('a', 'copy');
    await instance('a').kill();
    await startInstance('a');
    expect(await sql('SELECT id FROM copied ORDER BY id')).toEqual(
      stock.map((id) => ({ id: `t/${id}` })),
    );
  });

  it('gives each event once to each handler, and to the saga of one instance', async () => {
    await Promise.all([
      following('a', 'reports'),
      following('b', 'reports'),
      following('a', 'arrivals'),
    ]);
    await move();
    const tenant = await place();
    await cluster.client.command('SuspendTenant', { tenant, reason: 'unpaid' });
    history.push({ tenant, to: 'cold' });
    await expectCountersToEqualHistory();
    for (const name of ['a', 'b']) {
      await allReported(name);
      expect(reportedBy(name)).toHaveLength(history.length);
    }
    await eventually('the saga has run', () => outputOf('a', 'b').includes('saga ran'));
  });

  it('lists a custom kind through an injected handle', async () => {
    const suspended = await eventually('a list', async () => {
      const response = await request('a', 'suspended');
      return response.ok && response.json();
    });
    expect(suspended).toMatchObject([{ tenant: 't-12', cell: 'cold' }]);
  });

  it("reads metad's views, and answers 404 for a missing record", async () => {
    await cluster.settled();
    expect(await (await request('a', 'load/cell-0')).json()).toBe(movesTo('cell-0'));
    const response = await eventually('a final answer', async () => {
      const answer = await request('a', 'cell/missing');
      return answer.status < 503 && answer.status !== 425 && answer;
    });
    expect([response.status, await response.json()]).toMatchObject([404, { code: 'NOT_FOUND' }]);
  });

  it('counts while a node and an instance are killed', async () => {
    const leader = await cluster.busiest();
    await move();
    await Promise.all([move(), cluster.kill(leader), instance('b').kill()]);
    await Promise.all([move(), cluster.start(leader), startInstance('b')]);
    await expectCountersToEqualHistory();
  });

  it('counts while its broker and a node are frozen, and after the broker is killed', async () => {
    await whileStopped([brokers[2]!.pid, cluster.node('n3').pid], async () => {
      await move();
      await expectCountersToEqualHistory();
    });
    await Promise.all([move(), brokers[2]!.restart(0)]);
    await expectCountersToEqualHistory();
  });

  it('rebuilds wrong counters, although the instance that was asked is killed', async () => {
    await sql('UPDATE arrivals SET count = 1000');
    expect((await request('a', 'subscriptions/arrivals/rebuild', 'POST')).status).toBe(201);
    await Promise.all([move(), instance('a').kill()]);
    await following('b', 'arrivals');
    await expectCountersToEqualHistory();
  });

  it('has repeated no saga or fence, and refuses only a write outside a transaction', async () => {
    await allReported('b');
    await instance('b').says(/leading with fence/);
    await instance('b').says(/serving s0 with fence/);
    const output = outputOf('a', 'b');
    const fences = output.match(/^.* with fence \d+$/gm) ?? [];
    expect(fences).toEqual([...new Set(fences)]);
    expect(output.match(/saga ran/g)).toHaveLength(1);
    expect(output).not.toMatch(/more than once|outside a checkpoint/);
    expect((await request('b', 'outside')).status).toBe(500);
    await instance('b').says(/called for Arrivals outside a checkpoint transaction/);
    await instance('b').stop();
    await expectCountersToEqualHistory();
  });
});
