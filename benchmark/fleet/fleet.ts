import { fork } from 'node:child_process';
import { on, once } from 'node:events';
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { MetadClient } from '@metad/client';
import { totalCpuSeconds } from '../load/processor-use.js';
import { ensureFolder } from '../load/system-under-test.js';
import type { VersusOptions } from '../measures/versus.js';
import { namespace, placementKind } from '../peers/metad/records.js';
import { assertCurrentEtcd, CannotStart } from '../peers/packages.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import type { ReaderPlan } from './reader-process.js';
import {
  startEtcdStore,
  startMetadStore,
  startNatsStore,
  type MetadStore,
  type Store,
} from './stores.js';

const burst = { changes: 1_000, records: 200, writers: 32 };
const oldFile = { records: 2_000, moves: [4_000, 40_000], starts: 7 };
const waits = 21;
/** A process of readers that runs for longer has missed a change. */
const readersMsMax = 300_000;

type Part = (options: VersusOptions) => Promise<Figure[]>;

const partOf =
  <S extends Store>(
    start: (options: VersusOptions) => Promise<S>,
    measure: (store: S, options: VersusOptions) => Promise<Figure[]>,
  ): Part =>
  async (options) => {
    const store = await start(options);
    return measure(store, options).finally(() => store.stop());
  };

const PARTS: Readonly<Record<string, Part>> = {
  metad: partOf(startMetadStore, measureDelivery),
  etcd: partOf(startEtcdStore, measureDelivery),
  jetstream: partOf((options) => startNatsStore(options, 'jetstream'), measureDelivery),
  subject: partOf((options) => startNatsStore(options, 'subject'), measureDelivery),
  wait: partOf(startMetadStore, measureWait),
  file: partOf(startMetadStore, measureOldFile),
};

/** Measures what many caches cost. `selected` has names of parts, separated by commas, or is empty. */
export async function fleet(options: VersusOptions, selected: string): Promise<FigureReport> {
  const names = selected === '' ? Object.keys(PARTS) : selected.split(',');
  const unknown = names.find((name) => !Object.hasOwn(PARTS, name));
  if (unknown !== undefined)
    throw new CannotStart(
      `fleet has no part ${unknown}; its parts are ${Object.keys(PARTS).join(', ')}`,
    );
  const note = "CPU times are per delivered change, and the servers' times include the writes";
  if (names.includes('etcd')) assertCurrentEtcd();
  const rows: Figure[] = [];
  for (const [part, measure] of Object.entries(PARTS).filter(([name]) => names.includes(name))) {
    const figures = await measure({ ...options, directory: ensureFolder(options, part) });
    console.log(`  ${part}: ${figures.map(({ value }) => value).join(', ')}`);
    rows.push(...figures.map((figure) => ({ ...figure, name: `${part}: ${figure.name}` })));
  }
  return { what: 'fleet', machine: describeMachine(), note, rows };
}

/** `--quick` measures one burst with 200 readers. */
async function measureDelivery(store: Store, { quick }: VersusOptions): Promise<Figure[]> {
  const rows: Figure[] = [];
  // V8 compiles the write path meanwhile.
  await move(store, 10 * burst.changes, burst.records, 128);
  for (const count of quick ? [200] : [200, 1_000]) {
    await withReaders({ ...store.readers, count }, async (readers) => {
      const deliver = async (changes: number): Promise<{ servers: number; reader: number }> => {
        await readers.expect(changes);
        const before = totalCpuSeconds(store.pids);
        await move(store, changes, burst.records);
        const readerMicros = await readers.nextReport();
        const serverMicros = (totalCpuSeconds(store.pids) - before) * 1e6;
        return { servers: serverMicros / changes / count, reader: readerMicros / changes / count };
      };
      await deliver(50_000 / count);
      const rounds = await repeat(quick || count > 200 ? 1 : 3, () => deliver(burst.changes));
      for (const side of ['servers', 'reader'] as const) {
        const value = median(rounds.map((round) => round[side]));
        rows.push({ name: `${side} of ${count}`, unit: 'µs', value });
      }
    });
  }
  return rows;
}

async function measureWait(store: MetadStore): Promise<Figure[]> {
  await move(store, burst.records, burst.records);
  const options = { reader: 'router', maxStaleMs: 3_000 };
  const times = await withReaders({ ...store.readers, count: 200, options }, () =>
    repeat(waits, async () => {
      await sleep(200);
      await move(store, 1, 1);
      const startedAt = performance.now();
      await store.client.waitForReaders(placementKind.kind, {
        expect: [options.reader],
        assumeBoundMs: options.maxStaleMs,
      });
      return performance.now() - startedAt;
    }),
  );
  return [{ name: 'median', unit: 'ms', value: median(times) }];
}

async function measureOldFile(store: MetadStore, { directory }: VersusOptions): Promise<Figure[]> {
  const [saved, copy] = [join(directory, 'saved.cache'), join(directory, 'copy.cache')];
  const start = async (persist: string): Promise<number> => {
    const client = await MetadClient.connect({ servers: [...store.readers.endpoints], namespace });
    try {
      const startedAt = performance.now();
      const cache = client.kind(placementKind).cache({ persist, maxStaleMs: 3_000 });
      await cache.ready();
      const ms = performance.now() - startedAt;
      if (![...cache.all()].some(({ data }) => data.epoch === lastEpoch))
        throw new Error('a cache served without the last move');
      return ms;
    } finally {
      await client.close();
    }
  };
  await move(store, oldFile.records, oldFile.records);
  await start(saved);
  const rows: Figure[] = [];
  for (const [at, moves] of oldFile.moves.entries()) {
    await move(store, moves - (oldFile.moves[at - 1] ?? 0), oldFile.records, 256);
    await sleep(2_000);
    const times = await repeat(oldFile.starts, () => {
      copyFileSync(saved, copy);
      return start(copy);
    });
    rows.push({ name: `${moves} moves`, unit: 'ms', value: median(times) });
  }
  return rows;
}

/** Every write has a new epoch, so that each one changes its record. */
let lastEpoch = 0;

async function move(
  store: Store,
  changes: number,
  records: number,
  writers = burst.writers,
): Promise<void> {
  const end = lastEpoch + changes;
  const write = async (): Promise<void> => {
    while (lastEpoch < end) {
      const epoch = (lastEpoch += 1);
      const tenantId = `tenant-${epoch % records}`;
      await store.put({ tenantId, cell: `cell-${epoch % 97}`, state: 'active', epoch });
    }
  };
  await Promise.all(Array.from({ length: writers }, write));
}

interface Readers {
  expect(changes: number): Promise<unknown>;
  nextReport(): Promise<number>;
}

async function withReaders<Result>(
  plan: ReaderPlan,
  use: (readers: Readers) => Promise<Result>,
): Promise<Result> {
  const program = new URL('./reader-process.js', import.meta.url);
  const child = fork(program, [JSON.stringify(plan)], { timeout: readersMsMax });
  const exited = once(child, 'exit');
  const reports = on(child, 'message', { close: ['exit'] });
  const nextReport = async (): Promise<number> => {
    const report = await reports.next();
    if (report.done)
      throw new Error(`the readers of ${plan.store} ended before they had every change`);
    return (report.value as [number])[0];
  };
  const expect = (changes: number): Promise<number> => {
    child.send(changes);
    return nextReport();
  };
  try {
    await nextReport();
    return await use({ expect, nextReport });
  } finally {
    if (child.connected) child.disconnect();
    await exited;
  }
}

async function repeat<Result>(times: number, run: () => Promise<Result>): Promise<Result[]> {
  const results: Result[] = [];
  while (results.length < times) results.push(await run());
  return results;
}

const median = (values: number[]): number =>
  Math.round((values.sort((a, b) => a - b)[values.length >> 1] ?? NaN) * 10) / 10;
