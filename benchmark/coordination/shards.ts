import { setTimeout as sleep } from 'node:timers/promises';
import { MetadClient } from '@metad/client';
import { eventually } from '../../test/cluster/process/child.js';
import { median } from '../load/rounds.js';
import { namespace } from '../peers/metad/records.js';
import type { Figure } from '../report/report.js';
import { monotonicMs } from './shard-timeline.js';
import { ShardWorkers } from './shard-workers.js';

const map = 'bench-shards';
const shardCount = 64;
const workerCount = 4;
const ttlMs = 2_000;
/** Idle time before a worker is ended, in which the last worker to start finishes loading code. */
const settleMs = 200;

/** The ways in which a worker ends. The assigner is the worker that also writes the shard map. */
const SCENARIOS = [
  { name: 'a worker closes', ending: 'close', isAssigner: false },
  { name: 'the assigner closes', ending: 'close', isAssigner: true },
  { name: 'a worker is killed', ending: 'kill', isAssigner: false },
  { name: 'the assigner is killed', ending: 'kill', isAssigner: true },
] as const;

type Scenario = (typeof SCENARIOS)[number];

/**
 * Ends one of four workers in each scenario and round, and measures the time from the request to
 * close, or from the kill, until the last of the worker's shards is served again.
 */
export async function measureShards(servers: string, rounds: number): Promise<Figure[]> {
  const client = await MetadClient.connect({ servers, namespace });
  const workers = new ShardWorkers({ servers, namespace, map, service: 'bench-workers', ttlMs });
  const figures: Figure[] = [];
  try {
    await createMap(client);
    for (const scenario of SCENARIOS) {
      const times: number[] = [];
      for (let round = 0; round < rounds; round += 1) {
        await fillAndBalance(workers);
        // The kills are spread over the renewal interval, which is a third of the time to live.
        await sleep(settleMs + (scenario.ending === 'kill' ? (round / rounds) * (ttlMs / 3) : 0));
        times.push(
          await endWorker(workers, await chooseWorker(client, workers, scenario), scenario),
        );
      }
      console.log(`  shards, ${scenario.name}: ${times.map(Math.round).join(' ')} ms`);
      figures.push(
        { name: `${scenario.name}: shards served again, median`, unit: 'ms', value: median(times) },
        {
          name: `${scenario.name}: shards served again, worst`,
          unit: 'ms',
          value: Math.max(...times),
        },
      );
    }
    workers.timeline.assertExclusive();
    return figures;
  } finally {
    await workers.killAll();
    await client.close();
  }
}

async function createMap(client: MetadClient): Promise<void> {
  const width = 2 ** 32 / shardCount;
  const shards = Array.from({ length: shardCount }, (_, at) => ({
    shardId: `s${at}`,
    start: at * width,
    end: (at + 1) * width,
    node: 'unassigned',
  }));
  await client.command('CreateShardMap', { map, keyspace: 'hash', shards });
}

/** Starts the missing workers, and waits until every worker serves an equal number of shards. */
async function fillAndBalance(workers: ShardWorkers): Promise<void> {
  while (workers.instances.length < workerCount) workers.start();
  const hasShare = (instance: string): boolean =>
    workers.timeline.servedBy(instance).length === shardCount / workerCount;
  await eventually(
    'an equal number of shards on each worker',
    async () => workers.instances.filter(hasShare).length === workerCount,
  );
}

async function chooseWorker(
  client: MetadClient,
  workers: ShardWorkers,
  { isAssigner }: Scenario,
): Promise<string> {
  const { item } = await client.query('_GetLock', { group: map, name: 'assigner' });
  const assigner = workers.instances.find((instance) => item.owner?.startsWith(`${instance}/`));
  if (assigner === undefined) throw new Error(`the assigner ${item.owner} is not a running worker`);
  return workers.instances.find((instance) => (instance === assigner) === isAssigner) as string;
}

/** Ends a worker, and returns the milliseconds until all of its shards are served again. */
async function endWorker(
  workers: ShardWorkers,
  instance: string,
  { ending }: Scenario,
): Promise<number> {
  const { timeline } = workers;
  const tenures = timeline.servedBy(instance);
  if (tenures.length === 0) throw new Error(`${instance} lost its shards before the measurement`);
  const endedAt = monotonicMs();
  await workers[ending](instance);
  const servedAt = await eventually(`new owners for the shards of ${instance}`, async () => {
    const starts = tenures.map((tenure) => timeline.successorOf(tenure)?.startedAt ?? Infinity);
    return starts.includes(Infinity) ? null : Math.max(...starts);
  });
  return servedAt - endedAt;
}
