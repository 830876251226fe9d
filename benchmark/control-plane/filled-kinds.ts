import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { MetadClient } from '@metad/client';
import type { KindStatus } from '@metad/contract';
import type { MetadServers } from '../peers/metad/servers.js';
import { nodeNameOfRecord, tenantOf, tenants } from '../peers/metad/client.js';
import { namespace } from '../peers/metad/records.js';

export const recordsPerBatch = 100;
const batchesAtOnce = 8;

/** Calls `work` with each number below `count`, with at most `atOnce` calls outstanding. */
export async function repeatConcurrently(
  count: number,
  atOnce: number,
  work: (at: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  const run = async (): Promise<void> => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: atOnce }, run));
}

/** Creates records. Those of one batch must share a partition. */
export function fillInBatches(
  metad: MetadClient,
  command: string,
  records: number,
  dataOf: (batch: number, at: number) => object,
): Promise<void> {
  return repeatConcurrently(records / recordsPerBatch, batchesAtOnce, (batch) => {
    const commands = Array.from({ length: recordsPerBatch }, (_, at) => ({
      command,
      data: dataOf(batch, at),
    }));
    return metad.command<string>('Batch', { commands }, { brief: true });
  });
}

/** Creates records like those of the load generator, but much faster, and lifts their quota. */
export async function fillItems(servers: MetadServers, records: number): Promise<void> {
  const quota = { records: 2 * records, recordBytes: 2 ** 30 };
  await servers.admin('_any', 'quota', 'set', { namespace, quota });
  const metad = await MetadClient.connect({
    servers: servers.natsUrl,
    namespace,
    timeoutMs: 60_000,
  });
  const dataOf = (batch: number, at: number): object => {
    const record =
      (Math.floor(batch / tenants) * recordsPerBatch + at) * tenants + (batch % tenants);
    const [tenantId, node] = [tenantOf(record), nodeNameOfRecord(record)];
    return { tenantId, resourceId: `r${record}`, node, value: String(record).padEnd(256, 'v') };
  };
  await fillInBatches(metad, 'PutItem', records, dataOf).finally(() => metad.close());
}

/** Applies a declaration, and returns the duration of the change in seconds. */
export async function timeKindChange(
  metad: MetadClient,
  written: { kind: string },
): Promise<number> {
  const startedAt = performance.now();
  await metad.admin('kind.apply', { written });
  for (let poll = 0; ; poll += 1) {
    const status = (await metad.admin('kind.show', { kind: written.kind })) as Partial<KindStatus>;
    assert(status.refused === undefined, `the change was rejected: ${status.refused?.reason}`);
    if (status.state === 'ready') return (performance.now() - startedAt) / 1_000;
    if (poll % 20 === 0) console.error(JSON.stringify(status.progress));
    await sleep(250);
  }
}

/** Every election raises this sum. */
export async function sumOfTerms(servers: MetadServers): Promise<number> {
  const reply = await servers.admin('n1', 'partition', 'describe');
  return (reply as { items: { term: number }[] }).items.reduce((sum, { term }) => sum + term, 0);
}

/** The kind to which the benchmark's referrers refer. */
export const TARGET = { kind: 'plan', about: 'A target', key: ['plan'] };

export const createPlans = (metad: MetadClient, count: number): Promise<void> =>
  repeatConcurrently(count, 256, (at) =>
    metad.command<string>('PutPlan', { plan: `r${at}` }, { brief: true }),
  );
