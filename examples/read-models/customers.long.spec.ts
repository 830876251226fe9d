// The example, installed from the packages, serves customers on three nodes under the roles that `metad init`
// generates. The operator types the commands of the guide. Each test continues where the previous one ended.
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseEnv, promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { Pool } from 'pg';
import { uuidV7 } from '@metad/client';
import { seededRandom } from '@metad/foundation';
import { NatsServer } from '../../test/cluster/process/nats-server.js';
import { SMALL_SEGMENTS } from '../../test/fixtures/cluster/test-node.js';
import { eventually, patienceMs } from '../../test/fixtures/eventually.js';
import { describeWith, missingNatsServer, missingPostgres } from '../../test/fixtures/needs.js';
import { OwnPostgres } from '../../test/fixtures/own-postgres.js';
import { installTimeoutMs } from '../../test/fixtures/packages.js';
import { testPort } from '../../test/fixtures/ports.js';
import { ProcessUnderTest } from '../../test/fixtures/process-under-test.js';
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
import { currentBuild } from '../../test/fixtures/releases.js';
import { testSeed } from '../../test/fixtures/share.js';
import { Page } from '../../test/system/deploy/production/page.js';

const guideText = Page.read('docs/guides/customers.md').text;
/** The indented lines of the quoted code are no commands. */
const guide = new Page(guideText.replace(/^```.*?^```/gms, ''));
const NODES = ['n1', 'n2', 'n3'];
/** Nothing happens to these customers. In the guide, globex is undone, initech leaves, and hooli floods. */
const BYSTANDERS = ['acme', ...Array.from({ length: 8 }, (_, at) => `c${at}`)];
const CUSTOMERS = [...BYSTANDERS, 'globex', 'initech', 'hooli'];
/** All customers use the same ids. */
const VOLUMES = ['main/logs', 'main/data'];

let home: string;
let postgres: OwnPostgres;
let broker: NatsServer;
let pool: Pool;
let app: InstalledExample;
let token: string;
const nodes = new Map<string, ProcessUnderTest>();

const sql = async (text: string) => (await pool.query(text)).rows;
const readSettings = (path: string) => parseEnv(readFileSync(join(home, path), 'utf8'));

/** Runs commands as the administrator, and returns their output. Throws if one of them fails. */
async function type(...commands: string[]): Promise<string> {
  const { PATH, NODE_COMPILE_CACHE } = process.env;
  const env = { PATH: `${home}/bin:${PATH}`, HOME: home, NODE_COMPILE_CACHE };
  const metactl = `metactl() { command metactl "$@" --timeout ${patienceMs}; }`;
  const script = ['exec 2>&1', metactl, ...commands].join('\n');
  const { stdout } = await promisify(execFile)('bash', ['-ec', script], { cwd: home, env }).catch(
    (error) => {
      throw new Error(`${commands.join('\n')}\nexited with ${error.code}:\n${error.stdout}`);
    },
  );
  return stdout;
}

async function startNode(name: string): Promise<void> {
  // The generated 30 partitions would only make the suite slower, and no test has reserved the default probe port.
  const settings = {
    ...readSettings(`etc/metad/${name}.env`),
    ...SMALL_SEGMENTS,
    METAD_PARTITIONS: '4',
    METAD_PROBE_PORT: String(await testPort()),
  };
  nodes.set(name, new ProcessUnderTest(currentBuild.metad, ['serve'], settings));
  await nodes.get(name).says(/"msg":"ready"/);
}

/** Follows the guide up to a running cluster. */
async function startCluster(): Promise<void> {
  mkdirSync(join(home, 'bin'));
  for (const name of ['metad', 'metactl']) symlinkSync(currentBuild[name], join(home, 'bin', name));
  const clientPort = await testPort();
  const addresses = [];
  for (const node of NODES) addresses.push(`${node}=127.0.0.1:${await testPort()}`);
  const flags = `--root ${home} --nodes ${addresses.join(',')} --backup ${home}/backup \
    --broker nats://127.0.0.1:${clientPort} \
    --database 'postgres://nodes@${new URL(postgres.url).host}/nodes?sslmode=disable'`;
  const [[init], [createToken]] = guide.blocks('Create the logins');
  await type(init.replace('…', flags));
  const created = await type(createToken);
  [token] = created.match(/^metad_\S+/m);
  const access = created.match(/^(tokens:| {2}.*)$/gm).join('\\n  ');
  await type(
    `sed -i 's/^access: {}/access:\\n  ${access}/' setup/setup.yaml`,
    'metad setup update --folder setup',
    `psql ${postgres.url} --file setup/database.sql`,
    ...NODES.map((node) => `install -D -m 600 -t etc/metad setup/nodes/${node}/metad/*`),
    'install -D -m 600 -t .config/nats/context setup/admin/*.json',
    'echo metad >.config/nats/context.txt',
  );
  const settings = 'include setup/broker.conf';
  broker = await NatsServer.start({ name: 'nats', directory: home, clientPort, settings });
  await Promise.all(NODES.map(startNode));
}

const random = seededRandom(testSeed);
const oneOf = <T>(items: T[]): T => items[random.below(items.length)];

/** The size of each volume according to the acknowledged commands, by its namespace and id. */
const sizes = new Map<string, number>();
let writingCustomers = CUSTOMERS;

/** Repeats a request at any instance until one has acknowledged it. */
function post(path: string, body: object) {
  const headers = { 'idempotency-key': uuidV7(Date.now()) };
  return eventually(`the acknowledgement of ${path}`, async () => {
    await app.http(oneOf([...app.serving.keys()]), `customers/${path}`, body, headers);
    return true;
  });
}

const writers = Array.from(
  { length: 4 },
  () =>
    new Loop(50, async () => {
      const [customer, volume, gb] = [oneOf(writingCustomers), oneOf(VOLUMES), 1 + random.below(9)];
      await post(`${customer}/volumes/${volume}/growth`, { gb });
      sizes.set(`c-${customer}/${volume}`, sizes.get(`c-${customer}/${volume}`) + gb);
    }),
);
const writersGoOn = () => Promise.all(writers.map((writer) => writer.completesRounds(10)));

/** Runs a step while the customers write, and then compares all rows with the acknowledged commands. */
async function expectRightRowsAfter(step: () => Promise<unknown>): Promise<void> {
  for (const writer of writers) writer.start();
  try {
    await writersGoOn();
    await step();
    await writersGoOn();
  } finally {
    await Promise.all(writers.map((writer) => writer.stop()));
  }
  const acknowledged = `VALUES ${[...sizes].map(([key, gb]) => `('${key}', ${gb})`).join(',')}`;
  for (const actual of [
    `SELECT concat_ws('/', namespace, project, name), size_gb FROM volume`,
    `SELECT namespace || '/' || volume, gb FROM inventory_v1.item WHERE 'c-' || company = namespace`,
    `SELECT namespace || '/' || volume, gb FROM bill_v1.meter`,
  ])
    await expectSameRows(pool, actual, acknowledged);
  await expectProvisioned(pool);
  await expectSameRows(
    pool,
    `SELECT namespace, volume, month, ${GB_MS} FROM bill_v1.charge`,
    `SELECT namespace, volume, month, gb_ms FROM (${chargesFrom(CHANGES)}) charges`,
  );
}

async function createVolume(customer: string, volume: string): Promise<void> {
  const body = { gb: 10, description: 'Files' };
  await app.http('a', `customers/${customer}/volumes/${volume}`, body);
  sizes.set(`c-${customer}/${volume}`, body.gb);
}

it('is quoted word for word in the guide', () => {
  const blocks = [...guideText.matchAll(/^```(?:ts|yaml)\n(?:\/\/|#) (\S+)\n(.*?)^```/gms)];
  expect(blocks).toHaveLength(guideText.match(/^```\w/gm).length);
  const unindented = (text: string) => text.replace(/^ +/gm, '');
  for (const [, file, code] of blocks) {
    const source = unindented(readFileSync(join(import.meta.dirname, file), 'utf8'));
    for (const part of code.split(/^ *\/\/ …\n/m)) expect(source).toContain(unindented(part));
  }
});

describeWith(missingNatsServer() ?? missingPostgres(), 'a back end of many customers', () => {
  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'metad-customers-'));
    postgres = await OwnPostgres.start();
    await startCluster();
    // The models share the nodes' database, so that one query can compare their tables with metad's.
    const DATABASE_URL = new URL('/nodes', postgres.url).href;
    pool = new Pool({ connectionString: DATABASE_URL, options: POOL_OPTIONS });
    const env = { ...readSettings('setup/application.env'), DATABASE_URL };
    app = new InstalledExample(join(home, 'read-models'), env);
    await app.install();
    await app.buildRelease();
    await type(
      'metactl apply -f read-models/kinds',
      'metactl cmd PutCell --set cell=eu-1 slots=20',
    );
    await Promise.all(['a', 'b'].map((name) => app.deploy(name)));
  }, installTimeoutMs);

  afterEach(() => {
    expect(writers.flatMap(({ failures }) => failures.splice(0))).toEqual([]);
  });

  afterAll(async () => {
    await Promise.all([
      app?.close(),
      pool?.end(),
      ...[...nodes.values()].map((node) => node.kill()),
    ]);
    await Promise.all([broker?.stop(), postgres?.close()]);
    rmSync(home, { recursive: true, force: true });
  });

  it('places and seeds the customers, and provisions and bills their volumes', async () => {
    for (const customer of CUSTOMERS)
      await app.http('b', `customers/${customer}`, { company: customer, cell: 'eu-1' });
    const seeds = CUSTOMERS.map((customer) => `('c-${customer}', 'main')`).join(',');
    await expectSameRows(pool, 'SELECT namespace, project FROM project', `VALUES ${seeds}`);
    for (const customer of CUSTOMERS)
      await Promise.all(VOLUMES.map((volume) => createVolume(customer, volume)));
    await expectRightRowsAfter(async () => {
      const list = await type(...guide.commands('Bill all customers with one model'));
      expect(list).toMatch(/^bill +1 +_all +following/m);
    });
  });

  it("loses nothing when a node and the provisioner's instance are killed", async () => {
    await expectRightRowsAfter(async () => {
      const node = JSON.parse(await type('metactl partition list -o json')).at(-1).leader;
      const [{ owner }] = await sql(`SELECT owner FROM _lock WHERE "group" = 'provision'`);
      const [instance] = [...app.serving].find(([, { child }]) => owner.includes(`:${child.pid}:`));
      await Promise.all([nodes.get(node).kill(), app.kill(instance)]);
      await writersGoOn();
      await post('acme/volumes/main/late', { gb: 1, description: 'After the failure' });
      sizes.set('c-acme/main/late', 1);
      await type('metactl wait volume main/late -n c-acme --for reconciled');
      await Promise.all([startNode(node), app.deploy(instance)]);
    });
  });

  it('undoes the changes of one customer', async () => {
    writingCustomers = CUSTOMERS.filter((customer) => customer !== 'globex');
    await expectRightRowsAfter(async () => {
      const since = new Date().toISOString();
      await post('globex/volumes/main/logs/growth', { gb: 1_000 });
      await post('globex/volumes/main/mistake', { gb: 1, description: 'A mistake' });
      await type('metactl delete volume main/data -n c-globex');
      const volumes = `SELECT name FROM volume WHERE namespace = 'c-globex' AND generation = observed_generation`;
      await expectSameRows(pool, volumes, `VALUES ('logs'), ('mistake')`);
      await type(...guide.commands('Undo one customer').map((line) => line.replace('2h', since)));
    });
  });

  it('lets a customer leave, and refuses its name afterwards', async () => {
    writingCustomers = [...BYSTANDERS, 'globex'];
    await expectRightRowsAfter(async () => {
      await type(...guide.commands('Let a customer leave'));
      for (const volume of VOLUMES) sizes.delete(`c-initech/${volume}`);
    });
    for (const table of ['history', 'bill_v1.charge'])
      expect(await sql(`SELECT * FROM ${table} WHERE namespace = 'c-initech'`)).toEqual([]);
    expect(await sql('SELECT free::int FROM cell')).toEqual([{ free: 20 - CUSTOMERS.length + 1 }]);
    const signUp = app.http('a', 'customers/initech', { company: 'Another', cell: 'eu-1' });
    await expect(signUp).rejects.toThrow('PRECONDITION_FAILED');
    await expect(createVolume('initech', 'main/late')).rejects.toThrow('parent-exists');
  });

  it('serves the other customers while one floods', async () => {
    let [requests, rejections, isFlooding] = [0, 0, true];
    const flood = async () => {
      while (isFlooding)
        await createVolume('hooli', `main/v${(requests += 1)}`).catch((error) => {
          if (!error.message.includes('QUOTA_EXCEEDED')) throw error;
          rejections += 1;
        });
    };
    await expectRightRowsAfter(async () => {
      expect(await type(...guide.commands('Limit one customer'))).toContain('c-hooli');
      const others = eventually('the quota rejects the flood', () => rejections > 100)
        .then(writersGoOn)
        .finally(() => (isFlooding = false));
      await Promise.all([others, ...Array.from({ length: 32 }, flood)]);
    });
  });

  it("gives a customer's token nothing of another customer", async () => {
    const url = `http://127.0.0.1:${readSettings('etc/metad/n1.env').METAD_HTTP_PORT}/api/v1`;
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
    const query = (path: string, params = {}) =>
      fetch(`${url}/queries/${path}`, {
        method: 'POST',
        headers,
        body: JSON.stringify({ params }),
      });
    const { items } = await (await query('c-acme/ListVolumes')).json();
    expect(items.map(({ namespace }) => namespace)).toEqual(['c-acme', 'c-acme', 'c-acme']);
    for (const namespace of ['c-globex', 'fleet', '_all']) {
      const replies = await Promise.all([
        query(`${namespace}/ListVolumes`),
        query(`${namespace}/GetVolume`, { project: 'main', name: 'logs' }),
        fetch(`${url}/watch/${namespace}?from=snapshot&kind=volume`, { headers }),
      ]);
      expect([namespace, ...replies.map(({ status }) => status)]).toEqual([
        namespace,
        403,
        403,
        403,
      ]);
    }
  });

  it('has bills that a replay confirms, and has needed no further permission', async () => {
    expect(await type('metactl read-model verify bill -n fleet')).toMatch(/live tables +equal/);
    expect(readFileSync(join(home, 'nats.log'), 'utf8')).not.toContain('Violation');
    expect(guide.listUnusedSections()).toEqual([]);
  });
});
