import { setTimeout as sleep } from 'node:timers/promises';
import { inPlaceReleases } from '../../test/cluster/process/release-builds.js';
import { Histogram } from '../load/histogram.js';
import { median } from '../load/rounds.js';
import { ensureFolder } from '../load/system-under-test.js';
import { PlacementCluster } from '../projection/placement-cluster.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { buildsToCompare } from './baseline/builds.js';
import type { VersusOptions } from './versus.js';

const FULL = { placements: 300_000, moves: 600_000, rounds: 3 };
const QUICK = { placements: 30_000, moves: 60_000, rounds: 1 };
/** Under saturating writes, a job on a larger log would take many minutes. */
const SATURATED = { placements: 10_000, moves: 20_000 };
const PROJECTIONS = ['placement', 'history'];
const probeIntervalMs = 10;
const saturatingCallers = 256;
/** The writes then end, so that a job that cannot catch up with them ends too. */
const saturationSecondsMax = 60;

type Size = Record<'placements' | 'moves', number>;
type Pair = Readonly<Record<'this build' | 'release', PlacementCluster>>;
/** What one run of a job has measured, by the name and unit of each figure. */
type Sample = readonly Figure[];
type Round = Readonly<Record<keyof Pair, Sample>>;

/** Times the default rebuilds on two clusters in turn, one of this build and one of the last release. */
export async function rebuildBesideRelease(options: VersusOptions): Promise<FigureReport> {
  const release = inPlaceReleases.at(-1)?.name ?? '';
  const size = options.quick ? QUICK : FULL;
  const { rounds = size.rounds } = options;
  const { baseline } = await buildsToCompare(release);
  let pairs = 0;
  const withPair = <T>(logSize: Size, work: (pair: Pair) => Promise<T>): Promise<T> => {
    pairs += 1;
    const settings = (place: number) => {
      const directory = ensureFolder(options, `pair-${pairs}-${place}`);
      return { ...options, members: 1, place, directory };
    };
    return PlacementCluster.run(settings(0), (ours) =>
      PlacementCluster.run({ ...settings(1), build: baseline }, async (theirs) => {
        await Promise.all([ours, theirs].map((cluster) => fill(cluster, logSize)));
        return work({ 'this build': ours, release: theirs });
      }),
    );
  };
  // Saturation lengthens the log, most of all for the slower build, so each round gets new clusters.
  const saturated = await compare('saturated', rounds, (projection) =>
    withPair(SATURATED, (pair) => runRound(pair, projection, rebuildUnderSaturation)),
  );
  const probed = await withPair(size, (pair) =>
    compare('probed', rounds, (projection) => runRound(pair, projection, rebuildBesideProbes)),
  );
  const rows = [...probed, ...saturated];
  const note = `${size.placements} placements, ${size.moves} moves, one node; medians of ${rounds} pairs with ${release}`;
  return { what: 'rebuild-release', machine: describeMachine(), note, rows };
}

async function fill(cluster: PlacementCluster, { placements, moves }: Size): Promise<void> {
  await cluster.place(placements);
  await cluster.moveUntil(moves);
}

type Job = (cluster: PlacementCluster, projection: string) => Promise<Sample>;

async function runRound(pair: Pair, projection: string, job: Job): Promise<Round> {
  const run = async (side: keyof Pair): Promise<Sample> => {
    const sample = await job(pair[side], projection);
    const figures = sample.map(({ name, value, unit }) => `${name} ${value} ${unit}`);
    console.log(`  ${projection}, ${side}: ${figures.join(', ')}`);
    await pair[side].servers.settled?.();
    return sample;
  };
  return { 'this build': await run('this build'), release: await run('release') };
}

async function compare(
  load: string,
  rounds: number,
  measure: (projection: string) => Promise<Round>,
): Promise<Figure[]> {
  const rows: Figure[] = [];
  for (const projection of PROJECTIONS) {
    const samples: Record<keyof Pair, Sample[]> = { 'this build': [], release: [] };
    for (let count = 0; count < rounds; count += 1) {
      const round = await measure(projection);
      samples['this build'].push(round['this build']);
      samples.release.push(round.release);
    }
    for (const [side, all] of Object.entries(samples)) {
      for (const [at, { name, unit }] of (all[0] ?? []).entries()) {
        const value = median(all.map((sample) => sample[at]?.value as number));
        rows.push({ name: `${load} ${projection}, ${side}: ${name}`, unit, value });
      }
    }
    const timeOf = (side: keyof Pair, round: number): number =>
      samples[side][round]?.[0]?.value as number;
    const ratios = samples.release.map((_, at) => timeOf('this build', at) / timeOf('release', at));
    const value = Number(median(ratios).toFixed(2));
    rows.push({ name: `${load} ${projection}: time, of the release`, unit: 'ratio', value });
  }
  return rows;
}

/** Runs a rebuild, and `load` until the rebuild has ended. Returns the time of the rebuild. */
async function timeRebuild(
  cluster: PlacementCluster,
  projection: string,
  load: (isRunning: () => boolean) => Promise<unknown>,
): Promise<Figure> {
  const startedAt = performance.now();
  let seconds: number | null = null;
  const job = cluster.metactl('projection', 'rebuild', projection).finally(() => {
    seconds = (performance.now() - startedAt) / 1_000;
  });
  await Promise.all([job, load(() => seconds === null)]);
  return { name: 'time', unit: 's', value: Number(Number(seconds).toFixed(1)) };
}

/** Sends a lookup and a move at fixed intervals, whether or not the earlier ones have been answered. */
async function rebuildBesideProbes(cluster: PlacementCluster, projection: string): Promise<Sample> {
  const [lookups, writes] = [new Histogram(), new Histogram()];
  const probe = async (latencies: Histogram, call: () => Promise<unknown>): Promise<void> => {
    const startedAt = performance.now();
    await call();
    latencies.record(Math.round((performance.now() - startedAt) * 1_000));
  };
  const time = await timeRebuild(cluster, projection, async (isRunning) => {
    const calls: Promise<void>[] = [];
    for (; isRunning(); await sleep(probeIntervalMs)) {
      calls.push(probe(lookups, () => cluster.client.query('GetCell', { cell: 'cell-0' })));
      calls.push(probe(writes, () => cluster.move()));
    }
    await Promise.all(calls);
  });
  return [
    time,
    { name: 'longest lookup', unit: 'ms', value: Math.round(lookups.summary().max / 1_000) },
    { name: "writes' p99", unit: 'ms', value: Math.round(writes.summary().p99 / 1_000) },
  ];
}

async function rebuildUnderSaturation(
  cluster: PlacementCluster,
  projection: string,
): Promise<Sample> {
  let moves = 0;
  const endsAt = performance.now() + saturationSecondsMax * 1_000;
  const time = await timeRebuild(cluster, projection, (isRunning) => {
    const call = async (): Promise<void> => {
      for (; isRunning() && performance.now() < endsAt; moves += 1) await cluster.move();
    };
    return Promise.all(Array.from({ length: saturatingCallers }, call));
  });
  const value = Math.round(moves / Math.min(time.value, saturationSecondsMax));
  return [time, { name: 'writes', unit: 'per second', value }];
}
