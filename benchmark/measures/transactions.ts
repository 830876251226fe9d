import assert from 'node:assert/strict';
import { loadKeyHashFunction } from '@metad/contract';
import type { LoadResult, RecordPair } from '../load/load-plan.js';
import {
  formatLoadResult,
  median,
  medians,
  medianThroughputRatio,
  type Load,
} from '../load/rounds.js';
import { SystemUnderTest } from '../load/system-under-test.js';
import { resumeExclusively } from '../load/wake.js';
import { startEtcd } from '../peers/etcd/servers.js';
import { partitionOfRecord, tenants } from '../peers/metad/client.js';
import { startMetad } from '../peers/metad/servers.js';
import { assertInstalled, CannotStart } from '../peers/packages.js';
import type { PeerServers } from '../peers/peer.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import type { VersusOptions } from './versus.js';

const FULL = { rounds: 5, seconds: 1, warmupSeconds: 0.2, compileSeconds: 4 };
const QUICK = { rounds: 1, seconds: 0.5, warmupSeconds: 0, compileSeconds: 0.5 };
/** Each record has its own partition key, which is the unit that a transaction locks. */
const records = tenants;

type LoadName = 'oneWrite' | 'oneTransaction' | 'writes' | 'transactions' | 'hotKey';
type Loads = Record<LoadName, Load['plan']>;
type Round = Record<LoadName, LoadResult>;

/** Compares transactions over two records with plain writes, in both layouts and on etcd. */
export async function transactions(options: VersusOptions): Promise<FigureReport> {
  if (options.partitions < 2) throw new CannotStart('transactions needs at least 2 partitions');
  await loadKeyHashFunction();
  await assertInstalled(['metad', 'etcd']);
  const timing = options.quick ? QUICK : FULL;
  const rounds = options.rounds ?? timing.rounds;
  const loads = planLoads(options.partitions);
  const results = new Map<SystemUnderTest, Round[]>();
  try {
    const spread: typeof startMetad = (given) => startMetad({ ...given, isSpread: true, place: 1 });
    const starts = { gathered: startMetad, spread, etcd: startEtcd };
    for (const [label, start] of Object.entries(starts)) {
      const system = await SystemUnderTest.start<PeerServers>(
        label,
        options.directory,
        (directory) => start({ ...options, projections: false, directory }),
      );
      results.set(system, []);
      await system.run({ ...loads.writes, operation: 'insert', seconds: 0, warmupSeconds: 0 });
      if (!system.servers.isCompiled) await measureRound(system, loads, timing.compileSeconds, 0);
    }
    const systems = [...results.keys()];
    for (let round = 0; round < rounds; round += 1) {
      console.log(`round ${round + 1}`);
      for (const system of round % 2 === 0 ? systems : systems.toReversed()) {
        await resumeExclusively(system, systems);
        results
          .get(system)
          ?.push(await measureRound(system, loads, timing.seconds, timing.warmupSeconds));
      }
    }
    const rows = [...results].flatMap(([{ label }, measured]) => figuresOf(label, measured));
    const etcd = [...results.values()].at(-1) ?? [];
    for (const [{ label }, measured] of [...results].slice(0, -1))
      rows.push(...ratiosToEtcd(label, measured, etcd));
    const note = [`${rounds} rounds`, ...systems.map(({ servers }) => servers.version)].join('; ');
    return { what: 'transactions', machine: describeMachine(), note, rows };
  } finally {
    await Promise.all([...results.keys()].map((system) => system.kill()));
  }
}

/** In a spread namespace, the two records of every pair are in different partitions. */
export function planLoads(partitions: number): Loads {
  const all = Array.from({ length: records }, (_, record) => record);
  const owners = all.map((record) => partitionOfRecord(record, partitions));
  const disjoint: RecordPair[] = [];
  const unpaired: number[] = [];
  for (const record of all) {
    const other = unpaired.at(-1);
    if (other === undefined || owners[other] === owners[record]) unpaired.push(record);
    else disjoint.push([unpaired.pop() as number, record]);
  }
  // A key in a middle partition is locked first by some transactions, and second by the others.
  const hot = owners.indexOf(owners.toSorted((a, b) => a - b)[records / 2] as number);
  const withHot = all
    .filter((record) => owners[record] !== owners[hot])
    .map((record): RecordPair => [hot, record]);
  const load = (outstanding: number, pairs?: RecordPair[]): Load['plan'] => ({
    ...(pairs ? { operation: 'transact', pairs } : { operation: 'put' }),
    arrival: { kind: 'closed', outstanding },
    records,
    valueBytes: 256,
  });
  return {
    writes: load(256),
    transactions: load(256, disjoint),
    hotKey: load(16, withHot),
    oneWrite: load(1),
    oneTransaction: load(1, disjoint),
  };
}

async function measureRound(
  system: SystemUnderTest,
  loads: Loads,
  seconds: number,
  warmupSeconds: number,
): Promise<Round> {
  const round: Partial<Round> = {};
  for (const [name, plan] of Object.entries(loads)) {
    const result = await system.run({ ...plan, seconds, warmupSeconds });
    console.log(`  ${system.label}, ${name}: ${formatLoadResult(result)}`);
    round[name as LoadName] = result;
  }
  return round as Round;
}

/** Takes the median of the per-round ratios, because the machine's speed drifts. */
function ratiosToEtcd(label: string, own: readonly Round[], etcd: readonly Round[]): Figure[] {
  const ratio = (name: string, load: LoadName): Figure => {
    const [one, other] = [own, etcd].map((rounds) => medians(rounds.map((round) => round[load])));
    return { name: `${label}: ${name}`, unit: 'ratio', value: medianThroughputRatio(one, other) };
  };
  return [ratio('ratio to etcd', 'transactions'), ratio('ratio to etcd on a hot key', 'hotKey')];
}

function figuresOf(label: string, rounds: readonly Round[]): Figure[] {
  for (const { failed, firstError } of rounds.flatMap((round) => Object.values(round))) {
    assert(failed === 0, `${label}: ${failed} requests failed: ${firstError}`);
  }
  const figure = (name: string, unit: string, valueOf: (round: Round) => number): Figure => ({
    name: `${label}: ${name}`,
    unit,
    value: Number(median(rounds.map(valueOf)).toFixed(3)),
  });
  return [
    figure('write latency', 'ms', ({ oneWrite }) => oneWrite.latency.p50 / 1_000),
    figure('latency', 'ms', ({ oneTransaction }) => oneTransaction.latency.p50 / 1_000),
    figure(
      'relative latency',
      'write latencies',
      ({ oneTransaction, oneWrite }) => oneTransaction.latency.p50 / oneWrite.latency.p50,
    ),
    figure('write rate', 'per second', ({ writes }) => writes.perSecond),
    figure('rate', 'per second', (round) => round.transactions.perSecond),
    figure(
      'relative rate',
      'ratio',
      (round) => round.transactions.perSecond / round.writes.perSecond,
    ),
    figure('rate on a hot key', 'per second', ({ hotKey }) => hotKey.perSecond),
  ];
}
