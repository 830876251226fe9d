import { fork, spawn, type ChildProcess } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { MetadClient } from '@metad/client';
import { eventually } from '../../test/cluster/process/child.js';
import { buildGoProgram, missingGo } from '../../test/cluster/process/go-build.js';
import { packageRoot } from '../../test/cluster/process/metad-node.js';
import type { CacheLoad } from '../client/cache-load-process.js';
import { totalCpuSeconds } from '../load/processor-use.js';
import { ensureFolder, SystemUnderTest } from '../load/system-under-test.js';
import { connectEtcdPlacements } from '../peers/etcd/placements.js';
import { startEtcd } from '../peers/etcd/servers.js';
import { namespace, placementKind } from '../peers/metad/records.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { assertInstalled, CannotStart } from '../peers/packages.js';
import type { PeerServers } from '../peers/peer.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { measureRound, records as otherRecords, writeOtherRecords } from './cache-failover.js';
import type { VersusOptions } from './versus.js';

const PARTS = ['one', 'fifty', 'million', 'failover'];
const processesOfFifty = 5;
const failoverWritesPerSecond = 5_000;
/** Lets the snapshots and garbage collections that follow the writes finish. */
const settleMs = 2_000;

type Load = Readonly<Record<'time' | 'client CPU' | 'server CPU', number>>;

/** A process that reports that it has connected, and then reports a `CacheLoad` after `load`. */
interface LoadingProcess {
  readonly child: ChildProcess;
  nextReport(): Promise<unknown>;
  load(): void;
}

/** A store, and the client that loads from it. */
interface Side {
  readonly store: PeerServers;
  start(): LoadingProcess;
}

const placementOf = (at: number) => ({
  tenantId: `tenant-${at}`,
  cell: `cell-${at % 100}`,
  state: 'active',
  epoch: 1,
});

/**
 * Measures how fast caches load placements. An empty `part` selects all. `--quick` loads a tenth.
 *
 * A new Node or Go process loads placements into a cache. etcd's client reads one `Range` and
 * parses it into a `Map`. In the failover, 100 caches watch while a client offers 5,000 writes per
 * second and a node is killed. The result is the time until the slowest cache has a later write.
 */
export async function cacheLoading(options: VersusOptions, part: string): Promise<FigureReport> {
  if (part !== '' && !PARTS.includes(part)) {
    throw new CannotStart(`cache-loading has no part ${part}; its parts are ${PARTS.join(', ')}`);
  }
  const parts = part === '' ? PARTS : [part];
  if (parts.includes('one')) {
    await assertInstalled(['etcd']);
    const missing = missingGo();
    if (missing !== null) throw new CannotStart(`cache-loading cannot start: ${missing}`);
  }
  const rows: Figure[] = [];
  if (part !== 'failover') rows.push(...(await measureLoading(options, parts)));
  if (parts.includes('failover')) rows.push(...(await measureFailover(options)));
  const note =
    'loads are medians, each by a new process that is already connected; ' +
    'failover is the slowest of 100 caches in the worst round, and each node is killed in turn';
  return { what: 'cache-loading', machine: describeMachine(), note, rows };
}

async function measureLoading(options: VersusOptions, parts: string[]): Promise<Figure[]> {
  const count = options.quick ? 10_000 : 100_000;
  const directory = ensureFolder(options, 'loading');
  const metad = await startMetad({ ...options, projections: false, directory });
  const rows: Figure[] = [];
  try {
    await metad.admin('_any', 'kind', 'apply', { written: placementKind });
    await fillMetad(metad, 0, count);
    if (parts.includes('one')) rows.push(...(await measureOne(options, metad, count)));
    if (parts.includes('fifty')) rows.push(...(await measureFifty(metad, count)));
    if (parts.includes('million')) {
      const [small] = await measureInTurns([nodeSide(metad)], count, 3);
      await fillMetad(metad, count, count * 10);
      const [large] = await measureInTurns([nodeSide(metad)], count * 10, 3);
      const value = rounded(large.time / small.time);
      rows.push(...rowsOf('million', large), {
        name: 'million: time / time of a tenth',
        unit: 'x',
        value,
      });
    }
  } finally {
    await metad.stop();
  }
  return rows;
}

/** Compares one Node cache with one Go cache, and with a Node process that reads from etcd. */
async function measureOne(
  options: VersusOptions,
  metad: MetadServers,
  count: number,
): Promise<Figure[]> {
  const binary = join(options.directory, 'go-cache-load');
  await buildGoProgram(join(packageRoot(), 'benchmark/client/go-cache-load'), binary);
  const etcd = await startEtcd({ directory: ensureFolder(options, 'etcd') });
  try {
    const client = await connectEtcdPlacements(etcd.address.endpoints[0] ?? '');
    for (let from = 0; from < count; from += 125) {
      await client.put(Array.from({ length: 125 }, (_, at) => placementOf(from + at)));
    }
    client.close();
    await sleep(settleMs);
    const sides = [nodeSide(metad), goSide(metad, binary), nodeSide(etcd)] as const;
    const [ours, go, theirs] = await measureInTurns(sides, count, options.rounds ?? 5);
    return [
      ...rowsOf('one, metad', ours),
      ...rowsOf('one, Go', go),
      ...rowsOf('one, etcd', theirs),
      { name: 'one: Go / Node', unit: 'x', value: rounded(go.time / ours.time) },
      { name: 'one: metad / etcd', unit: 'x', value: rounded(ours.time / theirs.time) },
    ];
  } finally {
    await etcd.stop();
  }
}

/** Counts the partitions whose leader or term has changed, so a transfer of leadership counts too. */
async function measureFifty(metad: MetadServers, count: number): Promise<Figure[]> {
  const leaders = async (): Promise<string[]> =>
    (await eventually('leaders of all partitions', async () => metad.leaders?.())).split(' ');
  const before = await leaders();
  const load = await measureLoad(nodeSide(metad, 50 / processesOfFifty), count, processesOfFifty);
  const value = (await leaders()).filter((leader, at) => leader !== before[at]).length;
  return [...rowsOf('fifty', load), { name: 'fifty: elections', unit: 'partitions', value }];
}

async function measureFailover(options: VersusOptions): Promise<Figure[]> {
  const side = await SystemUnderTest.start('failover', options.directory, (directory) =>
    startMetad({ ...options, projections: false, directory }),
  );
  const worst = { write: 0, caches: 0 };
  let writesPerSecond = Infinity;
  try {
    await side.fill(otherRecords);
    for (const node of side.servers.nodes.slice(0, options.quick ? 1 : undefined)) {
      // V8 has yet to compile the write path of the node that was started last.
      await writeOtherRecords(side, failoverWritesPerSecond);
      const delays = await measureRound(side, node, 'SIGKILL', failoverWritesPerSecond);
      console.log(`  SIGKILL ${node.name}: ${JSON.stringify(delays)}`);
      worst.write = Math.max(worst.write, delays.write);
      worst.caches = Math.max(worst.caches, delays.caches);
      writesPerSecond = Math.min(writesPerSecond, delays.writesPerSecond);
    }
  } finally {
    await side.kill();
  }
  return [
    ...rowsOf('failover', worst),
    { name: 'failover: writes', unit: 'per second', value: writesPerSecond },
  ];
}

async function fillMetad(metad: MetadServers, from: number, to: number): Promise<void> {
  const client = await MetadClient.connect({
    servers: metad.natsUrl,
    namespace,
    timeoutMs: 60_000,
  });
  const placements = client.kind(placementKind);
  let next = from;
  const write = async (): Promise<void> => {
    while (next < to) {
      next += 1;
      await placements.put(placementOf(next - 1));
    }
  };
  try {
    await Promise.all(Array.from({ length: 512 }, write));
  } finally {
    await client.close();
  }
  await sleep(settleMs);
}

/** Lets each side load in turn, and returns each side's medians. */
async function measureInTurns<const Sides extends readonly Side[]>(
  sides: Sides,
  count: number,
  rounds: number,
): Promise<{ [At in keyof Sides]: Load }> {
  const loads = sides.map((): Load[] => []);
  for (let round = 0; round < rounds; round += 1) {
    for (const [at, side] of sides.entries()) loads[at]?.push(await measureLoad(side, count, 1));
  }
  return loads.map((ofSide): Load => {
    const median = (name: keyof Load): number =>
      ofSide.map((load) => load[name]).sort((a, b) => a - b)[rounds >> 1] ?? NaN;
    return {
      time: median('time'),
      'client CPU': median('client CPU'),
      'server CPU': median('server CPU'),
    };
  }) as { [At in keyof Sides]: Load };
}

/** Starts all caches at once. Throws unless each has loaded exactly `count` records. */
async function measureLoad(side: Side, count: number, processes: number): Promise<Load> {
  const { store } = side;
  const started = Array.from({ length: processes }, () => side.start());
  try {
    await Promise.all(started.map((one) => one.nextReport()));
    const cpuBefore = totalCpuSeconds(store.pids());
    for (const one of started) one.load();
    const loads = (await Promise.all(started.map((one) => one.nextReport()))) as CacheLoad[];
    const serverCpuMs = (totalCpuSeconds(store.pids()) - cpuBefore) * 1_000;
    const wrong = loads.flatMap(({ sizes }) => sizes).find((size) => size !== count);
    if (wrong !== undefined)
      throw new Error(`${store.name} delivered ${wrong} of ${count} placements`);
    return {
      time: Math.max(...loads.map(({ ms }) => ms)),
      'client CPU': loads.reduce((sum, { cpuMs }) => sum + cpuMs, 0),
      'server CPU': serverCpuMs,
    };
  } finally {
    for (const { child } of started) child.kill();
  }
}

const nodeSide = (store: PeerServers, cachesEach = 1): Side => ({
  store,
  start: (): LoadingProcess => {
    const program = new URL('../client/cache-load-process.js', import.meta.url);
    const child = fork(program, [store.name, store.address.endpoints[0] ?? '', String(cachesEach)]);
    return {
      child,
      nextReport: () => unlessExited(child, (resolve) => child.once('message', resolve)),
      load: () => void child.send('load'),
    };
  },
});

const goSide = (store: MetadServers, binary: string): Side => ({
  store,
  start: (): LoadingProcess => {
    const child = spawn(binary, [store.natsUrl, namespace], { stdio: ['pipe', 'pipe', 'inherit'] });
    const lines = createInterface({ input: child.stdout });
    return {
      child,
      nextReport: () =>
        unlessExited(child, (resolve) => lines.once('line', (line) => resolve(JSON.parse(line)))),
      load: () => void child.stdin.write('load\n'),
    };
  },
});

const unlessExited = (
  child: ChildProcess,
  listen: (resolve: (report: unknown) => void) => void,
): Promise<unknown> =>
  new Promise((resolve, reject) => {
    listen(resolve);
    child.once('exit', (code) => reject(new Error(`a loading process ended with status ${code}`)));
  });

const rowsOf = (part: string, times: Readonly<Record<string, number>>): Figure[] =>
  Object.entries(times).map(([name, ms]) => ({
    name: `${part}: ${name}`,
    unit: 'ms',
    value: Math.round(ms),
  }));

const rounded = (ratio: number): number => Math.round(ratio * 100) / 100;
