// Two instances of the example, installed from the packages, go through the life of a cluster while a
// writer and a reader run. Each test continues from the state that the previous one left.
// @covers libs/client/src/read-model
import { execFile } from 'node:child_process';
import { cpSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { Pool } from 'pg';
import { ERROR_CODES } from '@metad/contract';
import { seededRandom } from '@metad/foundation';
import { startOwnBroker } from '../../test/fixtures/broker/test-broker.js';
import { Shell } from '../../test/fixtures/cli/console-session.js';
import { expectGuideOutput } from '../../test/fixtures/cli/typed-guide.js';
import {
  expectMetactl,
  LayoutChange,
  restoreOnlyNode,
} from '../../test/fixtures/cluster/layout-change.js';
import { TestCluster } from '../../test/fixtures/cluster/test-cluster.js';
import { eventually, patienceMs, pause } from '../../test/fixtures/eventually.js';
import { describeWith, missingPostgres } from '../../test/fixtures/needs.js';
import {
  installTimeoutMs,
  npmInstall,
  repository,
  tarballOf,
} from '../../test/fixtures/packages.js';
import { testPort } from '../../test/fixtures/ports.js';
import { ProcessUnderTest } from '../../test/fixtures/process-under-test.js';
import { testSeed } from '../../test/fixtures/share.js';

const MODELS = ['inventory', 'billing', 'search'];
const TSC = join(repository, 'node_modules/typescript-7/bin/tsc');
const UNDEFINED_TABLE = '42P01';
/** The volumes `c0/v0` to `c19/v59` are never deleted. They are too many for one batch of a build. */
const customers = Array.from({ length: 20 }, (_, at) => `c${at}`);
const names = Array.from({ length: 60 }, (_, at) => `v${at}`);
const PERMANENT = `'^c[0-9]+/v[0-9]+$'`;
const permanentCount = customers.length * names.length;

let cluster: TestCluster;
let pool: Pool;
let folder: string;
let gathering: LayoutChange;
/** The month in which the permanent volumes were created. */
let firstMonth: string;
/** The name of a volume's size, which one test changes. */
let sizeField = 'sizeGb';

const sql = async (text: string) => (await pool.query(text)).rows;
const metactl = (line: string) => expectMetactl(cluster, line);
const send = (command: string, data: object) => cluster.client.command<string>(command, data);
/** A restored cluster never accepts a command that was begun before the restore, so this one gives up early. */
const tryToSend = (command: string, data: object) =>
  cluster.client.command<string>(command, data, { timeoutMs: 2_000 });
const volume = (size: number, datacenter = 'ber', description = 'Old logs') => ({
  datacenter,
  description,
  [sizeField]: size,
});

// The application

interface Instance {
  readonly child: ProcessUnderTest;
  readonly url: string;
  readonly release: Release;
}
interface Release {
  readonly main: string;
  readonly billingVersion: number;
  readonly sizeField: string;
}

const releases: Release[] = [];
const processes: ProcessUnderTest[] = [];
/** The instances that a load balancer would use, by name. */
const serving = new Map<string, Instance>();

/** Unlike `runIn`, this lets the writer and the reader go on. */
const run = (program: string, ...args: string[]) =>
  promisify(execFile)(program, args, {
    cwd: folder,
    env: { ...process.env, NODE_OPTIONS: '', DATABASE_URL: cluster.database.url },
  }).catch((error) => {
    throw new Error(`${error.message}\n${error.stdout}`);
  });

function edit(file: string, before: string | RegExp, after: string): void {
  const text = readFileSync(join(folder, file), 'utf8');
  expect(text).toMatch(before);
  writeFileSync(join(folder, file), text.replace(before, after));
}

const generateTypes = () => metactl(`kind types --omit-computed -f ${folder}/kinds`);

/** The first release is built as a user does it, and the edited ones with a much faster compiler. */
async function buildRelease(changes: Partial<Release>): Promise<void> {
  if (releases.length === 0) await run('npm', 'run', 'build');
  else await run(process.execPath, TSC, '-p', 'tsconfig.build.json', '--incremental', 'false');
  const target = join(folder, `release-${releases.length + 1}`);
  renameSync(join(folder, 'dist'), target);
  releases.push({ ...releases.at(-1), ...changes, main: join(target, 'main.js') });
}

/** Replaces an instance by one of the latest release, and waits for its readiness probe. */
async function deploy(name: string): Promise<void> {
  const former = serving.get(name);
  serving.delete(name);
  await former?.child.stop();
  const release = releases.at(-1);
  const port = await testPort();
  const child = new ProcessUnderTest(release.main, [], {
    NATS_URL: cluster.broker.url,
    DATABASE_URL: cluster.database.url,
    PGAPPNAME: `instance ${name}`,
    PORT: String(port),
  });
  processes.push(child);
  await child.says(/successfully started/);
  const url = `http://127.0.0.1:${port}`;
  await eventually(`${name} is ready`, async () => (await fetch(`${url}/ready`)).ok);
  serving.set(name, { child, url, release });
}

async function kill(name: string): Promise<void> {
  const { child } = serving.get(name);
  serving.delete(name);
  await child.kill();
}

async function http(name: string, method: string, path: string, body?: object) {
  const reply = await fetch(`${serving.get(name).url}/${path}`, {
    method,
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  });
  const text = await reply.text();
  if (!reply.ok) throw new Error(`${method} ${path}: ${text}`);
  return text && JSON.parse(text);
}

// The operator

/** Returns the exit code and the result of a subcommand that follows a job. */
async function runJob(verb: string, model: string, ...flags: string[]) {
  const line = ['read-model', verb, model, '-n', 'prod', '-o', 'json', ...flags];
  const { code, out, err } = await cluster.metactl(line);
  if (out === '') throw new Error(`metactl ${line.join(' ')} exited with ${code}: ${err}`);
  return { code, ...JSON.parse(out) };
}

async function expectRebuild(model: string, differingRows = 0): Promise<void> {
  const report = { differingRows, notCompared: null, skippedEntries: 0 };
  expect(await runJob('rebuild', model)).toMatchObject({ code: 0, state: 'done', report });
}

/** Describes the newest version of a model. */
async function statusOf(model: string) {
  const { items } = await cluster.client.admin('read-model.list', { namespace: 'prod' });
  return items.findLast(({ name }) => name === model);
}

/** Returns the horizon at which the bill begins, or null. */
async function readHistorySince(): Promise<string | null> {
  const [{ state }] = await sql(`SELECT state FROM billing_v2.metad_state WHERE name = 'live'`);
  return JSON.parse(state).horizon;
}

// The writer and the reader

/** Repeats a step in the background, and collects its failures. */
class Loop {
  rounds = 0;
  readonly failures: string[] = [];
  private running: Promise<void> | null = null;
  private isStopping = false;

  constructor(
    private readonly pauseMs: number,
    private readonly step: () => Promise<unknown>,
  ) {}

  start(): void {
    this.running ??= this.run();
  }

  async stop(): Promise<void> {
    this.isStopping = true;
    await this.running;
    [this.running, this.isStopping] = [null, false];
  }

  async completesRounds(count: number): Promise<void> {
    const wanted = this.rounds + count;
    await eventually(`${count} more rounds`, () => this.rounds >= wanted);
  }

  private async run(): Promise<void> {
    while (!this.isStopping) {
      await this.step().catch((error) => this.failures.push(String(error)));
      this.rounds += 1;
      await pause(this.pauseMs);
    }
  }
}

const random = seededRandom(testSeed);
const oneOf = <T>(items: T[]): T => items[random.below(items.length)];

function chooseCommand(): [string, object] {
  const permanent = { customer: oneOf(customers), name: oneOf(names) };
  const temporary = { customer: oneOf(['c0', 'guest']), name: 'scratch' };
  const [size, word] = [1 + random.below(500), `w${random.below(100)}`];
  return oneOf([
    ['PatchVolume', { ...permanent, [sizeField]: size }],
    ['PatchVolume', { ...permanent, [sizeField]: size, description: `Logs of ${word}` }],
    ['PutVolume', { ...temporary, ...volume(size, oneOf(['ber', 'tmp'])) }],
    ['DeleteVolume', temporary],
    ['PutCustomer', { customer: oneOf([permanent.customer, 'guest']), company: word }],
    ['PutDatacenter', { datacenter: oneOf(['ber', 'tmp']), city: word }],
    oneOf([
      ['DeleteCustomer', { customer: 'guest' }],
      ['DeleteDatacenter', { datacenter: 'tmp' }],
    ]),
  ]);
}

// The rules reject some commands, and others meet a stopped cluster. metad's history says which took effect.
const writer = new Loop(30, () =>
  tryToSend(...chooseCommand()).catch((error) => {
    const isRetryable = ERROR_CODES[error.code]?.retryable;
    if (!isRetryable && !['NOT_FOUND', 'RULE_VIOLATED'].includes(error.code)) throw error;
  }),
);

/** The latest total that the reader has seen in each version of the bill. */
const totals = new Map<number, number>();
const GB_MS = 'round("gbHours" * 3600000)::bigint';

async function readTables(): Promise<void> {
  const [counts] = await sql(`SELECT
    (SELECT count(company || city)::int FROM inventory_v1.item WHERE id ~ ${PERMANENT}) AS items,
    (SELECT count(*)::int FROM search_v1.keywords WHERE volume ~ ${PERMANENT}) AS keywords`);
  expect(counts).toEqual({ items: permanentCount, keywords: permanentCount });
  for (const version of [1, 2]) {
    const [bill] = await sql(`SELECT count(DISTINCT volume)::int, sum(${GB_MS})::float8 AS total
      FROM billing_v${version}.charge WHERE volume ~ ${PERMANENT}`).catch((error) => {
      if (error.code === UNDEFINED_TABLE && !totals.has(version)) return [];
      throw error;
    });
    if (bill === undefined) continue;
    expect(bill.count).toBe(permanentCount);
    expect(bill.total).toBeGreaterThanOrEqual(totals.get(version) ?? 0);
    totals.set(version, bill.total);
  }
}

async function readThrough(name: string): Promise<void> {
  const instance = serving.get(name);
  try {
    expect(await http(name, 'GET', 'inventory/Oslo')).toHaveLength(customers.length);
    expect(await http(name, 'GET', 'search?q=v7')).toHaveLength(customers.length);
    const bill = await http(name, 'GET', `bills/c1/${firstMonth}`);
    expect(bill).toHaveLength(names.length);
  } catch (error) {
    if (instance !== undefined && serving.get(name) === instance) throw error;
  }
}

const reader = new Loop(100, () => Promise.all([readTables(), readThrough(oneOf(['a', 'b']))]));

// The rows that metad's own views and history call for

const SIZE = `coalesce(record ->> 'capacityGb', record ->> 'sizeGb')::int`;
const CHANGES = `SELECT record_id, valid_from_index, step, valid_from, record::jsonb, type
  FROM history WHERE kind = 'volume'`;

const chargesFrom = (changes: string) => `
  SELECT record_id AS volume, to_char(month, 'YYYY-MM') AS month, record ->> 'customer' AS customer,
    sum(${SIZE} * extract(epoch FROM upper(used) - lower(used)) * 1000)::bigint AS gb_ms,
    max(${SIZE}) AS peak
  FROM (SELECT *, lead(valid_from) OVER (PARTITION BY record_id ORDER BY valid_from_index, step) AS valid_to
      FROM (${changes}) changes) periods,
    generate_series(date_trunc('month', valid_from), valid_to, '1 month') month,
    tstzrange(greatest(valid_from, month), least(valid_to, month + '1 month')) used
  WHERE record IS NOT NULL AND NOT isempty(used) GROUP BY 1, 2, 3`;

/** Returns a model's rows and those that it should have, as two queries, for each of its tables. */
function comparisons(changes: string): [string, string][] {
  const sizeColumn = sizeField === 'sizeGb' ? 'size_gb' : 'capacity_gb';
  const versions = new Set([...serving.values()].map(({ release }) => release.billingVersion));
  return [
    [
      'SELECT id, gb, customer, company, datacenter, city FROM inventory_v1.item',
      `SELECT customer || '/' || name, ${sizeColumn}, customer, company, datacenter, city
       FROM volume JOIN customer USING (customer) JOIN datacenter USING (datacenter)`,
    ],
    ['SELECT id, company FROM inventory_v1.customer', 'SELECT customer, company FROM customer'],
    ['SELECT id, city FROM inventory_v1.datacenter', 'SELECT datacenter, city FROM datacenter'],
    [
      'SELECT volume, words FROM search_v1.keywords',
      `SELECT customer || '/' || name, string_to_array(lower(name || ' ' || description), ' ') FROM volume`,
    ],
    ...[...versions].map((version): [string, string] => [
      `SELECT volume, month, customer, ${GB_MS} ${version > 1 ? ', "peakGb"' : ''} FROM billing_v${version}.charge`,
      `SELECT volume, month, customer, gb_ms ${version > 1 ? ', peak' : ''} FROM (${chargesFrom(changes)}) charges`,
    ]),
  ];
}

let marks = 0;

/** Lets the writer write, reads a write of each instance from the other, and compares all rows. */
async function expectRightRows(changes = CHANGES): Promise<void> {
  await writer.completesRounds(15);
  await writer.stop();
  try {
    for (const [name, other] of ['ab', 'ba']) {
      const description = `mark${(marks += 1)}`;
      const size = { [serving.get(name).release.sizeField]: marks };
      await http(name, 'PUT', 'volumes/c0/marked', { datacenter: 'ber', description, ...size });
      expect(await http(other, 'GET', `search?q=${description}`)).toEqual(['c0/marked']);
    }
    for (const [actual, expected] of comparisons(changes)) {
      await eventually(`the right rows of ${actual}`, async () => {
        const differences = await sql(`WITH actual AS (${actual}), expected AS (${expected})
          (SELECT 'extra', * FROM (TABLE actual EXCEPT ALL TABLE expected) rows LIMIT 3) UNION ALL
          (SELECT 'missing', * FROM (TABLE expected EXCEPT ALL TABLE actual) rows LIMIT 3)`);
        expect(differences).toEqual([]);
        return true;
      });
    }
  } finally {
    writer.start();
  }
}

/** Waits until all models have moved to the cluster's new incarnation, and checks that none had to wait. */
async function expectModelsToGoOn(historySince = null, changes = CHANGES): Promise<void> {
  const { position } = await eventually('the cluster accepts writes', () =>
    tryToSend('PutCustomer', { customer: 'c0', company: 'Restored' }),
  );
  for (const model of MODELS) {
    const status = await eventually(`${model} has moved, or waits`, async () => {
      const status = await statusOf(model);
      const hasMoved = status.position.split('.')[1] === position.split('.')[1];
      return (hasMoved || status.state === 'waiting') && status;
    });
    expect(status.waitingReason).toBeNull();
  }
  expect(await readHistorySince()).toBe(historySince);
  await expectRightRows(changes);
}

async function restoreCompleteBackup(name: string, env: NodeJS.ProcessEnv = {}): Promise<void> {
  const backup = join(cluster.folder, name);
  await metactl('cluster pause-writes');
  await metactl(`backup create ${backup}`);
  await restoreOnlyNode(cluster, backup, { env });
}

/** The changes of a bill that begins at a horizon. */
const changesSince = (horizon: string) => `SELECT record_id, valid_from_index, step, record,
  CASE type WHEN 'HistoryBegins' THEN '${horizon}' ELSE valid_from END AS valid_from
  FROM (${CHANGES}) retained`;

async function createRecords(): Promise<void> {
  for (const [datacenter, city] of Object.entries({ ber: 'Berlin', osl: 'Oslo', dub: 'Dublin' }))
    await send('PutDatacenter', { datacenter, city });
  for (const customer of customers) await send('PutCustomer', { customer, company: customer });
  for (const size of [10, 20]) {
    for (const customer of customers) {
      const commands = names.map((name) => ({
        command: 'PutVolume',
        data: { customer, name, ...volume(size, name === 'v0' ? 'osl' : 'ber') },
      }));
      await send('Transaction', { commands });
    }
  }
  const { item } = await cluster.client.query<string>('GetVolume', { customer: 'c1', name: 'v0' });
  firstMonth = item.createdAt.slice(0, 7);
}

describeWith(await missingPostgres(), 'the example of read models', () => {
  beforeAll(async () => {
    // The application uses the default subjects, so it needs a broker of its own.
    cluster = await TestCluster.start({ broker: await startOwnBroker(), database: true });
    const options = '-c search_path=metad -c timezone=UTC';
    pool = new Pool({ connectionString: cluster.database.url, options });
    folder = join(cluster.folder, 'read-models');
    cpSync(import.meta.dirname, folder, {
      recursive: true,
      filter: (path) => !['node_modules', 'dist', 'package-lock.json'].includes(basename(path)),
    });
    npmInstall(folder, await tarballOf('client'));
    await metactl(`apply -f ${folder}/kinds`);
    await Promise.all([buildRelease({ billingVersion: 1, sizeField }), createRecords()]);
  }, installTimeoutMs);

  afterEach(() => {
    expect([writer.failures.splice(0), reader.failures.splice(0)]).toEqual([[], []]);
  });

  afterAll(async () => {
    await Promise.all([writer.stop(), reader.stop()]);
    await Promise.all(processes.map((child) => child.kill()));
    await pool?.end();
    await cluster?.close();
  });

  it('has the types that its kinds generate', async () => {
    expect(readFileSync(join(folder, 'src/metad-kinds.ts'), 'utf8')).toBe(await generateTypes());
  });

  it('passes its unit test', async () => {
    const { stderr } = await run('npm', 'test', '--', `--testTimeout=${patienceMs}`);
    expect(stderr).toMatch(/Tests: +1 passed/);
  });

  it('builds its tables when two instances start at once', async () => {
    writer.start();
    await Promise.all(['a', 'b'].map(deploy));
    reader.start();
    await expectRightRows();
  });

  it('prints what the README shows', async () => {
    const env = { ...process.env, NATS_URL: cluster.broker.url, METAD_NAMESPACE: 'prod' };
    const shell = new Shell(folder, env);
    const program = join(repository, 'dist/src/cli/metactl/main.js');
    await shell.type(
      `metactl() { '${process.execPath}' '${program}' "$@" --timeout ${patienceMs}; }`,
    );
    await shell.type(`curl() { command curl "\${@/localhost:3000/${serving.get('a').url}}"; }`);
    await expectGuideOutput(
      'examples/read-models/README.md',
      shell,
      cluster.httpOf('n1'),
      'Try it',
    );
  });

  it('runs a new version of the bill beside the old one', async () => {
    edit('src/billing.ts', 'version: 1', 'version: 2');
    edit('src/billing.ts', 'gbHours!: number;', "$& @Column('integer') peakGb!: number;");
    edit(
      'src/billing.ts',
      'gbHours }',
      'gbHours, peakGb: Math.max(charge?.peakGb ?? 0, meter.gb) }',
    );
    await buildRelease({ billingVersion: 2 });
    await deploy('a');
    await expectRightRows();
    const path = `bills/c1/${firstMonth}`;
    expect((await http('a', 'GET', path))[0]).toHaveProperty('peakGb');
    expect((await http('b', 'GET', path))[0]).not.toHaveProperty('peakGb');
    await deploy('b');
  });

  it('corrects damaged rows in a rebuild', async () => {
    await sql(`UPDATE inventory_v1.item SET gb = 0 WHERE id = 'acme/logs';
      DELETE FROM search_v1.keywords WHERE volume = 'acme/logs';
      INSERT INTO billing_v2.charge VALUES ('acme/none', '2020-01', 'acme', 1, 1)`);
    await eventually('version 1 has stopped', async () =>
      /billing +1 +missing/.test(await metactl('read-model list -n prod')),
    );
    for (const model of MODELS) await expectRebuild(model, 1);
    await expectRightRows();
  });

  it('finishes a rebuild whose instance is killed while it applies the differences', async () => {
    await sql(`INSERT INTO billing_v2.charge VALUES ('acme/none', '2020-01', 'acme', 1, 1)`);
    // The job must delete this row, so the lock holds it in its last transaction.
    const blocker = await pool.connect();
    let name: string;
    let rebuilding: Promise<object>;
    try {
      await blocker.query(
        `BEGIN; SELECT FROM billing_v2.charge WHERE volume = 'acme/none' FOR UPDATE`,
      );
      rebuilding = runJob('rebuild', 'billing').catch((error) => error);
      const [{ pid }] = (await blocker.query('SELECT pg_backend_pid() AS pid')).rows;
      name = await eventually('the job waits for the row', async () => {
        const [waiting] = await sql(
          `SELECT application_name FROM pg_stat_activity WHERE ${pid} = ANY (pg_blocking_pids(pid))`,
        );
        return waiting?.application_name.replace('instance ', '');
      });
      await kill(name);
    } finally {
      blocker.release(true);
    }
    expect(await rebuilding).toMatchObject({ code: 0, report: { differingRows: 1 } });
    expect(await sql(`SELECT FROM billing_v2.charge WHERE volume = 'acme/none'`)).toEqual([]);
    await deploy(name);
    await expectRightRows();
  });

  it('removes an erased volume from the bill, and a rebuild does not bring it back', async () => {
    const charges = () => sql(`SELECT FROM billing_v2.charge WHERE volume = 'acme/logs'`);
    await send('DeleteVolume', { customer: 'acme', name: 'logs' });
    await eventually('the volume is charged', async () => (await charges()).length > 0);
    await metactl('erase volume acme/logs -n prod --yes --wait');
    await eventually('the charge is gone', async () => (await charges()).length === 0);
    await expectRebuild('billing');
    await expectRightRows();
  });

  it('replays old events after a field is renamed', async () => {
    const KINDS = 'kinds/storage.yaml';
    const field = 'type: integer, min: 1, max: 65536';
    const pair = `sizeGb: { ${field}, from: self.capacityGb }\n  capacityGb: { ${field}, from: self.sizeGb }`;
    edit(KINDS, `sizeGb: { ${field} }`, pair);
    await metactl(`kind apply -f ${folder}/kinds`);
    sizeField = 'capacityGb';

    writeFileSync(join(folder, 'src/metad-kinds.ts'), await generateTypes());
    for (const file of ['billing', 'inventory']) edit(`src/${file}.ts`, /sizeGb/g, sizeField);
    await buildRelease({ sizeField });
    await deploy('a');
    await expectRightRows();
    await deploy('b');

    edit(KINDS, pair, `capacityGb: { ${field} }`);
    edit(KINDS, /$/, 'dropped: [sizeGb]\n');
    await metactl(`kind apply -f ${folder}/kinds`);
    for (const model of MODELS) await expectRebuild(model);
    await expectRightRows();
  });

  it('goes on by itself after the restore of a complete backup', async () => {
    await restoreCompleteBackup('backup');
    await expectModelsToGoOn();
  });

  it('goes on by itself after the namespace is gathered with its history', async () => {
    await cluster.jobsEnded();
    gathering = new LayoutChange(cluster, '--gather prod');
    await gathering.run();
    await expectModelsToGoOn();
  });

  it('keeps the whole bill after a trim, although a rebuild is requested', async () => {
    const horizon = new Date().toISOString();
    await writer.completesRounds(15);
    await cluster.settled();
    await sql(`CREATE TABLE public.trimmed AS ${CHANGES}`);
    await metactl(`retention trim --before ${horizon} --yes --wait`);
    const allChanges = `TABLE public.trimmed UNION ${CHANGES} AND type <> 'HistoryBegins'`;

    for (const model of ['inventory', 'search']) await expectRebuild(model);
    expect(await runJob('rebuild', 'billing')).toMatchObject({ code: 7, state: 'waiting' });
    await expectRightRows(allChanges);
    expect(await statusOf('billing')).toMatchObject({
      state: 'waiting',
      waitingReason: expect.stringContaining('the log is trimmed'),
    });
    expect(await readHistorySince()).toBeNull();
  });

  it('bills from the horizon once an operator activates that rebuild', async () => {
    // The reader would rightly notice that the bill has shrunk.
    await reader.stop();
    expect(reader.rounds).toBeGreaterThan(0);
    expect([...totals.keys()]).toEqual([1, 2]);
    const { code, report } = await runJob('activate', 'billing', '--yes');
    expect(code).toBe(0);
    expect(report.differingRows).toBeGreaterThanOrEqual(permanentCount);
    await eventually(
      'the bill follows',
      async () => (await statusOf('billing')).state === 'following',
    );
    await expectRightRows(changesSince(await readHistorySince()));
  });

  it('keeps its totals through a restore and a change of the layout, under a retention policy', async () => {
    const historySince = await readHistorySince();
    await writer.stop();
    await cluster.settled();
    // The copy has negative indexes, so that it precedes the later changes in any layout.
    await sql(`CREATE TABLE public.billed AS SELECT record_id, valid_from_index - 1000000 AS valid_from_index,
      step, record, valid_from FROM (${changesSince(historySince)}) changes`);
    const changes = `TABLE public.billed UNION ALL SELECT record_id, valid_from_index, step, record, valid_from
      FROM (${CHANGES}) later
      WHERE type <> 'HistoryBegins' AND valid_from > (SELECT max(valid_from) FROM public.billed)`;
    await metactl('retention set --keep 30d');
    await metactl('retention trim --before now --yes --wait');
    writer.start();
    await expectRightRows(changes);

    await restoreCompleteBackup('trimmed-backup', gathering.settings);
    await expectModelsToGoOn(historySince, changes);
    await cluster.jobsEnded();
    await new LayoutChange(cluster, '--gather none --partitions 3').run();
    await expectModelsToGoOn(historySince, changes);
  });
});
