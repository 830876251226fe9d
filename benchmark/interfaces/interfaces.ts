import { forEachConcurrently } from '../../tools/demo/control-plane.js';
import { totalCpuSeconds } from '../load/processor-use.js';
import { median } from '../load/rounds.js';
import { ensureFolder } from '../load/system-under-test.js';
import type { VersusOptions } from '../measures/versus.js';
import type { MetadServers } from '../peers/metad/servers.js';
import { CannotStart } from '../peers/packages.js';
import { buildListIndex } from '../projection/build-list-index.js';
import { PlacementCluster } from '../projection/placement-cluster.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { Caller, type Interface } from './caller.js';
import { OPERATIONS, placementsPerCell, type Operation } from './workload.js';

/** The large cluster's placements and cells just fit into the default quota of a million records. */
const FULL = { small: 1_000, large: 990_000, rounds: 5, ms: 400, warmUpMs: 800 };
const QUICK = { small: 1_000, large: 10_000, rounds: 1, ms: 300, warmUpMs: 300 };
const INTERFACES: readonly Interface[] = ['client', 'buses', 'proxy', 'fetch', 'http', 'go'];
const outstanding = 64;

/** A filled cluster, and the numbers of its next read and its next move. */
interface Target {
  readonly size: 'small' | 'large';
  readonly placements: number;
  readonly servers: MetadServers;
  readonly next: Record<'read' | 'move', number>;
}

/** One interface on one cluster. */
interface Side {
  readonly caller: Caller;
  readonly target: Target;
}

interface Sample {
  readonly perSecond: number;
  /** The CPU time of a call in microseconds. */
  readonly callerCpu: number;
  readonly serversCpu: number;
}

/**
 * Times four operations through every interface, on a small and a large cluster that run side by side.
 * `parts` can select operations and interfaces. The Node client always runs, because it is the reference.
 */
export async function interfaces(options: VersusOptions, parts: string): Promise<FigureReport> {
  const { operations, names } = select(parts);
  const form = options.quick ? QUICK : FULL;
  const timing = { ...form, rounds: options.rounds ?? form.rounds };
  const callers: Caller[] = [];
  const rows: Figure[] = [];
  try {
    for (const name of names) callers.push(await Caller.start(name, options));
    await withTarget(options, 'large', form.large, (large) =>
      withTarget(options, 'small', form.small, async (small) => {
        const sides = callers.flatMap((caller) =>
          [small, large].map((target) => ({ caller, target })),
        );
        for (const operation of operations) rows.push(...(await compare(sides, operation, timing)));
      }),
    );
  } finally {
    for (const caller of callers) caller.stop();
  }
  const note = `${form.small} and ${form.large} placements, ${outstanding} outstanding; medians of ${timing.rounds} rounds of ${form.ms} ms`;
  return { what: 'interfaces', machine: describeMachine(), note, rows };
}

function select(parts: string): { operations: Operation[]; names: Interface[] } {
  const given = parts === '' ? [] : parts.split(',');
  const known: readonly string[] = [...OPERATIONS, ...INTERFACES];
  const unknown = given.find((part) => !known.includes(part));
  if (unknown !== undefined)
    throw new CannotStart(`unknown part "${unknown}"; expected some of: ${known.join(', ')}`);
  const chosen = <Part extends string>(all: readonly Part[]): Part[] => {
    const named = all.filter((part) => given.includes(part));
    return named.length > 0 ? named : [...all];
  };
  return {
    operations: chosen(OPERATIONS),
    names: [...new Set(['client' as const, ...chosen(INTERFACES)])],
  };
}

function withTarget(
  options: VersusOptions,
  size: Target['size'],
  placements: number,
  work: (target: Target) => Promise<void>,
): Promise<void> {
  const where = { directory: ensureFolder(options, size), place: size === 'small' ? 0 : 1 };
  return PlacementCluster.run({ ...options, ...where, members: 3 }, async (cluster) => {
    const startedAt = performance.now();
    await fill(cluster, placements);
    await buildListIndex(cluster.servers, 'prod', 'ListPlacements', { cell: 'cell-0' });
    const seconds = Math.round((performance.now() - startedAt) / 1_000);
    console.log(`  wrote ${placements} placements in ${seconds} s`);
    await work({ size, placements, servers: cluster.servers, next: { read: 0, move: 0 } });
  });
}

/** Writes each cell with its tenants in one batch, which is much faster than single puts. */
async function fill({ client, servers }: PlacementCluster, placements: number): Promise<void> {
  const cells = placements / placementsPerCell;
  await forEachConcurrently(Array.from({ length: cells }).keys(), 8, (at) => {
    const cell = `cell-${at}`;
    const puts = Array.from({ length: placementsPerCell }, (_, row) => ({
      command: 'PutPlacement',
      data: { tenant: `tenant-${row * cells + at}`, cell, size: 1 },
    }));
    const steps = [{ command: 'PutCell', data: { cell, slots: placements } }, ...puts];
    return client.batch(steps, { brief: true });
  });
  await servers.settled?.();
}

const httpUrlsOf = ({ nodes }: MetadServers): string[] =>
  nodes.map(({ options }) => `http://127.0.0.1:${options.httpPort}`);

/** The sides take turns in alternating order. Each share relates a rate to the first side's in the same round. */
async function compare(
  sides: readonly Side[],
  operation: Operation,
  { rounds, ms, warmUpMs }: typeof FULL,
): Promise<Figure[]> {
  for (const side of sides) await measure(side, operation, warmUpMs);
  const samples = new Map(sides.map((side): [Side, Sample[]] => [side, []]));
  for (let round = 0; round < rounds; round += 1) {
    for (const side of round % 2 === 0 ? sides : sides.toReversed())
      samples.get(side)?.push(await measure(side, operation, ms));
  }
  const [reference = []] = samples.values();
  return [...samples].flatMap(([{ caller, target }, own]) => {
    const name = `${caller.name}: ${operation}, ${target.size}`;
    const of = (field: keyof Sample): number => Math.round(median(own.map((one) => one[field])));
    const shares = own.map(({ perSecond }, at) => perSecond / Number(reference[at]?.perSecond));
    console.log(`  ${name}: ${own.map(({ perSecond }) => Math.round(perSecond)).join(' ')}`);
    return [
      { name, unit: 'per second', value: of('perSecond') },
      { name: `${name}, share`, unit: 'ratio', value: Number(median(shares).toFixed(2)) },
      { name: `${name}, CPU of the caller`, unit: 'µs', value: of('callerCpu') },
      { name: `${name}, CPU of the servers`, unit: 'µs', value: of('serversCpu') },
    ];
  });
}

/** The servers' CPU time includes the writing of the tables, which the next side must not pay for. */
async function measure(
  { caller, target }: Side,
  operation: Operation,
  ms: number,
): Promise<Sample> {
  const { servers, placements, next } = target;
  const counter = operation === 'lookup' || operation === 'list' ? 'read' : 'move';
  const httpUrls = httpUrlsOf(servers);
  const round = { natsUrl: servers.natsUrl, httpUrls, operation, placements, ms };
  const startCpu = (pids: readonly number[]): (() => number) => {
    const before = totalCpuSeconds(pids);
    return () => (totalCpuSeconds(pids) - before) * 1e6;
  };
  const [callerCpu, serversCpu] = [startCpu([caller.pid]), startCpu(servers.pids())];
  const result = await caller.run({ ...round, first: next[counter], callers: outstanding });
  next[counter] = result.next;
  if (counter === 'move') await servers.settled?.();
  return {
    perSecond: (result.calls / result.ms) * 1_000,
    callerCpu: callerCpu() / result.calls,
    serversCpu: serversCpu() / result.calls,
  };
}
