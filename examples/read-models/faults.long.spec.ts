// Two instances of the example serve 200 customers on three nodes, while faults strike in an order that the
// seed chooses. Three customers are parked throughout. After each fault, healthy customers must be served.
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { Pool } from 'pg';
import { uuidV7 } from '@metad/client';
import { PartitionMap } from '@metad/contract';
import { seededRandom } from '@metad/foundation';
import { startOwnBroker } from '../../test/fixtures/broker/test-broker.js';
import { expectMetactl, restoreOnlyNode } from '../../test/fixtures/cluster/layout-change.js';
import { pinVoters } from '../../test/fixtures/cluster/pin-voters.js';
import { TestCluster } from '../../test/fixtures/cluster/test-cluster.js';
import { eventually } from '../../test/fixtures/eventually.js';
import { describeWith, missingPostgres } from '../../test/fixtures/needs.js';
import { installTimeoutMs } from '../../test/fixtures/packages.js';
import {
  CHANGES,
  chargesFrom,
  expectProvisioned,
  expectSameRows,
  GB_MS,
  InstalledExample,
  Loop,
  POOL_OPTIONS,
} from '../../test/fixtures/read-models-example.js';
import { testSeed } from '../../test/fixtures/share.js';

const partitions = 4;
const map = PartitionMap.fromLayout({ partitions, gathered: { '*': true } });
const LOST_PARTITION = 4;
const INSTANCES = ['a', 'b'];
const VOLUME = { project: 'main', name: 'data' };
const floodEvents = 1_500;

/** The bill's handler calls this module first. The file that `FAULTS` names has the fault of each namespace. */
const PLANTED_FAULTS = `
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

const hanging = new Map<() => void, string>();

/** Returns the factor for the size that the handler stores. */
export async function misbehave(namespace: string): Promise<number> {
  const faults = JSON.parse(readFileSync(process.env.FAULTS!, 'utf8')) as Record<string, string>;
  for (const [wake, owner] of hanging) {
    if (faults[owner] !== 'wakes') continue;
    // The call that hung goes on within the transaction of this one.
    hanging.delete(wake);
    wake();
    await sleep(100);
  }
  if (faults[namespace] === 'throws') throw new Error('no tariff for ' + namespace);
  if (faults[namespace] === 'hangs') await new Promise<void>((wake) => hanging.set(wake, namespace));
  return faults[namespace] === 'overflows' ? 2 ** 31 : 1;
}
`;

let cluster: TestCluster;
let pool: Pool;
let app: InstalledExample;

const sql = async (text: string) => (await pool.query(text)).rows;
const metactl = (line: string) => expectMetactl(cluster, line);

function shuffle<T>(items: readonly T[], random): T[] {
  const rest = [...items];
  return items.map(() => rest.splice(random.below(rest.length), 1)[0]);
}

/** The writers have their own numbers, so that their timing does not change the faults. */
const [random, writersRandom] = [seededRandom(testSeed), seededRandom(testSeed + 1)];
const NAMESPACES = shuffle(
  Array.from({ length: 200 }, (_, at) => `c-k${String(at).padStart(3, '0')}`),
  random,
);
const [THROWING, OVERFLOWING, HANGING, PARKED_LEAVER, LEAVER, SLEEPER, FLOODER, ...BYSTANDERS] =
  NAMESPACES;

/** The size of each customer's volume according to the acknowledged commands. An erased customer has none. */
const sizes = new Map(NAMESPACES.map((namespace) => [namespace, 10]));
const faults: Record<string, string> = {};
let lostPartition: number | null = null;
let isTrimmed = false;

const isReachable = (namespace: string) => map.homeOf(namespace) !== lostPartition;

function setFault(namespace: string, fault: string): void {
  faults[namespace] = fault;
  writeFileSync(join(cluster.folder, 'faults.new'), JSON.stringify(faults));
  renameSync(join(cluster.folder, 'faults.new'), join(cluster.folder, 'faults.json'));
}

/** Repeats the request at any instance until one has acknowledged it. */
async function grow(namespace: string, gb = 1): Promise<void> {
  const path = `customers/${namespace.slice('c-'.length)}/volumes/main/data/growth`;
  const headers = { 'idempotency-key': uuidV7(Date.now()) };
  await eventually(`the acknowledgement of ${path}`, async () => {
    const serving = [...app.serving.keys()];
    await app.http(serving[writersRandom.below(serving.length)], path, { gb }, headers);
    return true;
  });
  sizes.set(namespace, sizes.get(namespace) + gb);
}

/** Every other write is that of a customer with a planted fault. */
const writers = [NAMESPACES, [THROWING, OVERFLOWING, HANGING, SLEEPER]].map(
  (namespaces) =>
    new Loop(100, async () => {
      const namespace = namespaces[writersRandom.below(namespaces.length)];
      if (sizes.has(namespace) && isReachable(namespace))
        await grow(namespace, 1 + writersRandom.below(9));
    }),
);

async function withoutWriters(work: () => unknown): Promise<void> {
  await Promise.all(writers.map((writer) => writer.stop()));
  await work();
  for (const writer of writers) writer.start();
}

async function statusOf(model: string) {
  const { items } = await cluster.client.admin('read-model.list', { namespace: 'fleet' });
  return items.find(({ name }) => name === model) as any;
}

const isParked = async (namespace: string) =>
  ((await statusOf('bill')).parked ?? []).some((one) => one.namespace === namespace);

async function park(namespace: string, fault: string): Promise<void> {
  setFault(namespace, fault);
  await grow(namespace);
  await eventually(`${namespace} is parked`, () => isParked(namespace));
}

/** Writes for a customer, and waits for its rows in both models and for its reconciliation. */
async function expectServed(namespace: string): Promise<void> {
  await grow(namespace);
  const gb = sizes.get(namespace);
  const read = async () =>
    (await cluster.client.in(namespace).query<string>('GetVolume', VOLUME)).item.data as any;
  const { generation } = await read();
  for (const table of ['bill_v1.meter', 'inventory_v1.item']) {
    const query = `SELECT FROM ${table} WHERE namespace = '${namespace}' AND gb >= ${gb}`;
    await eventually(
      `${table} has the row of ${namespace}`,
      async () => (await sql(query)).length > 0,
    );
  }
  await eventually(
    `${namespace} is provisioned`,
    async () => (await read()).observedGeneration >= generation,
  );
}

/** Takes a bystander from each partition that has a majority. */
async function expectBystandersServed(): Promise<void> {
  const reachable = shuffle(BYSTANDERS.filter(isReachable), random);
  const chosen = new Map(reachable.map((namespace) => [map.homeOf(namespace), namespace]));
  await Promise.all([...chosen.values()].map(expectServed));
}

async function erase(namespace: string): Promise<void> {
  await withoutWriters(() => sizes.delete(namespace));
  await metactl(`delete --all -n ${namespace} --yes`);
  await metactl(`erase -n ${namespace} --yes --wait`);
}

const FAULTS: Record<string, () => Promise<unknown>> = {
  async 'a flood'() {
    const flood = async () => {
      for (let at = 0; at < floodEvents / 50; at += 1) {
        await cluster.client.in(FLOODER).command<string>('GrowVolume', { ...VOLUME, gb: 1 });
        sizes.set(FLOODER, sizes.get(FLOODER) + 1);
      }
    };
    await Promise.all([...Array.from({ length: 50 }, flood), expectBystandersServed()]);
    await expectServed(FLOODER);
  },

  async 'a call that hangs, and wakes up after its customer has caught up'() {
    await park(SLEEPER, 'hangs');
    await expectBystandersServed();
    setFault(SLEEPER, 'none');
    await expectServed(SLEEPER);
    setFault(SLEEPER, 'wakes');
  },

  async 'a killed instance'() {
    const name = INSTANCES[random.below(INSTANCES.length)];
    await app.kill(name);
    await expectBystandersServed();
    await app.deploy(name);
  },

  async 'a killed node'() {
    // Only n3 may be the sole voter of a partition.
    const node = ['n1', 'n2'][random.below(2)];
    await cluster.kill(node);
    await expectBystandersServed();
    await cluster.start(node);
  },

  async 'a lost partition, during which both instances restart'() {
    await pinVoters(cluster, LOST_PARTITION, ['n3']);
    lostPartition = LOST_PARTITION;
    await cluster.kill('n3');
    await expectBystandersServed();
    await Promise.all(INSTANCES.map((name) => app.deploy(name)));
    await expectBystandersServed();
    await eventually('the bill names the partition', async () => {
      return (await statusOf('bill')).unavailablePartitions?.join() === String(LOST_PARTITION);
    });
    await cluster.start('n3');
    lostPartition = null;
    await pinVoters(cluster, LOST_PARTITION, cluster.nodes);
  },

  async 'a trim'() {
    const horizon = new Date().toISOString();
    await expectBystandersServed();
    await cluster.settled();
    await sql(`INSERT INTO public.trimmed ${CHANGES}`);
    await metactl(`retention trim --before ${horizon} --yes --wait`);
    isTrimmed = true;
  },

  async 'the erasure of a parked and of a healthy customer'() {
    await park(PARKED_LEAVER, 'throws');
    for (const namespace of [PARKED_LEAVER, LEAVER]) await erase(namespace);
    await eventually(
      'the erased customer is released',
      async () => !(await isParked(PARKED_LEAVER)),
    );
  },

  async 'a rebuild of each model'() {
    await metactl('read-model rebuild bill -n fleet --detach');
    await expectBystandersServed();
    await eventually('the result waits', async () => (await statusOf('bill')).job.isWaiting);
    // A bill that is rebuilt from a trimmed log would lack its earlier charges.
    await metactl(`read-model ${isTrimmed ? 'cancel' : 'activate --yes'} bill -n fleet`);
    const inventory = await cluster.metactl(
      'read-model rebuild inventory -n fleet -o json'.split(' '),
    );
    expect(JSON.parse(inventory.out).report).toMatchObject({ differingRows: 0 });
  },

  'a restore': () =>
    withoutWriters(async () => {
      const backup = join(cluster.folder, 'backup');
      await metactl('cluster pause-writes');
      await metactl(`backup create ${backup}`);
      const backedUpAt = Date.now();
      await restoreOnlyNode(cluster, backup);
      // The new incarnation rejects a command id from up to five seconds after its backup.
      await eventually(
        'the cluster accepts new command ids',
        () => Date.now() > backedUpAt + 5_000,
      );
    }),
};

async function installWithPlantedFaults(): Promise<void> {
  setFault('fleet', 'none');
  const env = {
    NATS_URL: cluster.broker.url,
    DATABASE_URL: cluster.database.url,
    FAULTS: join(cluster.folder, 'faults.json'),
  };
  app = new InstalledExample(join(cluster.folder, 'read-models'), env);
  await app.install();
  writeFileSync(join(app.folder, 'src/planted-faults.ts'), PLANTED_FAULTS);
  const edit = (before, after) => app.edit('src/billing.ts', before, after);
  edit(/^/, "import { misbehave } from './planted-faults.js';\n");
  edit('isolate: true', '$&, handlerTimeoutMs: 500');
  edit('const now =', 'const factor = await misbehave(key.namespace); $&');
  edit('gb: event.data.sizeGb', '$& * factor');
}

async function createVolume(namespace: string): Promise<void> {
  const customer = cluster.client.in(namespace);
  await customer.command<string>('PutProject', { project: VOLUME.project });
  await customer.command<string>('CreateVolume', { ...VOLUME, gb: 10, description: 'Files' });
}

describeWith(missingPostgres(), `a back end of 200 customers, with seed ${testSeed}`, () => {
  beforeAll(async () => {
    cluster = await TestCluster.start({
      nodes: 3,
      partitions,
      // The application uses the default subjects, so it needs a broker of its own.
      broker: await startOwnBroker(),
      database: true,
      namespace: 'fleet',
      env: { METAD_GATHERED_NAMESPACES: '*,fleet=1' },
    });
    pool = new Pool({ connectionString: cluster.database.url, options: POOL_OPTIONS });
    await installWithPlantedFaults();
    await metactl(`apply -f ${app.folder}/kinds`);
    await Promise.all([app.buildRelease(), ...NAMESPACES.map(createVolume)]);
    await sql(`CREATE TABLE public.trimmed AS ${CHANGES} LIMIT 0`);
    await Promise.all(INSTANCES.map((name) => app.deploy(name)));
  }, installTimeoutMs);

  afterEach(() => expect(writers.flatMap(({ failures }) => failures.splice(0))).toEqual([]));

  afterAll(async () => {
    await Promise.all(writers.map((writer) => writer.stop()));
    await app?.close();
    await pool?.end();
    await cluster?.close();
  });

  it('parks the customers whose handler throws, overflows a column or hangs', async () => {
    for (const writer of writers) writer.start();
    await park(THROWING, 'throws');
    await park(OVERFLOWING, 'overflows');
    await park(HANGING, 'hangs');
    await expectBystandersServed();
  });

  it("lets a request for a bill wait for its own customer's write, and not for the parked ones", () =>
    withoutWriters(async () => {
      const [namespace] = BYSTANDERS;
      const customer = `customers/${namespace.slice('c-'.length)}`;
      const { position } = await app.http('a', `${customer}/volumes/main/data/growth`, { gb: 1 });
      sizes.set(namespace, sizes.get(namespace) + 1);
      const month = new Date().toISOString().slice(0, 7);
      const bill = await eventually('the bill is served', () =>
        app.http('b', `${customer}/bills/${month}?after=${position}`),
      );
      expect(bill).toMatchObject([{ namespace, month }]);
      const meters = await sql(`SELECT gb FROM bill_v1.meter WHERE namespace = '${namespace}'`);
      expect(meters).toEqual([{ gb: sizes.get(namespace) }]);
    }));

  it.each(shuffle(Object.keys(FAULTS), random))('serves the others through %s', async (name) => {
    await FAULTS[name]();
    await expectBystandersServed();
  });

  it('has the rows of all acknowledged commands once the handler is mended', async () => {
    await Promise.all(writers.map((writer) => writer.stop()));
    for (const namespace of [THROWING, OVERFLOWING, HANGING]) {
      expect(await isParked(namespace)).toBe(true);
      setFault(namespace, 'none');
    }
    await eventually(
      'the bill follows',
      async () => (await statusOf('bill')).state === 'following',
    );
    const acknowledged = `VALUES ${[...sizes].map(([key, gb]) => `('${key}', ${gb})`).join(',')}`;
    for (const actual of [
      'SELECT namespace, size_gb FROM volume',
      'SELECT namespace, gb FROM inventory_v1.item',
      'SELECT namespace, gb FROM bill_v1.meter',
    ])
      await expectSameRows(pool, actual, acknowledged);
    await expectProvisioned(pool);
    const changes = `SELECT * FROM public.trimmed WHERE namespace IN (SELECT namespace FROM volume)
      UNION ${CHANGES} AND type <> 'HistoryBegins'`;
    await expectSameRows(
      pool,
      `SELECT namespace, volume, month, ${GB_MS} FROM bill_v1.charge`,
      `SELECT namespace, volume, month, gb_ms FROM (${chargesFrom(changes)}) charges`,
    );
  });

  it('stores nothing of the erased customers', async () => {
    const tables = await sql(`SELECT format('%I.%I', schemaname, tablename) AS name FROM pg_tables
      WHERE schemaname ~ 'bill|inventory'`);
    const names = tables.map(({ name }) => name);
    expect(names).toContainEqual(expect.stringContaining('metad_parked'));
    for (const name of [...names, 'history']) {
      const rows = await sql(
        `SELECT * FROM ${name} t WHERE t::text ~ '${PARKED_LEAVER}|${LEAVER}'`,
      );
      expect([name, rows]).toEqual([name, []]);
    }
  });
});
