import { startMetad } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { measureAlternating } from '../load/rounds.js';
import { ensureFolder, SystemUnderTest } from '../load/system-under-test.js';
import { growthOverRecords } from './record-growth.js';
import type { VersusOptions } from './versus.js';

const valueBytes = 256;
const arrival = { kind: 'closed', outstanding: 256 } as const;
const fewPartitions = 8;
const manyPartitions = 1_024;
const fewRecords = 10_000;
/** Number of clusters measured per size. Sizes alternate so that machine drift affects both. */
const turns = 2;
const settleSeconds = 15;
const rounds = { rounds: 2, seconds: 5, warmupSeconds: 1, repeatsMax: 1 };
const quickRounds = { rounds: 1, seconds: 3, warmupSeconds: 1, repeatsMax: 0 };

/** Measures how command throughput changes with more partitions and with more records. */
export async function growth(options: VersusOptions): Promise<FigureReport> {
  const byPartitions = await overPartitions(options);
  const byRecords = await growthOverRecords(options);
  const note = '256 outstanding, values of 256 bytes, without projections; medians';
  const rows = [...byPartitions, ...byRecords];
  return { what: 'growth', machine: describeMachine(), note, rows };
}

async function overPartitions(options: VersusOptions): Promise<Figure[]> {
  const few: number[] = [];
  const many: number[] = [];
  for (let turn = 0; turn < (options.quick ? 1 : turns); turn += 1) {
    few.push(await rateWith(fewPartitions, turn, options));
    many.push(await rateWith(manyPartitions, turn, options));
  }
  return compared(`${fewPartitions} partitions`, few, `${manyPartitions} partitions`, many);
}

async function rateWith(partitions: number, turn: number, options: VersusOptions): Promise<number> {
  const side = await start(options, partitions, `partitions-${partitions}-${turn}`);
  try {
    await settle(side);
    return await rateOf(side, fewRecords, options.quick);
  } finally {
    await side.stop();
  }
}

function start(
  options: VersusOptions,
  partitions: number,
  folder: string,
): Promise<SystemUnderTest> {
  ensureFolder(options, folder);
  return SystemUnderTest.start(folder, options.directory, (directory) =>
    startMetad({ ...options, partitions, projections: false, directory }),
  );
}

const settle = (side: SystemUnderTest): Promise<unknown> =>
  side.run({
    operation: 'put',
    arrival,
    records: fewRecords,
    valueBytes,
    warmupSeconds: 0,
    seconds: settleSeconds,
  });

async function rateOf(side: SystemUnderTest, records: number, quick: boolean): Promise<number> {
  const plan = { operation: 'put', arrival, records, valueBytes } as const;
  const load = { name: `commands@256 of ${records}`, plan };
  const measured = await measureAlternating([side], load, quick ? quickRounds : rounds);
  return measured.get(side.label)?.perSecond ?? 0;
}

function compared(
  few: string,
  fewRates: readonly number[],
  many: string,
  manyRates: readonly number[],
): Figure[] {
  const [before, after] = [mean(fewRates), mean(manyRates)];
  const ratio = before === 0 ? 0 : Math.round((after / before) * 100) / 100;
  return [
    { name: few, unit: 'commands/s', value: Math.round(before) },
    { name: many, unit: 'commands/s', value: Math.round(after) },
    { name: `${many} in ${few}`, unit: 'ratio', value: ratio },
  ];
}

const mean = (values: readonly number[]): number =>
  values.reduce((sum, value) => sum + value, 0) / Math.max(1, values.length);
