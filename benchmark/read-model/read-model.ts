import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { MemoryCheckpointStore } from '@metad/client/cqrs';
import { TypeOrmCheckpointStore } from '@metad/client/typeorm';
import { median } from '../load/rounds.js';
import { ensureFolder } from '../load/system-under-test.js';
import type { VersusOptions } from '../measures/versus.js';
import { PlacementCluster } from '../projection/placement-cluster.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import {
  createSubscriptionTables,
  startReadModel,
  startSubscription,
  TenantMoves,
  type RunningModel,
} from './applications.js';

/** A subscription with tables is slow, so only its first `sampled` events are timed. */
const FULL = {
  placements: 10_000,
  events: 30_000,
  sampled: 1_000,
  waits: 30,
  rows: 300_000,
  rounds: 3,
};
const QUICK = { placements: 500, events: 1_500, sampled: 100, waits: 4, rows: 3_000, rounds: 1 };
type Size = typeof FULL;
/** A bound that holds about a quarter of the rows of the short log. */
const smallBufferBytesPerRow = 64;

const rate = (name: string, value: number): Figure => ({ name, unit: 'events/s', value });
const urlsOf = ({ servers }: PlacementCluster) =>
  [servers.natsUrl, servers.databaseUrl ?? ''] as const;

/** Measures the rebuild of a read model beside other ways to read the same log, and the delay of `waitFor`. */
export async function readModel(options: VersusOptions, part: string): Promise<FigureReport> {
  const size = options.quick ? QUICK : FULL;
  const { rounds = size.rounds } = options;
  const inCluster = (name: string, work: (cluster: PlacementCluster) => Promise<Figure[]>) =>
    part !== '' && part !== name
      ? []
      : PlacementCluster.run(
          { ...options, members: name === 'large' ? 1 : 3, directory: ensureFolder(options, name) },
          work,
        );
  const rows = await inCluster('rates', async (cluster) => {
    await cluster.place(size.placements);
    await cluster.moveUntil(size.events - size.placements);
    return [...(await compareRates(cluster, size, rounds)), ...(await measureWaits(cluster, size))];
  });
  const large = await inCluster('large', async (cluster) => {
    for (const table of ['history', 'placement'])
      await cluster.metactl('projection', 'pause', table);
    await cluster.place(size.rows);
    return measureBuild(cluster, 'many rows', size.rows, undefined);
  });
  const note = `${size.events} events of ${size.placements} placements, and ${size.rows} rows; medians of ${rounds}`;
  return { what: 'read-model', machine: describeMachine(), note, rows: [...rows, ...large] };
}

async function compareRates(
  cluster: PlacementCluster,
  size: Size,
  rounds: number,
): Promise<Figure[]> {
  const { events, sampled } = size;
  const model = await startReadModel(...urlsOf(cluster), {});
  await model.handle.ready();
  const ways: Record<string, () => Promise<number>> = {
    'read model': () =>
      rateOf(events, async () => assert.equal((await model.handle.rebuild()).differingRows, 0)),
    'subscription with tables': () => timeSubscription(cluster, sampled, 1, true),
    'subscription with tables and batches': () => timeSubscription(cluster, sampled, 1_000, true),
    'subscription without work': () => timeSubscription(cluster, events, 1, false),
    'projection rebuild': () =>
      rateOf(events, () =>
        cluster.metactl('projection', 'rebuild', 'placement', '--source', 'log'),
      ),
    'bare watch': () => rateOf(events, () => watchFromStart(cluster, events)),
  };
  const rates = new Map(Object.keys(ways).map((name) => [name, [] as number[]]));
  for (let round = 0; round < rounds; round += 1) {
    for (const [name, measure] of Object.entries(ways)) {
      const value = await measure();
      console.log(`  ${name}: ${value.toFixed(0)} events/s`);
      rates.get(name)?.push(value);
    }
  }
  await model.close();
  const medianOf = (name: string): number => median(rates.get(name) ?? []);
  const ratios = ['subscription with tables', 'projection rebuild'].map((other) => ({
    name: `read model / ${other}`,
    unit: 'ratio',
    value: medianOf('read model') / medianOf(other),
  }));
  const smallBuffer = await measureBuild(
    cluster,
    'small buffer',
    events,
    size.placements * smallBufferBytesPerRow,
  );
  return [
    ...Object.keys(ways).map((name) => rate(name, medianOf(name))),
    ...ratios,
    ...smallBuffer,
  ];
}

async function rateOf(events: number, work: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await work();
  return (events * 1_000) / (performance.now() - startedAt);
}

async function watchFromStart({ client }: PlacementCluster, events: number): Promise<void> {
  let left = events;
  for await (const { event } of client.watch({}, { from: 'base', kinds: ['placement'] }))
    if (event === 'change' && (left -= 1) === 0) return;
}

/** Each sample collects the garbage, which delays the build. */
const heapSamples = 6;

/** Returns the rate from a subscription's first event to its last, which leaves out the start of the replay. */
async function timeSubscription(
  cluster: PlacementCluster,
  events: number,
  batchSize: number,
  hasTables: boolean,
): Promise<number> {
  const [servers, url] = urlsOf(cluster);
  const database = hasTables ? await createSubscriptionTables(url) : null;
  const checkpoints = database ? new TypeOrmCheckpointStore(database) : new MemoryCheckpointStore();
  const times: number[] = [];
  const app = await startSubscription(servers, { checkpoints, batchSize }, database, () =>
    times.push(performance.now()),
  );
  while (times.length < events) await sleep(20);
  await app.close();
  await database?.destroy();
  return ((events - 1) * 1_000) / ((times[events - 1] ?? 0) - (times[0] ?? 0));
}

/**
 * Measures a first build, and the largest growth of the heap from one sample to a later one. A single
 * difference could be negative, because the memory of an earlier model is freed during the build.
 */
async function measureBuild(
  cluster: PlacementCluster,
  name: string,
  events: number,
  bufferBytesMax: number | undefined,
): Promise<Figure[]> {
  setFlagsFromString('--expose-gc');
  const collectGarbage = runInNewContext('gc') as () => void;
  const heapBytes = (): number => (collectGarbage(), process.memoryUsage().heapUsed);
  let [handled, lowestBytes, grownBytes] = [0, heapBytes(), 0];
  const eventsPerSample = Math.floor(events / heapSamples);
  const options = { schemaPrefix: `${name.replace(' ', '_')}_`, bufferBytesMax };
  const model = await startReadModel(...urlsOf(cluster), options, () => {
    if ((handled += 1) % eventsPerSample > 0) return;
    const bytes = heapBytes();
    lowestBytes = Math.min(lowestBytes, bytes);
    grownBytes = Math.max(grownBytes, bytes - lowestBytes);
  });
  const value = await rateOf(events, () => model.handle.ready());
  assert.equal(await model.handle.repository(TenantMoves).sum('count'), events);
  await model.close();
  return [rate(name, value), { name: `heap with ${name}`, unit: 'MB', value: grownBytes / 1e6 }];
}

/** Measures the time from a write's reply until `waitFor` returns, on the slower of two instances. */
async function measureWaits(cluster: PlacementCluster, { waits }: Size): Promise<Figure[]> {
  const models: RunningModel[] = [];
  for (let count = 0; count < 2; count += 1)
    models.push(await startReadModel(...urlsOf(cluster), {}));
  for (const { handle } of models) await handle.ready();
  const figures: Figure[] = [];
  for (const isChange of [true, false]) {
    const times = models.map(() => [] as number[]);
    for (let at = 0; at < waits * models.length; at += 1) {
      const data = { tenant: 'waiting', cell: `cell-${isChange ? at % 2 : 1}`, size: 1 };
      const { position, outcome } = await cluster.client.command('PutPlacement', data);
      assert.equal(outcome === 'noop', !isChange);
      const repliedAt = performance.now();
      await models[at % 2]?.handle.waitFor(position);
      times[at % 2]?.push(performance.now() - repliedAt);
      await sleep(50);
    }
    const name = `waitFor after ${isChange ? 'a change' : 'no change'}`;
    figures.push({ name, unit: 'ms', value: Math.max(...times.map(median)) });
  }
  for (const model of models) await model.close();
  return figures;
}
