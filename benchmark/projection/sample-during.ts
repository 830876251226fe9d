import { setTimeout as sleep } from 'node:timers/promises';
import type { MetadServers } from '../peers/metad/servers.js';
import type { ProjectionListReply } from './lag.js';

/** It shares no factor with the writer's 100 ms, so the samples fall at all points of its cycle. */
const intervalMs = 37;

/** Takes samples until `work` has ended. Returns its result, and the samples in ascending order. */
export async function sampleDuring<Result>(
  work: Promise<Result>,
  sample: () => Promise<number>,
): Promise<[Result, number[]]> {
  const samples: number[] = [];
  let isRunning = true;
  const take = async (): Promise<void> => {
    for (await sleep(intervalMs); isRunning; await sleep(intervalMs)) samples.push(await sample());
  };
  const [result] = await Promise.all([work.finally(() => (isRunning = false)), take()]);
  return [result, samples.sort((a, b) => a - b)];
}

/** Returns the largest lag of a projection on the leader of partition 1, in milliseconds. */
export async function lagSampler(servers: MetadServers): Promise<() => Promise<number>> {
  const [node = 'n1'] = (await servers.leaders?.())?.split('@') ?? [];
  return async () => {
    const { items } = (await servers.admin(node, 'projection', 'list')) as ProjectionListReply;
    return Math.max(0, ...items.map(({ lagMs }) => lagMs));
  };
}
