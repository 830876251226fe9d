import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { MetadClient } from '@metad/client';
import { parseLogPosition } from '@metad/contract';
import { eventually } from '../../test/cluster/process/child.js';
import { currentBuild } from '../../test/cluster/process/release-builds.js';
import { forEachConcurrently } from '../../tools/demo/control-plane.js';
import { median } from '../load/rounds.js';
import type { VersusOptions } from '../measures/versus.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { assign, startBill, withBillServers, type RunningBill } from './bill.js';

const FULL = { flood: 15_000, waits: 50 };
const QUICK = { flood: 2_000, waits: 10 };
const QUIET = 'quiet';
const PARKED = Array.from({ length: 20 }, (_, at) => `parked-${at}`);
/** The time that the handler takes for each event, as if it made a few statements. */
const handlerMs = 2;
const outstanding = 256;
const waitMsMax = 300_000;

/** Measures how long a quiet customer waits for its row in an isolated read model, beside other customers. */
export async function isolation(options: VersusOptions): Promise<FigureReport> {
  const size = options.quick ? QUICK : FULL;
  const rows = await withBillServers(options, async (servers) => {
    const broken = new Set<string>();
    const beforeEvent = async (customer: string): Promise<void> => {
      if (broken.has(customer)) throw new Error(`the handler fails for ${customer}`);
      await sleep(handlerMs);
    };
    const billOptions = { schemaPrefix: 'isolated_', isolate: true, beforeEvent };
    const bill = await startBill(currentBuild, servers, billOptions);
    const { metad } = servers;
    try {
      return [
        ...(await measureWaits('alone', metad, bill, (count) => count < size.waits)),
        ...(await measureBesideFlood(metad, bill, size.flood)),
        ...(await measureBesideParked(metad, bill, broken, size.waits)),
      ];
    } finally {
      await bill.close();
    }
  });
  const note = `a flood of ${size.flood} events, ${PARKED.length} parked customers, and a handler that takes ${handlerMs} ms`;
  return { what: 'isolation', machine: describeMachine(), note, rows };
}

/** Measures the time from the reply to each write of the quiet customer until its row is visible. */
async function measureWaits(
  name: string,
  metad: MetadClient,
  { handle }: RunningBill,
  mustContinue: (count: number) => boolean,
): Promise<Figure[]> {
  const times: number[] = [];
  do {
    const position = await assign(metad, QUIET);
    const repliedAt = performance.now();
    await handle.waitFor(position, { namespace: QUIET, timeoutMs: waitMsMax });
    times.push(performance.now() - repliedAt);
    await sleep(50);
  } while (mustContinue(times.length));
  return [
    { name: `${name}: median`, unit: 'ms', value: median(times) },
    { name: `${name}: longest`, unit: 'ms', value: Math.max(...times) },
  ];
}

async function findCustomerInOtherPartition(metad: MetadClient): Promise<string> {
  const partitionOf = async (customer: string): Promise<string> =>
    [...parseLogPosition(await assign(metad, customer)).indexes.keys()].join();
  const quietPartition = await partitionOf(QUIET);
  for (let at = 0; at < 100; at += 1)
    if ((await partitionOf(`flood-${at}`)) !== quietPartition) return `flood-${at}`;
  throw new Error('the benchmark needs several partitions');
}

async function measureBesideFlood(
  metad: MetadClient,
  bill: RunningBill,
  events: number,
): Promise<Figure[]> {
  const namespace = await findCustomerInOtherPartition(metad);
  let isFlooded = true;
  const flood = async (): Promise<Figure> => {
    const startedAt = performance.now();
    await forEachConcurrently(Array.from({ length: events }).keys(), outstanding, async (at) => {
      await assign(metad, namespace, at);
    });
    await bill.handle.waitFor(await assign(metad, namespace), { namespace, timeoutMs: waitMsMax });
    return { name: 'the flood itself', unit: 's', value: (performance.now() - startedAt) / 1_000 };
  };
  const [waits, duration] = await Promise.all([
    measureWaits('beside a flood', metad, bill, () => isFlooded),
    flood().finally(() => (isFlooded = false)),
  ]);
  return [...waits, duration];
}

/** The parked customers go on writing, and their events must all arrive once the handler is mended. */
async function measureBesideParked(
  metad: MetadClient,
  bill: RunningBill,
  broken: Set<string>,
  waits: number,
): Promise<Figure[]> {
  const writeAll = (): Promise<unknown> => Promise.all(PARKED.map((one) => assign(metad, one)));
  const untilParked = (count: number): Promise<unknown> =>
    eventually(
      `${count} parked customers`,
      async () => ((await bill.handle.status()).parked ?? []).length === count || null,
      waitMsMax,
    );
  const eventsBefore = await bill.countEvents();
  for (const customer of PARKED) broken.add(customer);
  await writeAll();
  await untilParked(PARKED.length);
  let [rounds, isMeasuring] = [1, true];
  const keepWriting = async (): Promise<void> => {
    for (; isMeasuring; rounds += 1) await Promise.all([writeAll(), sleep(200)]);
  };
  const [figures] = await Promise.all([
    measureWaits('beside parked customers', metad, bill, (count) => count < waits).finally(
      () => (isMeasuring = false),
    ),
    keepWriting(),
  ]);
  broken.clear();
  for (const namespace of PARKED)
    await bill.handle.waitFor(await assign(metad, namespace), { namespace, timeoutMs: waitMsMax });
  assert.equal(await bill.countEvents(), eventsBefore + waits + (rounds + 1) * PARKED.length);
  return figures;
}
