import type { PgDatabase } from '@metad/projection';
import { median } from '../load/rounds.js';
import { withDatabase } from '../projection/node-rebuild.js';
import { PlacementCluster } from '../projection/placement-cluster.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import type { VersusOptions } from './versus.js';

const FULL = { placements: 30_000, moves: 60_000, rounds: 3 };
const QUICK = { placements: 1_000, moves: 1_000, rounds: 1 };

const STEPS = [
  'rebuild --all',
  'rebuild history',
  'copy history',
  'rebuild placement',
  'rebuild placement --source log',
  'copy placement',
  'verify --all',
  'rebuild --current',
  'verify --current',
];

/** Times the jobs of `metactl projection` on idle nodes, beside PostgreSQL's copies of the tables. */
export function rebuild(options: VersusOptions): Promise<FigureReport> {
  const size = options.quick ? QUICK : FULL;
  const { rounds = size.rounds } = options;
  return PlacementCluster.run({ ...options, members: 3 }, async (cluster) => {
    const writing = await secondsOf(async () => {
      await cluster.place(size.placements);
      await cluster.moveUntil(size.moves);
    });
    const times = await timeSteps(cluster, STEPS, rounds);
    const rows = [
      { name: 'writing the log', unit: 's', value: writing },
      ...times,
      ratioOf(times, 'rebuild --all', 'rebuild history'),
      ratioOf(times, 'rebuild placement', 'copy placement'),
      ratioOf(times, 'rebuild history', 'copy history'),
    ];
    const note = `${size.placements} placements, ${size.moves} moves, three nodes; medians of ${rounds}`;
    return { what: 'rebuild', machine: describeMachine(), note, rows };
  });
}

/** Runs the steps in turn, and returns their median times. A step is a job or `copy <table>`. */
async function timeSteps(
  cluster: PlacementCluster,
  steps: readonly string[],
  rounds: number,
): Promise<Figure[]> {
  const results = steps.map((name) => ({ name, times: [] as number[] }));
  for (let round = 0; round < rounds; round += 1) {
    for (const { name, times } of results) {
      const table = /^copy (\w+)$/.exec(name)?.[1];
      const seconds = await (table === undefined
        ? secondsOf(() => cluster.metactl('projection', ...name.split(' ')))
        : withDatabase(cluster.servers, (database) => timeCopy(database, table)));
      console.log(`  ${name}: ${seconds} s`);
      times.push(seconds);
      await cluster.servers.settled?.();
    }
  }
  return results.map(({ name, times }) => ({ name, unit: 's', value: median(times) }));
}

/** Returns the seconds in which PostgreSQL copies a live table and then creates the same indexes. */
async function timeCopy(database: PgDatabase, projection: string): Promise<number> {
  const { rows } = await database.run<{ tablename: string; indexdef: string }>({
    text: `SELECT tablename, indexdef FROM projection_version
      JOIN pg_indexes ON schemaname = current_schema() AND tablename = projection || '_v' || version
      WHERE projection = $1 AND state = 'live'`,
    values: [projection],
  });
  if (!rows[0]) throw new Error(`the projection ${projection} has no live table`);
  const text = [
    `CREATE TABLE copied AS TABLE ${rows[0].tablename}`,
    ...rows.map(({ indexdef }) => indexdef.replace(/INDEX .+? USING/, 'INDEX ON copied USING')),
  ].join('; ');
  const seconds = await secondsOf(() => database.run({ text }));
  await database.run({ text: 'DROP TABLE copied' });
  return seconds;
}

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await work();
  return Math.round(performance.now() - startedAt) / 1_000;
}

function ratioOf(times: readonly Figure[], one: string, other: string): Figure {
  const timeOf = (step: string): number => Number(times.find(({ name }) => name === step)?.value);
  const value = Number((timeOf(one) / timeOf(other)).toFixed(2));
  return { name: `${one} / ${other}`, unit: 'ratio', value };
}
