// The placements of the example control plane, written for PostgreSQL alone.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import pg from 'pg';
import { eventually } from '../../test/cluster/process/child.js';
import { PostgresServer } from '../../test/cluster/process/postgres-server.js';
import { forEachConcurrently } from '../../tools/demo/control-plane.js';
import type { Trace } from '../../tools/demo/trace.js';

const port = 20530;
const connections = 32;

const SCHEMA = `
  CREATE TABLE machine (machine text PRIMARY KEY, cpu int CHECK (cpu >= 0), memory int CHECK (memory >= 0));
  CREATE TABLE workload (name text PRIMARY KEY, cpu int, memory int, phase text, machine text);
  CREATE TABLE reservation (workload text PRIMARY KEY REFERENCES workload, machine text REFERENCES machine);
  CREATE INDEX ON reservation (machine);
  CREATE TABLE placement (id serial PRIMARY KEY, workload text, machine text, since timestamptz DEFAULT now());
  CREATE TABLE vm (workload text PRIMARY KEY, machine text)`;

const STATEMENTS = {
  place: `WITH taken AS (UPDATE machine m SET cpu = m.cpu - w.cpu, memory = m.memory - w.memory
      FROM workload w WHERE w.name = $1 AND m.machine = $2),
    reserved AS (INSERT INTO reservation VALUES ($1, $2))
    INSERT INTO placement (workload, machine) VALUES ($1, $2)`,
  provision: 'INSERT INTO vm VALUES ($1, $2) ON CONFLICT (workload) DO UPDATE SET machine = $2',
  report: `UPDATE workload SET phase = 'running', machine = $2 WHERE name = $1`,
};

/** Places all tasks, and returns the time of each placement. */
export const placeInPostgres = (directory: string, trace: Trace): Promise<number[]> =>
  withSynchronousStandby(directory, (pool) => placeAll(pool, trace));

/** Runs `work` on a new primary that has a synchronous standby. */
export async function withSynchronousStandby<Result>(
  directory: string,
  work: (pool: pg.Pool, serverPids: readonly number[]) => Promise<Result>,
): Promise<Result> {
  const primary = await PostgresServer.start({
    directory: join(directory, 'primary'),
    port,
    settings: { synchronous_standby_names: '*' },
  });
  const pool = new pg.Pool({ connectionString: primary.url, max: connections });
  pool.on('error', () => undefined); // The server may stop before idle connections have closed.
  let standby: PostgresServer | undefined;
  try {
    const copy = await primary.copy();
    writeFileSync(join(copy, 'standby.signal'), '', { mode: 0o666 });
    standby = await PostgresServer.start({
      directory: copy,
      port: port + 1,
      settings: { primary_conninfo: primary.url },
    });
    const synchronous = `SELECT FROM pg_stat_replication WHERE sync_state = 'sync'`;
    await eventually(
      'a synchronous standby',
      async () => (await pool.query(synchronous)).rowCount === 1,
    );
    return await work(pool, [primary.pid, standby.pid]);
  } finally {
    await pool.end();
    await primary.stop();
    await standby?.stop();
  }
}

async function placeAll(pool: pg.Pool, { machines, tasks }: Trace): Promise<number[]> {
  const workloads = tasks.map(({ workload }) => workload);
  await pool.query(SCHEMA);
  for (const [table, rows] of Object.entries({ machine: machines, workload: workloads })) {
    await pool.query(
      `INSERT INTO ${table} SELECT * FROM json_populate_recordset(null::${table}, $1)`,
      [JSON.stringify(rows)],
    );
  }
  const free = machines.map((machine) => ({ ...machine }));
  const times: number[] = [];
  await forEachConcurrently(workloads, connections, async ({ name: workload, cpu, memory }) => {
    const fitting = free.filter((one) => one.cpu >= cpu && one.memory >= memory);
    const chosen = fitting[Math.floor(Math.random() * fitting.length)];
    if (chosen === undefined) return;
    chosen.cpu -= cpu;
    chosen.memory -= memory;
    for (const [name, text] of Object.entries(STATEMENTS))
      await pool.query({ name, text, values: [workload, chosen.machine] });
    times.push(performance.now());
  });
  return times;
}
