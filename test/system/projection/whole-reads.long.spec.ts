import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { randomUUID } from 'node:crypto';
import { seededRandom } from '@metad/foundation';
import { Pool } from 'pg';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually, pause } from '../../fixtures/eventually.js';
import { OwnPostgres } from '../../fixtures/own-postgres.js';
import { isFullRun, testSeed } from '../../fixtures/share.js';

// Real nodes run transfers, referrers and unique values, while SQL statements and lists check them.

/** A page of all accounts takes two statements. */
const ACCOUNTS = 300;
const BALANCE = 100;
const KINDS = [
  { kind: 'account', fields: { balance: { type: 'integer' } } },
  { kind: 'plan', fields: {} },
  {
    kind: 'purchase',
    fields: { plan: { type: 'id' } },
    references: [{ kind: 'plan', by: ['plan'] }],
  },
  {
    kind: 'site',
    fields: { domain: { type: 'text', optional: true } },
    uniqueInNamespace: ['domain'],
  },
];
const CHECK = `SELECT is_whole('account', 'plan', 'purchase', 'site') AS whole,
  (SELECT sum(balance)::int FROM account) AS total,
  (SELECT count(*)::int FROM purchase WHERE plan NOT IN (SELECT name FROM plan)) AS dangling,
  (SELECT (count(domain) - count(DISTINCT domain))::int FROM site) AS duplicates`;
const CORRECT = { whole: true, total: ACCOUNTS * BALANCE, dangling: 0, duplicates: 0 };

const random = seededRandom(testSeed);

describe.each([
  ['three nodes', 3, { METAD_LEADERS: 'apart' }],
  ...(isFullRun ? [['six nodes with a replication factor', 6, { METAD_REPLICAS: '3' }]] : []),
])('%s', (_, nodes, env) => {
  let postgres: OwnPostgres;
  let cluster: TestCluster;
  let pool: Pool;
  let tasks: Promise<unknown>;
  let isRunning = true;
  const seen = { whole: 0, pages: 0, wrong: [] as object[], wrongPages: 0, notWhole: 0 };
  /** The rows of `change` that a program has found by polling, and its index in each partition. */
  const polled = { rows: 0, indexes: new Map<number, number>() };

  const send = (command: string, data: object) =>
    cluster.request(`cmd.prod.${command}`, { commandId: randomUUID(), data });
  const transact = (...commands: object[]) => send('Transaction', { commands });
  const putAccount = (at: number, balance: number) => ({
    command: 'PutAccount',
    data: { name: `a${at}`, balance },
  });

  /** Each caller has its own accounts, so it knows their balances. */
  function transfers(caller: number) {
    const own = Array.from({ length: 20 }, (_, at) => ({ at: caller * 20 + at, balance: BALANCE }));
    return async () => {
      const [from] = own.splice(random.below(own.length), 1);
      const to = own[random.below(own.length)]!;
      own.push(from!);
      const { error } = await transact(
        putAccount(from!.at, (from!.balance -= 7)),
        putAccount(to.at, (to.balance += 7)),
      );
      expect(error).toBeUndefined();
    };
  }

  async function refer() {
    const name = randomUUID();
    await send('PutPlan', { name });
    await send('PutPurchase', { name, plan: name });
    await send('DeletePurchase', { name });
    await send('DeletePlan', { name });
  }

  async function passDomain() {
    const name = `s${random.below(20)}`;
    await send('PutSite', { name, domain: 'example.org' });
    await send('PutSite', { name });
  }

  /** Returns null while the database is down. */
  const query = (text: string, values: unknown[] = []) =>
    pool.query(text, values).then(
      ({ rows }) => rows,
      (error) => {
        if (/^(42|22)/.test(error.code ?? '')) throw error;
        return null;
      },
    );

  async function checkSql() {
    const [row] = (await query(CHECK)) ?? [];
    if (row?.whole === false) seen.notWhole += 1;
    if (row?.whole !== true) return;
    seen.whole += 1;
    if (JSON.stringify(row) !== JSON.stringify(CORRECT)) seen.wrong.push(row);
  }

  async function checkPage() {
    const request = { limit: 1_000, consistency: 'any' };
    const { items } = await cluster.request('query.prod.ListAccounts', request);
    const total = (items as any[]).reduce((sum, { data }) => sum + data.balance, 0);
    seen.pages += 1;
    if (total !== CORRECT.total) seen.wrongPages += 1;
  }

  async function poll() {
    const rows = await query(
      `SELECT partition, count(*)::int, max(index)::int FROM change
        LEFT JOIN unnest($1::int[], $2::bigint[]) AS seen(partition, last) USING (partition)
        WHERE index > coalesce(last, 0) GROUP BY partition`,
      [[...polled.indexes.keys()], [...polled.indexes.values()]],
    );
    for (const { partition, count, max } of rows ?? []) {
      polled.rows += count;
      polled.indexes.set(partition, max);
    }
  }

  const repeat = async (pauseMs: number, action: () => Promise<unknown>) => {
    for (; isRunning; await pause(pauseMs)) await action();
  };
  /** Waits until some more statements have seen whole tables. */
  const becomesWhole = async (statements = 15) => {
    const wanted = seen.whole + statements;
    await Promise.race([tasks, eventually('whole statements', () => seen.whole >= wanted)]);
    expect(seen.wrong).toEqual([]);
  };
  const soleWriter = () =>
    eventually('a leader of partition 0', async () => {
      const { items } = await cluster.admin<any>('_any', 'partition.describe', { partition: 0 });
      return items[0].leader as string | null;
    });
  /** Waits until the tables show a write that is sent now. */
  const moveOn = async () => {
    const name = randomUUID();
    await send('PutPlan', { name });
    await eventually(
      'a new row',
      async () => (await query('SELECT FROM plan WHERE name = $1', [name]))?.length,
    );
  };

  beforeAll(async () => {
    postgres = await OwnPostgres.start();
    const database = { url: postgres.url, close: () => postgres.close() };
    cluster = await TestCluster.start({
      nodes,
      partitions: 4,
      database,
      env: { ...SPREAD, ...env },
    });
    pool = new Pool({ connectionString: postgres.url, options: '-c search_path=metad' });
    pool.on('error', () => undefined);
    for (const kind of KINDS) {
      const written = { about: 'A record of the test', key: ['name'], ...kind };
      expect(await cluster.admin('_any', 'kind.apply', { written })).not.toHaveProperty('error');
    }
    for (let first = 0; first < ACCOUNTS; first += 100)
      await transact(...Array.from({ length: 100 }, (_, at) => putAccount(first + at, BALANCE)));
    await eventually('the accounts', async () => {
      expect(await query(CHECK)).toEqual([CORRECT]);
      return true;
    });
    tasks = Promise.all([
      ...[0, 1, 2].map((caller) => repeat(60, transfers(caller))),
      repeat(60, refer),
      repeat(60, passDomain),
      repeat(50, checkSql),
      repeat(200, checkPage),
      repeat(300, poll),
    ]);
    tasks.catch(() => undefined);
  });

  afterAll(async () => {
    isRunning = false;
    await pool.end();
    await cluster.close();
  });

  it('show only whole transactions, also during a rebuild', async () => {
    await becomesWhole(40);
    const { jobId } = await cluster.admin('n2', 'projection.rebuild', { name: 'account' });
    await cluster.jobsEnded();
    expect(await cluster.admin('n2', 'job.show', { jobId })).toMatchObject({ state: 'done' });
    await becomesWhole();
    expect(seen.pages).toBeGreaterThan(0);
    // A starved machine is an overload, at which the writer may give up.
    if (!cluster.logs().includes('may show parts of transactions'))
      expect(seen).toMatchObject({ notWhole: 0, wrongPages: 0 });
  });

  it('are whole again after the sole writer is killed', async () => {
    const victim = await soleWriter();
    await cluster.kill(victim);
    await moveOn();
    await becomesWhole();
    await cluster.start(victim);
  });

  it('are whole again while the sole writer is silent, and after it has woken up', async () => {
    const victim = cluster.node(await soleWriter());
    victim.signal('SIGSTOP');
    try {
      await moveOn();
      await becomesWhole();
    } finally {
      victim.signal('SIGCONT');
    }
    await moveOn();
    await becomesWhole();
  });

  it('are whole again after a restart of the database', async () => {
    await postgres.stop();
    await postgres.startAgain();
    await moveOn();
    await becomesWhole();
  });

  it('let a program that polls by index find every row', async () => {
    isRunning = false;
    await tasks;
    await cluster.settled();
    await poll();
    expect(await query('SELECT count(*)::int FROM change')).toEqual([{ count: polled.rows }]);
    expect(seen.wrong).toEqual([]);
  });
});
