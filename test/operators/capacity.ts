/** The machines and reservations of the model, and the checks of their remainders. */
import { expect } from '@jest/globals';
import { execute } from '../fixtures/test-database.js';
import type { World } from './step.js';

/** No step erases this namespace. */
export const CAPACITY_NAMESPACE = 'fleet';
export const MACHINES = ['m1', 'm2'];
export const RESERVATIONS = MACHINES.flatMap((machine) => [`${machine}/a`, `${machine}/b`]);

/** The field `cpu` of each machine and of each existing reservation, by id. */
export type CpuById = Record<string, number>;
export const INITIAL_CPU: CpuById = { m1: 6, m2: 6, 'm1/a': 3, 'm2/a': 3 };

/** Returns the key fields of a record, and its kind as the names of commands spell it. */
export function parseId(id: string) {
  const [machine, name] = id.split('/');
  return name
    ? { kind: 'Reservation', key: { machine, name } }
    : { kind: 'Machine', key: { machine } };
}

export const freeCpuOf = (cpu: CpuById, machine: string): number =>
  RESERVATIONS.filter((id) => id.startsWith(`${machine}/`)).reduce(
    (free, id) => free - (cpu[id] ?? 0),
    cpu[machine],
  );

/** Compares the data of all machines and reservations in `source` with the model. */
function expectRecords(source: string, records: object[], cpu: CpuById): void {
  const expected = Object.keys(cpu).map((id) => ({
    ...parseId(id).key,
    cpu: cpu[id],
    ...(MACHINES.includes(id) && { freeCpu: freeCpuOf(cpu, id) }),
  }));
  expect({ [source]: new Set(records) }).toEqual({ [source]: new Set(expected) });
}

export async function checkRemainders({ deployment, model }: World): Promise<void> {
  const client = deployment.cluster.client.in(CAPACITY_NAMESPACE);
  const records = [];
  for (const { kind, key } of [...MACHINES, ...RESERVATIONS].map(parseId)) {
    const reply = await client.find(`Get${kind}`, key);
    if (reply) records.push(reply.item.data);
  }
  expectRecords('lookups', records, model.state.cpu);

  const rows = await Promise.all(
    [
      'SELECT machine, cpu::int, free_cpu::int AS "freeCpu" FROM metad.machine',
      'SELECT machine, name, cpu::int FROM metad.reservation',
    ].map((sql) => execute(deployment.postgresServer.url, sql)),
  );
  expectRecords('SQL', rows.flat(), model.state.cpu);
}

export function checkRestoredRemainders(source: string, partitions, cpu: CpuById): void {
  const records = partitions
    .flatMap(({ records }) => [...records.records('machine'), ...records.records('reservation')])
    .map(({ value }) => value);
  expectRecords(source, records, cpu);
}
