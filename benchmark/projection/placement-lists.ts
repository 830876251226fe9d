import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { measure } from '../client/look-ups.js';
import { median } from '../load/rounds.js';
import type { VersusOptions } from '../measures/versus.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { PlacementCluster } from './placement-cluster.js';

const FULL = { placements: 100_000, cells: 1_000, rounds: 5 };
const QUICK = { placements: 10_000, cells: 100, rounds: 1 };
const limit = 50;
const movesPerSecond = 500;
const movesPerTick = 5;
const CONSISTENCIES = ['any', 'linearizable'] as const;
const LOADS = [
  { name: '64 outstanding', callers: 64, hasMoves: false },
  { name: 'beside moves', callers: 64, hasMoves: true },
  { name: 'one outstanding', callers: 1, hasMoves: false },
];

type Call = () => Promise<unknown>;
type Calls = Readonly<Record<'select' | (typeof CONSISTENCIES)[number], Call>>;

/** Asks which tenants are in a cell, through the client and with a bare `SELECT`. */
export function placementLists(options: VersusOptions): Promise<FigureReport> {
  const { placements, cells, ...size } = options.quick ? QUICK : FULL;
  const { rounds = size.rounds } = options;
  return PlacementCluster.run({ ...options, members: 3, cells }, async (cluster) => {
    await cluster.place(placements);
    const pool = new pg.Pool({ connectionString: cluster.servers.databaseUrl ?? '' });
    const calls = createCalls(cluster, pool, cells);
    const rows: Figure[] = [];
    try {
      for (const load of LOADS) rows.push(...(await compare(cluster, calls, load, rounds)));
      rows.push(await timeListAfterMove(cluster));
    } finally {
      await pool.end();
    }
    const note = `${limit} of ${placements} placements in ${cells} cells; medians of ${rounds} rounds`;
    return { what: 'placement-lists', machine: describeMachine(), note, rows };
  });
}

function createCalls({ client, servers }: PlacementCluster, pool: pg.Pool, cells: number): Calls {
  const text = `SELECT * FROM ${servers.schema}.placement WHERE namespace = 'prod' AND cell = $1
    ORDER BY tenant LIMIT ${limit}`;
  let asked = 0;
  const nextCell = (): string => `cell-${(asked += 1) % cells}`;
  const list = (consistency: (typeof CONSISTENCIES)[number]) => async (): Promise<void> => {
    const params = { cell: nextCell() };
    const { items } = await client.query('ListPlacements', params, { limit, consistency });
    assert.equal(items?.length, limit);
  };
  const select = async (): Promise<void> => {
    const { rows } = await pool.query({ name: 'list', text, values: [nextCell()] });
    assert.equal(rows.length, limit);
  };
  return { select, any: list('any'), linearizable: list('linearizable') };
}

async function compare(
  cluster: PlacementCluster,
  calls: Calls,
  { name, callers, hasMoves }: (typeof LOADS)[number],
  rounds: number,
): Promise<Figure[]> {
  const rates: Record<keyof Calls, number[]> = { select: [], any: [], linearizable: [] };
  const measureAll = async (): Promise<void> => {
    for (let round = 0; round < rounds; round += 1) {
      for (const way of ['select', ...CONSISTENCIES] as const) {
        const { perSecond } = await measure(calls[way], callers);
        console.log(`  ${name}, ${way}: ${perSecond}/s`);
        rates[way].push(perSecond);
      }
    }
  };
  await (hasMoves ? besideMoves(cluster, measureAll) : measureAll());
  const shareOf = (way: keyof Calls): number =>
    Number(median(rates[way].map((rate, at) => rate / (rates.select[at] as number))).toFixed(2));
  return [
    { name: `${name}: select`, unit: 'per second', value: median(rates.select) },
    ...CONSISTENCIES.flatMap((way) => [
      { name: `${name}: ${way}`, unit: 'per second', value: median(rates[way]) },
      { name: `${name}: ${way}, of select`, unit: 'ratio', value: shareOf(way) },
    ]),
  ];
}

async function besideMoves(cluster: PlacementCluster, work: () => Promise<void>): Promise<void> {
  let isWorking = true;
  const move = async (): Promise<void> => {
    const moves: Promise<unknown>[] = [];
    const tickMs = (movesPerTick / movesPerSecond) * 1_000;
    for (let dueAt = performance.now(); isWorking; dueAt += tickMs) {
      await sleep(Math.max(0, dueAt - performance.now()));
      moves.push(...Array.from({ length: movesPerTick }, () => cluster.move()));
    }
    await Promise.all(moves);
  };
  await Promise.all([work().finally(() => (isWorking = false)), move()]);
  await cluster.servers.settled?.();
}

/** Each list asks for the cell that the preceding move has changed. */
async function timeListAfterMove(cluster: PlacementCluster): Promise<Figure> {
  const times: number[] = [];
  for (let count = 0; count < 200; count += 1) {
    const cell = await cluster.move();
    const startedAt = performance.now();
    await cluster.client.query('ListPlacements', { cell }, { limit });
    times.push(performance.now() - startedAt);
  }
  return { name: 'a list after a move', unit: 'ms', value: Number(median(times).toFixed(2)) };
}
