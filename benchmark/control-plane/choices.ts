import assert from 'node:assert/strict';
import { isRuleViolation, MetadClient } from '@metad/client';
import { MetadError } from '@metad/contract';
import type pg from 'pg';
import { forEachConcurrently } from '../../tools/demo/control-plane.js';
import type { Trace } from '../../tools/demo/trace.js';
import { median } from '../load/rounds.js';
import { ensureFolder } from '../load/system-under-test.js';
import type { VersusOptions } from '../measures/versus.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { outstanding } from './moves.js';
import { withSynchronousStandby } from './postgres-placements.js';
import { describeTrace, loadTrace } from './traces.js';

const FLOOD = { targets: 15_000, callers: 64, seconds: 10 };
const CONNECTIONS = [4, 8, 16, 32];

const amount = { type: 'integer', min: 0 } as const;
const MACHINE = {
  kind: 'machine',
  about: 'A machine',
  key: ['machine'],
  fields: {
    cpu: amount,
    memory: amount,
    freeCpu: { type: 'integer', remainderOf: 'cpu' },
    freeMemory: { type: 'integer', remainderOf: 'memory' },
  },
};
const TASK = {
  kind: 'task',
  about: 'A task on a machine',
  key: ['name'],
  references: [{ kind: 'machine', by: ['machine'] }],
  fields: {
    machine: { type: 'id' },
    cpu: { ...amount, consumes: 'machine.freeCpu' },
    memory: { ...amount, consumes: 'machine.freeMemory' },
  },
  commands: {
    AddTask: {
      effect: 'create',
      input: { cpu: amount, memory: amount },
      set: { cpu: 'input.cpu', memory: 'input.memory' },
      choose: { machine: { sort: '-freeCpu' } },
      event: 'TaskAdded',
    },
  },
};

const SCHEMA = `
  DROP TABLE IF EXISTS task, machine;
  CREATE TABLE machine (machine text PRIMARY KEY, cpu int CHECK (cpu >= 0), memory int CHECK (memory >= 0));
  CREATE INDEX ON machine (cpu DESC) INCLUDE (memory);
  CREATE TABLE task (name text PRIMARY KEY, machine text REFERENCES machine, cpu int, memory int)`;
const ADD_TASK = `
  WITH chosen AS (SELECT machine FROM machine WHERE cpu >= $2 AND memory >= $3
      ORDER BY cpu DESC LIMIT 1 FOR NO KEY UPDATE SKIP LOCKED),
    taken AS (UPDATE machine SET cpu = cpu - $2, memory = memory - $3 FROM chosen
      WHERE machine.machine = chosen.machine RETURNING machine.machine)
  INSERT INTO task SELECT $1, machine, $2, $3 FROM taken`;

type Data = Readonly<Record<string, unknown>>;

/** Resolves to false if the task fits nowhere. */
type Place = (task: Trace['tasks'][number]['workload']) => Promise<boolean>;

/** Places the tasks of a trace where the most CPUs are free, in metad and in PostgreSQL. */
export async function choices(options: VersusOptions, folder: string): Promise<FigureReport> {
  const trace = loadTrace(folder, options.quick);
  const rounds = options.rounds ?? (options.quick ? 1 : 5);
  const servers = await startMetad({
    ...options,
    directory: ensureFolder(options, 'metad'),
  });
  const metad = await MetadClient.connect({
    servers: servers.natsUrl,
    namespace: 'quiet',
    timeoutMs: 60_000,
  });
  const rows: Figure[] = [];
  try {
    for (const written of [MACHINE, TASK]) await metad.admin('kind.apply', { written });
    await withSynchronousStandby(options.directory, async (pool) => {
      const connections = await findBestConnections(pool, trace);
      const rates: [own: number, other: number][] = [];
      // The first round only warms the nodes up.
      for (let round = 0; round <= rounds; round += 1) {
        const own = await measureMetad(servers, metad.in(`round-${round}`), trace);
        const other = await measurePostgres(pool, trace, connections);
        console.log(`  metad ${own}, PostgreSQL ${other} with ${connections} connections`);
        if (round > 0) rates.push([own, other]);
      }
      rows.push(
        { name: 'metad', unit: 'per second', value: median(rates.map(([own]) => own)) },
        { name: 'PostgreSQL', unit: 'per second', value: median(rates.map(([, other]) => other)) },
        { name: 'ratio', unit: 'ratio', value: median(rates.map(([own, other]) => own / other)) },
      );
    });
    rows.push(...(await measureFlood(metad, options.quick ? 2 : FLOOD.seconds)));
  } finally {
    await metad.close();
    await servers.stop();
  }
  return { what: 'choices', machine: describeMachine(), note: describeTrace(folder, trace), rows };
}

async function measureRate(
  { tasks }: Trace,
  callers: number,
  place: Place,
  settle?: () => Promise<unknown>,
): Promise<number> {
  let placed = 0;
  const startedAt = performance.now();
  await forEachConcurrently(tasks, callers, async ({ workload }) => {
    if (await place(workload)) placed += 1;
  });
  const rate = Math.round((1_000 * placed) / (performance.now() - startedAt));
  await settle?.();
  return rate;
}

const addTask = (metad: MetadClient, data: Data): Promise<boolean> =>
  metad.command<string>('AddTask', data, { brief: true }).then(
    () => true,
    (error: unknown) => {
      if (isRuleViolation(error, 'no-target')) return false;
      throw error;
    },
  );

const putMachines = (metad: MetadClient, machines: Trace['machines']): Promise<void> =>
  forEachConcurrently(machines, outstanding.metad, (machine) =>
    metad.command<string>('PutMachine', { ...machine }, { brief: true }),
  );

async function measureMetad(
  servers: MetadServers,
  metad: MetadClient,
  trace: Trace,
): Promise<number> {
  await putMachines(metad, trace.machines);
  await servers.settled?.();
  const place: Place = ({ name, cpu, memory }) => addTask(metad, { name, cpu, memory });
  return measureRate(trace, outstanding.metad, place, async () => servers.settled?.());
}

async function measurePostgres(pool: pg.Pool, trace: Trace, connections: number): Promise<number> {
  await pool.query(SCHEMA);
  await pool.query('INSERT INTO machine SELECT * FROM json_populate_recordset(null::machine, $1)', [
    JSON.stringify(trace.machines),
  ]);
  await pool.query('VACUUM ANALYZE machine');
  return measureRate(trace, connections, async ({ name, cpu, memory }) => {
    const query = { name: 'add', text: ADD_TASK, values: [name, cpu, memory] };
    return (await pool.query(query)).rowCount === 1;
  });
}

async function findBestConnections(pool: pg.Pool, trace: Trace): Promise<number> {
  const rates: number[] = [];
  for (const connections of CONNECTIONS)
    rates.push(await measurePostgres(pool, trace, connections));
  return CONNECTIONS[rates.indexOf(Math.max(...rates))] as number;
}

/** Times the puts of a quiet namespace while another one searches in vain. Every target lacks only memory. */
async function measureFlood(quiet: MetadClient, seconds: number): Promise<Figure[]> {
  const flooding = quiet.in('flood');
  const machineAt = (at: number) => ({ machine: `m${at}`, cpu: 1 + at, memory: 1 });
  await putMachines(
    flooding,
    Array.from({ length: FLOOD.targets }, (_, at) => machineAt(at)),
  );
  const endsAt = performance.now() + seconds * 1_000;
  const latencies: number[] = [];
  let searches = 0;
  const search = async (): Promise<void> => {
    while (performance.now() < endsAt) {
      const task = { name: `t${(searches += 1)}`, cpu: 1, memory: 2 };
      assert(
        !(await addTask(flooding, task).catch(ignoreOverload)),
        'a futile search found a target',
      );
    }
  };
  const put = async (): Promise<void> => {
    for (let at = performance.now(); at < endsAt; at = performance.now()) {
      await quiet.command<string>('PutMachine', machineAt(latencies.length % 100));
      latencies.push(performance.now() - at);
    }
  };
  await Promise.all([put(), ...Array.from({ length: FLOOD.callers }, search)]);
  const p99 = latencies.sort((a, b) => a - b)[Math.floor(latencies.length * 0.99)] as number;
  return [
    { name: 'futile searches', unit: 'per second', value: searches / seconds },
    { name: 'p99 beside the flood', unit: 'ms', value: p99 },
  ];
}

function ignoreOverload(error: unknown): boolean {
  if (error instanceof MetadError && error.code === 'OVERLOADED') return false;
  throw error;
}
