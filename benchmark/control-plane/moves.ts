import assert from 'node:assert/strict';
import { MetadClient } from '@metad/client';
import type pg from 'pg';
import { forEachConcurrently } from '../../tools/demo/control-plane.js';
import { eventually } from '../../test/cluster/process/child.js';
import { median } from '../load/rounds.js';
import { ensureFolder } from '../load/system-under-test.js';
import type { VersusOptions } from '../measures/versus.js';
import { startMetad } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { readRecords } from './load.js';
import { CELL, cells, CLUSTER, GUARDED, PLAIN, slots } from './move-kinds.js';
import { withSynchronousStandby } from './postgres-placements.js';

const FULL = { records: 100_000, rounds: 5, seconds: 2 };
const QUICK = { records: 1_000, rounds: 1, seconds: 0.5 };
const GUARDED_MOVES = 'moves under a condition';
export const outstanding = { metad: 256, postgres: 32 };

/** The trigger locks the cells in the order of their names, because two moves could deadlock otherwise. */
const SCHEMA = `
  CREATE TABLE cell (cell text PRIMARY KEY, free bigint CHECK (free >= 0));
  CREATE TABLE plain (name text PRIMARY KEY, cell text, brokers int);
  CREATE TABLE cluster (name text PRIMARY KEY, cell text REFERENCES cell, brokers int);
  CREATE FUNCTION consume() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    IF OLD.cell < NEW.cell THEN UPDATE cell SET free = free + OLD.brokers WHERE cell = OLD.cell; END IF;
    UPDATE cell SET free = free - NEW.brokers WHERE cell = NEW.cell;
    IF OLD.cell >= NEW.cell THEN UPDATE cell SET free = free + OLD.brokers WHERE cell = OLD.cell; END IF;
    RETURN NULL;
  END $$`;

/** Writes a record. Only metad has the kind `guarded`. */
type Put = (kind: 'plain' | 'cluster' | 'guarded', name: string, cell: string) => Promise<unknown>;
type Timing = typeof FULL;

const numbers = (length: number): number[] => Array.from({ length }, (_, at) => at);
const movedRecordsOf = ({ records }: Pick<Timing, 'records'>): number => Math.min(records, 10_000);
export const randomCell = (): string => `c${Math.floor(Math.random() * cells)}`;

/** Compares moves and placements with plain puts, in metad and in PostgreSQL with a trigger. */
export async function moves(options: VersusOptions): Promise<FigureReport> {
  const timing = options.quick ? QUICK : FULL;
  const own = await measureMetad(options, timing);
  const other = await withSynchronousStandby(options.directory, (pool) =>
    measurePostgres(pool, timing),
  );
  const ratios = ['moves', 'placements'].map((load) => {
    const [one, two] = [own, other].map((rows) => rows.find(({ name }) => name === load)?.value);
    return {
      name: `${load}, ratio to PostgreSQL`,
      unit: 'ratio',
      value: Number(one) / Number(two),
    };
  });
  const labelled = Object.entries({ metad: own, PostgreSQL: other }).flatMap(([store, rows]) =>
    rows.map((row) => ({ ...row, name: `${store}: ${row.name}` })),
  );
  const note = `${timing.records} records in ${cells} cells, ${timing.rounds} rounds`;
  return { what: 'moves', machine: describeMachine(), note, rows: [...labelled, ...ratios] };
}

async function measureMetad(options: VersusOptions, timing: Timing): Promise<Figure[]> {
  const directory = ensureFolder(options, 'metad');
  const servers = await startMetad({ ...options, directory });
  const connection = { servers: servers.natsUrl, namespace: 'bench', timeoutMs: 60_000 };
  const metad = await MetadClient.connect(connection);
  const handles = {
    plain: metad.kind(PLAIN),
    cluster: metad.kind(CLUSTER),
    guarded: metad.kind(GUARDED),
  };
  const put: Put = (kind, name, cell) =>
    handles[kind].put({ name, cell, brokers: 3 }, { brief: true });
  try {
    for (const written of [CELL, PLAIN, GUARDED, { ...PLAIN, kind: 'cluster' }])
      await metad.admin('kind.apply', { written });
    await createCells(metad);
    await forEachConcurrently(numbers(timing.records), outstanding.metad, (at) =>
      put('cluster', `r${at}`, randomCell()),
    );
    await forEachConcurrently(numbers(movedRecordsOf(timing)), outstanding.metad, (at) =>
      put('guarded', `r${at}`, randomCell()),
    );
    const added = await addRuleDuringMoves(metad, put, timing);
    await servers.settled?.();
    const { rows, placed } = await measureLoads(put, outstanding.metad, timing, {
      settle: async () => servers.settled?.(),
      hasConditions: true,
    });
    await checkRemainders(metad, timing.records + placed, movedRecordsOf(timing));
    return [...rows, added];
  } finally {
    await metad.close();
    await servers.stop();
  }
}

export async function createCells(metad: MetadClient): Promise<void> {
  await forEachConcurrently(numbers(cells), outstanding.metad, (at) =>
    metad.kind(CELL).put({ cell: `c${at}`, slots }),
  );
}

async function addRuleDuringMoves(metad: MetadClient, put: Put, timing: Timing): Promise<Figure> {
  const startedAt = performance.now();
  let isAdded = false;
  const isReady = async (): Promise<boolean> => {
    const { state, refused } = await metad.admin('kind.show', { kind: 'cluster' });
    assert(refused === undefined, `the rule was refused: ${JSON.stringify(refused)}`);
    return state === 'ready';
  };
  const add = async (): Promise<void> => {
    await metad.admin('kind.apply', { written: CLUSTER });
    await eventually('the rule is in effect', isReady, 600_000, 250);
  };
  const move = async (): Promise<void> => {
    while (!isAdded)
      await put('cluster', `r${Math.floor(Math.random() * timing.records)}`, randomCell());
  };
  await Promise.all([add().finally(() => (isAdded = true)), move()]);
  return { name: 'adding the rule', unit: 's', value: (performance.now() - startedAt) / 1_000 };
}

async function checkRemainders(
  metad: MetadClient,
  records: number,
  guarded: number,
): Promise<void> {
  const used = new Map<string, number>();
  const consumers = [
    ...(await readRecords(metad.kind(CLUSTER), records)),
    ...(await readRecords(metad.kind(GUARDED), guarded)),
  ];
  for (const { data } of consumers) used.set(data.cell, (used.get(data.cell) ?? 0) + data.brokers);
  for (const { id, data } of await readRecords(metad.kind(CELL), cells))
    assert(data.free === slots - (used.get(id) ?? 0), `${id} has a wrong remainder`);
}

async function measurePostgres(pool: pg.Pool, timing: Timing): Promise<Figure[]> {
  await pool.query(`${SCHEMA};
    INSERT INTO cell SELECT 'c' || n, ${slots} FROM generate_series(0, ${cells - 1}) n;
    INSERT INTO cluster SELECT 'r' || n, 'c' || n % ${cells}, 3 FROM generate_series(0, ${timing.records - 1}) n;
    CREATE TRIGGER consume AFTER INSERT OR UPDATE ON cluster FOR EACH ROW EXECUTE FUNCTION consume()`);
  const put: Put = (kind, name, cell) =>
    pool.query({
      name: kind,
      text: `INSERT INTO ${kind} VALUES ($1, $2, 3) ON CONFLICT (name) DO UPDATE SET cell = $2`,
      values: [name, cell],
    });
  return (await measureLoads(put, outstanding.postgres, timing)).rows;
}

/** The loads take turns. The first round only warms the servers up. */
async function measureLoads(
  put: Put,
  callers: number,
  { records, rounds, seconds }: Timing,
  { settle, hasConditions }: { settle?: () => Promise<unknown>; hasConditions?: true } = {},
): Promise<{ rows: Figure[]; placed: number }> {
  let [written, placed] = [0, 0];
  const next = (): string => `r${(written += 1) % movedRecordsOf({ records })}`;
  const loads = {
    puts: () => put('plain', next(), randomCell()),
    moves: () => put('cluster', next(), randomCell()),
    ...(hasConditions && { [GUARDED_MOVES]: () => put('guarded', next(), randomCell()) }),
    placements: () => put('cluster', `new${(placed += 1)}`, 'c0'),
  };
  const results: Record<string, number>[] = [];
  for (let round = 0; round <= rounds; round += 1) {
    const rates: Record<string, number> = {};
    for (const [name, call] of Object.entries(loads)) {
      rates[name] = await measureRate(call, callers, seconds);
      await settle?.();
    }
    console.log(`  ${JSON.stringify(rates)}`);
    if (round > 0) results.push(rates);
  }
  const rows = Object.keys(loads).flatMap((name) => [
    { name, unit: 'per second', value: median(results.map((one) => Number(one[name]))) },
    {
      name: `relative ${name}`,
      unit: 'ratio',
      value: median(results.map((one) => Number(one[name]) / Number(one['puts']))),
    },
  ]);
  if (hasConditions) {
    const value = median(results.map((one) => Number(one[GUARDED_MOVES]) / Number(one['moves'])));
    rows.push({ name: `${GUARDED_MOVES}, of moves`, unit: 'ratio', value });
  }
  return { rows, placed };
}

export async function measureRate(
  call: () => Promise<unknown>,
  callers: number,
  seconds: number,
): Promise<number> {
  const startedAt = performance.now();
  let count = 0;
  const repeat = async (): Promise<void> => {
    for (; performance.now() - startedAt < seconds * 1_000; count += 1) await call();
  };
  await Promise.all(numbers(callers).map(repeat));
  return Math.round((count * 1_000) / (performance.now() - startedAt));
}
