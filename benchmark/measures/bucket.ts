import { setTimeout as sleep } from 'node:timers/promises';
import { Kvm } from '@nats-io/kv';
import { connect } from '@nats-io/transport-node';
import { MetadClient } from '@metad/client';
import type { BucketComparison, BucketReply } from '@metad/contract';
import { Histogram } from '../load/histogram.js';
import { Pacer } from '../load/pacer.js';
import { SystemUnderTest } from '../load/system-under-test.js';
import { namespace, placementKind } from '../peers/metad/records.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { assertPackagesInstalled } from '../peers/packages.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import type { VersusOptions } from './versus.js';

const name = 'placements';
const changesPerSecond = 1_000;
const pollMs = 100;
const operationMsMax = 120_000;
const load = {
  operation: 'put',
  arrival: { kind: 'closed', outstanding: 256 },
  records: 10_000,
  valueBytes: 256,
  warmupSeconds: 0,
} as const;

interface Description {
  readonly items: readonly { readonly term: number; readonly commitIndex: number }[];
}

const placementOf = (at: number, epoch: number) => ({
  tenantId: `tenant-${at}`,
  cell: `cell-${at % 100}`,
  state: 'active',
  epoch,
});

/**
 * Measures how filling a bucket slows commands down, and how soon a change reaches a stock watcher.
 * Throws unless the bucket equals the records at the end. `--quick` uses a tenth of the keys.
 */
export async function bucket(options: VersusOptions): Promise<FigureReport> {
  await assertPackagesInstalled(['nats-server']);
  const keys = options.quick ? 10_000 : 100_000;
  const side = await SystemUnderTest.start('bucket', options.directory, (directory) =>
    startMetad({ ...options, projections: false, jetstream: true, directory }),
  );
  const { servers } = side;
  const client = await MetadClient.connect({
    servers: servers.natsUrl,
    namespace,
    timeoutMs: operationMsMax,
  });
  try {
    await ask(servers, 'kind', 'apply', { written: placementKind });
    await writePlacements(client, keys);
    const rows = [
      ...(await measureFill(side, options.quick ? 3 : 8)),
      ...(await measureDelay(servers, client, keys, options.quick ? 3 : 20)),
    ];
    const comparison = await ask<BucketComparison>(servers, 'bucket', 'verify', { name });
    if (!comparison.equal || comparison.matching !== keys)
      throw new Error(`the bucket differs from the records: ${JSON.stringify(comparison)}`);
    const note = `three nodes without tables, one nats-server, a bucket of ${keys} keys`;
    return { what: 'bucket', machine: describeMachine(), note, rows };
  } finally {
    await client.close();
    await side.kill();
  }
}

async function ask<Reply>(
  servers: MetadServers,
  noun: string,
  verb: string,
  body: object = {},
): Promise<Reply> {
  const reply = (await servers.admin('n1', noun, verb, body, operationMsMax)) as object;
  if ('error' in reply) throw new Error(`${noun}.${verb} failed: ${JSON.stringify(reply.error)}`);
  return reply as Reply;
}

async function writePlacements(client: MetadClient, count: number): Promise<void> {
  const placements = client.kind(placementKind);
  let next = 0;
  const write = async (): Promise<void> => {
    while (next < count) await placements.put(placementOf(next++, 0));
  };
  await Promise.all(Array.from({ length: 512 }, write));
}

/** Runs `work`, and returns its duration, the rate of log entries and the number of new terms. */
async function observe(servers: MetadServers, work: () => Promise<unknown>) {
  const sample = async () => {
    const { items } = await ask<Description>(servers, 'partition', 'describe');
    const sum = (field: 'term' | 'commitIndex'): number =>
      items.reduce((total, item) => total + item[field], 0);
    return { at: performance.now(), terms: sum('term'), entries: sum('commitIndex') };
  };
  const before = await sample();
  await work();
  const after = await sample();
  const seconds = (after.at - before.at) / 1_000;
  const perSecond = (after.entries - before.entries) / seconds;
  return { seconds, perSecond, elections: after.terms - before.terms };
}

/** Compares the rate of commands during the fill with the mean of the rates before and after it. */
async function measureFill(
  side: SystemUnderTest<MetadServers>,
  baselineSeconds: number,
): Promise<Figure[]> {
  const { servers } = side;
  let isLoading = true;
  const write = async (): Promise<void> => {
    while (isLoading) {
      const { failed, firstError } = await side.run({ ...load, seconds: 4 });
      if (failed > 0) throw new Error(`${failed} commands failed: ${firstError}`);
    }
  };
  const measure = async () => {
    const wait = (): Promise<void> => sleep(baselineSeconds * 1_000);
    await wait();
    const before = await observe(servers, wait);
    const during = await observe(servers, () => fillBucket(servers));
    // A live bucket takes some CPU time too, which must not lower the baseline.
    await removeBucket(servers);
    return { before, during, after: await observe(servers, wait) };
  };
  const [{ before, during, after }] = await Promise.all([
    measure().finally(() => (isLoading = false)),
    write(),
  ]);
  const again = await observe(servers, () => fillBucket(servers));
  const usual = (before.perSecond + after.perSecond) / 2;
  return [
    { name: 'fill: time', unit: 's', value: rounded(during.seconds) },
    { name: 'fill: writes without a bucket', unit: 'commands/s', value: Math.round(usual) },
    { name: 'fill: writes meanwhile', unit: 'commands/s', value: Math.round(during.perSecond) },
    { name: 'fill: share of the rate', unit: 'ratio', value: rounded(during.perSecond / usual) },
    { name: 'fill: elections', unit: 'elections', value: during.elections },
    { name: 'pass over an equal bucket: time', unit: 's', value: rounded(again.seconds) },
  ];
}

/** Declares the cluster's only bucket, and waits until it has all records of the kind. */
export async function fillBucket(
  servers: MetadServers,
  kind: string = placementKind.kind,
): Promise<void> {
  await ask(servers, 'bucket', 'set', { name, namespace, kind, takeOver: true });
  for (const endsAt = performance.now() + operationMsMax; ; await sleep(pollMs)) {
    const [found] = (await ask<{ items: BucketReply[] }>(servers, 'bucket', 'list')).items;
    if (found?.state === 'live') return;
    if (found?.state !== 'filling' || performance.now() > endsAt)
      throw new Error(`the bucket was not filled: ${JSON.stringify(found)}`);
  }
}

export const removeBucket = (servers: MetadServers): Promise<unknown> =>
  ask(servers, 'bucket', 'remove', { name });

/** Changes a different record each time, so that no change is merged with another. */
async function measureDelay(
  servers: MetadServers,
  client: MetadClient,
  keys: number,
  seconds: number,
): Promise<Figure[]> {
  const warmup = 2 * changesPerSecond;
  const count = Math.min(keys, warmup + seconds * changesPerSecond);
  const times = Array.from({ length: count }, () => ({ due: 0, replied: 0, received: 0 }));
  const connection = await connect({ servers: servers.natsUrl });
  try {
    const entries = await (await new Kvm(connection).open(name)).watch({ include: 'updates' });
    const receive = async (): Promise<void> => {
      let received = 0;
      for await (const entry of entries) {
        const time = times[entry.json<{ data: { epoch: number } }>().data.epoch - 1];
        if (time?.received !== 0) continue;
        time.received = performance.now();
        if (++received === count) return;
      }
      throw new Error(`the watcher has received ${received} of ${count} changes`);
    };
    const giveUp = setTimeout(() => entries.stop(), operationMsMax);
    await Promise.all([receive(), sendChanges(client, times)]).finally(() => clearTimeout(giveUp));
  } finally {
    await connection.close();
  }
  const measured = times.slice(warmup);
  return [
    ...quantiles(
      'of the reply itself',
      measured.map(({ due, replied }) => replied - due),
    ),
    ...quantiles(
      'from sending the command',
      measured.map(({ due, received }) => received - due),
    ),
    ...quantiles(
      "from the command's reply",
      measured.map(({ replied, received }) => received - replied),
    ),
  ];
}

async function sendChanges(
  client: MetadClient,
  times: readonly { due: number; replied: number }[],
): Promise<void> {
  const placements = client.kind(placementKind);
  const pacer = new Pacer(changesPerSecond, performance.now(), Infinity);
  const replies: Promise<unknown>[] = [];
  for (const [at, time] of times.entries()) {
    let due: number | null;
    while ((due = pacer.take(performance.now())) === null) await sleep(1);
    time.due = due;
    const sent = placements.put(placementOf(at, at + 1));
    replies.push(sent.then(() => (time.replied = performance.now())));
  }
  await Promise.all(replies);
}

function quantiles(label: string, delaysMs: readonly number[]): Figure[] {
  const histogram = new Histogram();
  for (const ms of delaysMs) histogram.record(Math.max(0, ms) * 1_000);
  return [50, 99].map((percent) => ({
    name: `delay ${label}: p${percent}`,
    unit: 'ms',
    value: rounded(histogram.quantile(percent / 100) / 1_000),
  }));
}

const rounded = (value: number): number => Math.round(value * 100) / 100;
