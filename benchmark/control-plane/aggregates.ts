import { setTimeout as sleep } from 'node:timers/promises';
import { MetadClient } from '@metad/client';
import { DEFAULT_API_LIMITS } from '@metad/contract';
import { LoadProcess } from '../load/load-process.js';
import { median } from '../load/rounds.js';
import { ensureFolder } from '../load/system-under-test.js';
import type { VersusOptions } from '../measures/versus.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { measureRate } from './moves.js';

const FULL = { rounds: 5, seconds: 5, stepsPerSecond: 2_000, quietPerSecond: 500 };
const QUICK = { rounds: 1, seconds: 1, stepsPerSecond: 1_000, quietPerSecond: 50 };
type Timing = typeof FULL;

const { batchCommandsMax: longSteps, shortBatchCommandsMax: shortSteps } = DEFAULT_API_LIMITS;
const parents = 100;
const childrenPerParent = 20;
const callers = 256;
const quietRecords = 1_000;
const brief = { brief: true };

const family = (parent: string, child: string, options: object = {}): object[] => [
  { kind: parent, about: 'A parent', key: ['zone'], reconciled: true, ...options },
  {
    kind: child,
    about: 'A child',
    key: ['zone', 'name'],
    parent: { kind: parent, by: ['zone'], required: true },
    fields: { value: { type: 'integer' } },
  },
];
const KINDS = [...family('zone', 'entry', { includes: ['entry'] }), ...family('folder', 'file')];

/** Measures what `includes` costs a child's write, and what long transactions cost another namespace. */
export async function aggregates(options: VersusOptions): Promise<FigureReport> {
  const timing = {
    ...(options.quick ? QUICK : FULL),
    ...(options.rounds && { rounds: options.rounds }),
  };
  const directory = ensureFolder(options, 'metad');
  const servers = await startMetad({ ...options, directory });
  const connection = { servers: servers.natsUrl, namespace: 'busy', timeoutMs: 60_000 };
  const metad = await MetadClient.connect(connection);
  try {
    for (const written of KINDS) await metad.admin('kind.apply', { written });
    for (let at = 0; at < parents; at += 1) {
      for (const command of ['PutZone', 'PutFolder'])
        await metad.command(command, { zone: `z${at}` });
    }
    const rows = [
      ...(await measureIncludes(metad, servers, timing)),
      ...(await measureNeighbour(metad, servers, timing)),
    ];
    const note = `${parents} parents; ${timing.quietPerSecond} puts a second beside ${timing.stepsPerSecond} steps a second`;
    return { what: 'aggregates', machine: describeMachine(), note, rows };
  } finally {
    await metad.close();
    await servers.stop();
  }
}

/** Runs both variants in each round, in alternating order. The first round only warms the servers up. */
async function inTurns<Variant extends string | number>(
  variants: readonly [Variant, Variant],
  { rounds }: Timing,
  servers: MetadServers,
  measure: (variant: Variant) => Promise<number>,
): Promise<{ first: number; second: number; ratio: number }> {
  const results: [number, number][] = [];
  for (let round = 0; round <= rounds; round += 1) {
    const values: [number, number] = [0, 0];
    for (const at of round % 2 === 0 ? ([0, 1] as const) : ([1, 0] as const)) {
      values[at] = await measure(variants[at]);
      await servers.settled?.();
    }
    console.log(`  ${variants.join(' and ')}: ${values.join(' and ')}`);
    if (round > 0) results.push(values);
  }
  return {
    first: median(results.map(([first]) => first)),
    second: median(results.map(([, second]) => second)),
    ratio: Number(median(results.map(([first, second]) => first / second)).toFixed(2)),
  };
}

async function measureIncludes(
  metad: MetadClient,
  servers: MetadServers,
  timing: Timing,
): Promise<Figure[]> {
  let value = 0;
  const put = (command: string): Promise<unknown> => {
    value += 1;
    const name = `n${Math.floor(value / parents) % childrenPerParent}`;
    return metad.command(command, { zone: `z${value % parents}`, name, value }, brief);
  };
  const { first, ratio } = await inTurns(['PutEntry', 'PutFile'], timing, servers, (command) =>
    measureRate(() => put(command), callers, timing.seconds),
  );
  return [
    { name: 'writes of included children', unit: 'per second', value: first },
    { name: 'writes of included children, of other children', unit: 'ratio', value: ratio },
  ];
}

/** Both sizes of transactions carry the same number of steps a second, so only their size differs. */
async function measureNeighbour(
  metad: MetadClient,
  servers: MetadServers,
  timing: Timing,
): Promise<Figure[]> {
  const { address } = servers;
  const quiet = await LoadProcess.start({
    ...address,
    settings: { ...address.settings, namespace: 'quiet' },
  });
  const arrival = {
    kind: 'open',
    perSecond: timing.quietPerSecond,
    outstandingMax: 4_096,
  } as const;
  const plan = {
    records: quietRecords,
    valueBytes: 256,
    seconds: timing.seconds,
    warmupSeconds: 1,
    serverPids: [],
  };
  let value = 0;
  const transact = (steps: number): Promise<unknown> => {
    const commands = Array.from({ length: steps }, () => {
      value += 1;
      return { command: 'PutEntry', data: { zone: 'z0', name: `t${value % longSteps}`, value } };
    });
    return metad.command('Transaction', { commands }, brief);
  };
  const p99Beside = async (steps: number): Promise<number> => {
    let isRunning = true;
    const stream = async (): Promise<void> => {
      const intervalMs = (steps / timing.stepsPerSecond) * 1_000;
      for (let dueAt = performance.now(); isRunning; dueAt += intervalMs) {
        await sleep(Math.max(0, dueAt - performance.now()));
        await transact(steps);
      }
    };
    const measuring = quiet
      .run({ ...plan, operation: 'put', arrival })
      .finally(() => (isRunning = false));
    const [{ latency, failed, firstError }] = await Promise.all([measuring, stream()]);
    if (failed > 0) throw new Error(`${failed} puts of the quiet namespace failed: ${firstError}`);
    return Math.round(latency.p99 / 10) / 100;
  };
  try {
    await quiet.run({ ...plan, operation: 'insert', arrival: { kind: 'closed', outstanding: 64 } });
    const { first, second, ratio } = await inTurns(
      [longSteps, shortSteps],
      timing,
      servers,
      p99Beside,
    );
    return [
      { name: 'p99 beside long transactions', unit: 'ms', value: first },
      { name: 'p99 beside short transactions', unit: 'ms', value: second },
      { name: 'p99 beside long transactions, of short ones', unit: 'ratio', value: ratio },
    ];
  } finally {
    await quiet.stop();
  }
}
