import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { MetadClient } from '@metad/client';
import type { KindStatus } from '@metad/contract';
import type { MetadServers } from '../peers/metad/servers.js';

const recordsPerBatch = 100;
const batchesAtOnce = 8;

/** Calls `work` with each number below `count`, with at most `atOnce` calls outstanding. */
async function repeatConcurrently(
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
