import assert from 'node:assert/strict';
import { formatLoadResult, median, type Load } from '../load/rounds.js';
import { SystemUnderTest } from '../load/system-under-test.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { assertInstalled, CannotStart } from '../peers/packages.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import type { VersusOptions } from './versus.js';

const CALLERS = { few: 16, many: 512 };
/** A load lasts longer than a request waits for a key, so that it includes the cost of timeouts. */
const seconds = 4;

interface Sample {
  readonly perSecond: number;
  readonly entriesPerCommit: number;
  readonly failuresPerCommit: number;
}
type Round = Record<keyof typeof CALLERS, Sample>;

/** Compares few and many callers of transactions that all share one key. */
export async function hotKeyContention(
  options: VersusOptions,
  plan: Load['plan'],
): Promise<FigureReport> {
  if ((plan.pairs?.length ?? 0) < CALLERS.many)
    throw new CannotStart('hot-key needs more partitions');
  await assertInstalled(['metad']);
  const system = await SystemUnderTest.start('metad', options.directory, (directory) =>
    startMetad({ ...options, projections: false, directory }),
  );
  try {
    await system.fill(plan.records);
    // The warm-up has many callers, so that the code for waiting and for timeouts is compiled too.
    const arrival = { kind: 'closed', outstanding: CALLERS.many } as const;
    await system.run({ ...plan, arrival, seconds: 2 * seconds, warmupSeconds: 0 });
    const rounds: Round[] = [];
    const run = (callers: number): Promise<Sample> => measure(system, plan, callers);
    while (rounds.length < (options.rounds ?? (options.quick ? 1 : 3))) {
      rounds.push(
        rounds.length % 2 === 0
          ? { many: await run(CALLERS.many), few: await run(CALLERS.few) }
          : { few: await run(CALLERS.few), many: await run(CALLERS.many) },
      );
    }
    const note = `${rounds.length} rounds; ${system.servers.version}`;
    return {
      what: 'transactions-hot-key',
      machine: describeMachine(),
      note,
      rows: figuresOf(rounds),
    };
  } finally {
    await system.kill();
  }
}

async function measure(
  system: SystemUnderTest<MetadServers>,
  plan: Load['plan'],
  outstanding: number,
): Promise<Sample> {
  const before = await countEntries(system.servers);
  const arrival = { kind: 'closed', outstanding } as const;
  const result = await system.run({ ...plan, arrival, seconds, warmupSeconds: 0 });
  const entries = (await countEntries(system.servers)) - before;
  const { completed, failed, firstError } = result;
  console.log(`  ${outstanding} callers: ${formatLoadResult(result)}`);
  assert(completed > 0, `no transaction committed: ${firstError}`);
  return {
    perSecond: completed / result.seconds,
    entriesPerCommit: entries / completed,
    failuresPerCommit: failed / completed,
  };
}

/** Returns the number of entries in the logs of all partitions. */
async function countEntries(servers: MetadServers): Promise<number> {
  const reply = await servers.admin('n1', 'partition', 'describe');
  const { items } = reply as { items: readonly { lastIndex: number }[] };
  return items.reduce((sum, { lastIndex }) => sum + lastIndex, 0);
}

function figuresOf(rounds: readonly Round[]): Figure[] {
  const figure = (name: string, unit: string, valueOf: (round: Round) => number): Figure => ({
    name,
    unit,
    value: Number(median(rounds.map(valueOf)).toFixed(3)),
  });
  return [
    ...(['few', 'many'] as const).flatMap((load) => {
      const label = `${CALLERS[load]} callers`;
      return [
        figure(`${label}: rate`, 'per second', (round) => round[load].perSecond),
        figure(`${label}: log entries`, 'per commit', (round) => round[load].entriesPerCommit),
        figure(`${label}: failed requests`, 'per commit', (round) => round[load].failuresPerCommit),
      ];
    }),
    figure('relative rate', 'ratio', ({ few, many }) => many.perSecond / few.perSecond),
  ];
}
