import assert from 'node:assert/strict';
import { MetadClient } from '@metad/client';
import { forEachConcurrently } from '../../tools/demo/control-plane.js';
import { ProcessorUse } from '../load/processor-use.js';
import { median } from '../load/rounds.js';
import { ensureFolder } from '../load/system-under-test.js';
import type { VersusOptions } from '../measures/versus.js';
import { connectEtcdCounter } from '../peers/etcd/counter.js';
import { startEtcd } from '../peers/etcd/servers.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { assertInstalled } from '../peers/packages.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { CELL, cells, MOVABLE } from './move-kinds.js';
import { createCells, measureRate, outstanding } from './moves.js';
import { withSynchronousStandby } from './postgres-placements.js';

const FULL = { records: 10_000, moveRounds: 12, counterRounds: 5, seconds: 2 };
const QUICK = { records: 1_000, moveRounds: 1, counterRounds: 1, seconds: 0.5 };
type Timing = typeof FULL;
const counterCallers = 32;

const COUNTER = {
  kind: 'counter',
  about: 'A number that many callers raise',
  key: ['name'],
  fields: { count: { type: 'integer' } },
} as const;
const COUNTER_COMMANDS = { Increment: { set: { count: 'self.count + 1' }, event: 'Incremented' } };

interface Counter {
  increment(): Promise<unknown>;
  read(): Promise<number>;
}

/** Compares a declared move with the equal patch, and a declared counter with the other ways to count. */
export async function declaredCommands(options: VersusOptions): Promise<FigureReport> {
  await assertInstalled(['metad', 'etcd']);
  const timing = options.quick ? QUICK : FULL;
  const rows = [
    ...(await measureMetad(options, timing)),
    ...(await measureEtcd(options, timing)),
    ...(await measurePostgres(options, timing)),
  ];
  const rateOf = (way: string): number =>
    Number(rows.find(({ name }) => name === `${way}: increments`)?.value);
  rows.push({
    name: 'declared counter, of update',
    unit: 'ratio',
    value: rateOf('declared') / rateOf('update'),
  });
  const note = `${timing.records} records in ${cells} cells; a counter with ${counterCallers} callers`;
  return { what: 'declared-commands', machine: describeMachine(), note, rows };
}

async function measureMetad(options: VersusOptions, timing: Timing): Promise<Figure[]> {
  const directory = ensureFolder(options, 'metad');
  const servers = await startMetad({ ...options, directory });
  const connection = { servers: servers.natsUrl, namespace: 'bench', timeoutMs: 60_000 };
  const metad = await MetadClient.connect(connection);
  try {
    for (const written of [CELL, MOVABLE, { ...COUNTER, commands: COUNTER_COMMANDS }])
      await metad.admin('kind.apply', { written });
    const rows = await measureMoves(metad, servers, timing);
    const counters = metad.kind(COUNTER);
    const ways = {
      declared: (name: string) => metad.command('Increment', { name }),
      update: (name: string) =>
        counters.update({ name }, ({ count }) => ({ name, count: count + 1 })),
    };
    for (const [name, increment] of Object.entries(ways)) {
      await counters.put({ name, count: 0 });
      const counter = {
        increment: () => increment(name),
        read: async () => Number((await counters.get({ name }))?.data.count),
      };
      rows.push(...(await measureCounter(name, counter, servers.pids(), timing)));
      await servers.settled?.();
    }
    return rows;
  } finally {
    await metad.close();
    await servers.stop();
  }
}

/** The two ways to move take turns, in alternating order. The first round only warms the servers up. */
async function measureMoves(
  metad: MetadClient,
  servers: MetadServers,
  { records, moveRounds, seconds }: Timing,
): Promise<Figure[]> {
  const brief = { brief: true };
  const places = Array.from({ length: records }, (_, at) => at % cells);
  await createCells(metad);
  await forEachConcurrently([...places.keys()], outstanding.metad, (at) =>
    metad.command('PutCluster', { name: `r${at}`, cell: `c${places[at]}`, brokers: 3 }, brief),
  );
  const ways = {
    patch: (name: string, cell: string) =>
      metad.command('PatchCluster', { name, cell, movedAt: new Date().toISOString() }, brief),
    declared: (name: string, to: string) => metad.command('MoveCluster', { name, to }, brief),
  };
  let at = 0;
  const moveNext = (move: typeof ways.patch): Promise<unknown> => {
    at = (at + 1) % records;
    places[at] = (Number(places[at]) + 1 + Math.floor(Math.random() * (cells - 1))) % cells;
    return move(`r${at}`, `c${places[at]}`);
  };
  const results: Record<keyof typeof ways, number>[] = [];
  for (let round = 0; round <= moveRounds; round += 1) {
    const rates = { patch: 0, declared: 0 };
    const order = ['patch', 'declared'] as const;
    for (const way of round % 2 === 0 ? order : order.toReversed()) {
      rates[way] = await measureRate(() => moveNext(ways[way]), outstanding.metad, seconds);
      await servers.settled?.();
    }
    console.log(`  moves: ${JSON.stringify(rates)}`);
    if (round > 0) results.push(rates);
  }
  const ratio = median(results.map(({ patch, declared }) => declared / patch));
  return [
    {
      name: 'declared moves',
      unit: 'per second',
      value: median(results.map((one) => one.declared)),
    },
    { name: 'declared moves, of patches', unit: 'ratio', value: ratio },
  ];
}

async function measureEtcd(options: VersusOptions, timing: Timing): Promise<Figure[]> {
  const servers = await startEtcd({ ...options, directory: ensureFolder(options, 'etcd') });
  const counter = connectEtcdCounter(
    String(servers.address.endpoints[(await servers.leader()) - 1]),
  );
  try {
    return await measureCounter('etcd', counter, servers.pids(), timing);
  } finally {
    counter.close();
    await servers.stop();
  }
}

const measurePostgres = (options: VersusOptions, timing: Timing): Promise<Figure[]> =>
  withSynchronousStandby(options.directory, async (pool, pids) => {
    await pool.query(`CREATE TABLE counter (name text PRIMARY KEY, count int);
      INSERT INTO counter VALUES ('c', 0)`);
    const increment = {
      name: 'increment',
      text: `UPDATE counter SET count = count + 1 WHERE name = 'c'`,
    };
    const counter = {
      increment: () => pool.query(increment),
      read: async () =>
        Number((await pool.query<{ count: number }>('SELECT count FROM counter')).rows[0]?.count),
    };
    return measureCounter('PostgreSQL', counter, pids, timing);
  });

/** Also checks that the counter has every acknowledged increment. The first round only warms the servers up. */
async function measureCounter(
  label: string,
  counter: Counter,
  serverPids: readonly number[],
  { counterRounds, seconds }: Timing,
): Promise<Figure[]> {
  let acknowledged = 0;
  const increment = (): Promise<unknown> => counter.increment().then(() => (acknowledged += 1));
  const results: { rate: number; cpuMicros: number }[] = [];
  for (let round = 0; round <= counterRounds; round += 1) {
    const use = new ProcessorUse(serverPids);
    const rate = await measureRate(increment, counterCallers, seconds);
    const { load, servers } = use.stop();
    console.log(`  ${label}: ${rate} increments per second`);
    if (round > 0) results.push({ rate, cpuMicros: ((load + servers) * 1e6) / rate });
  }
  assert.equal(await counter.read(), acknowledged, `the counter of ${label} is wrong`);
  return [
    {
      name: `${label}: increments`,
      unit: 'per second',
      value: median(results.map(({ rate }) => rate)),
    },
    { name: `${label}: CPU`, unit: 'µs', value: median(results.map(({ cpuMicros }) => cpuMicros)) },
  ];
}
