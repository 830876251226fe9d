import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { MetadClient } from '@metad/client';
import { median } from '../load/rounds.js';
import { ensureFolder } from '../load/system-under-test.js';
import type { VersusOptions } from '../measures/versus.js';
import { declarations } from '../peers/metad/records.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { readRecords, startFilledLoad } from './load.js';
import type { Pass } from './reconciler-process.js';

const FULL = { sizes: [10_000, 100_000], changes: 200 };
const QUICK = { sizes: [50, 500], changes: 10 };
const waitMsMax = 300_000;

const namespaceOf = (records: number): string => `records-${records}`;

/**
 * Measures a reconciler's initial pass, its restart, and the delay of its calls.
 *
 * The cluster has no tables, and the handler returns a status at once.
 *
 * - Delay: the median time from sending a put until the call starts, for 200 changes, one at a
 *   time.
 * - Initial pass: a new process with `concurrency: 256` wins the election, loads the records and
 *   writes the status of each, which the benchmark then checks. Memory is the growth of its heap
 *   after garbage collection.
 * - Restart: another process repeats the pass over 100,000 reconciled records. Its commands are
 *   counted in the log, which also holds those that change nothing.
 */
export async function reconciler(options: VersusOptions): Promise<FigureReport> {
  const { sizes, changes } = options.quick ? QUICK : FULL;
  const directory = ensureFolder(options, 'metad');
  const kind = 'workload';
  const servers = await startMetad({ ...options, projections: false, kind, directory });
  const metad = await MetadClient.connect({ servers: servers.natsUrl, namespace: 'bench' });
  try {
    // All inserts come first, so that the nodes have warmed up before the smallest pass.
    for (const records of sizes) {
      const settings = { kind, namespace: namespaceOf(records), records } as const;
      await (await startFilledLoad(servers, directory, settings)).stop();
    }
    const rows = await measureDelay(servers, metad, changes);
    for (const records of sizes) rows.push(...(await measurePasses(servers, metad, records)));
    const note = `concurrency 256, delay of ${changes} changes; ${servers.version}`;
    return { what: 'reconciler', machine: describeMachine(), note, rows };
  } finally {
    await metad.close();
    await servers.stop();
  }
}

/** Measures the times from sending a put to its reply, and to the reconciler's call. */
async function measureDelay(
  { natsUrl }: MetadServers,
  writer: MetadClient,
  changes: number,
): Promise<Figure[]> {
  const worker = await MetadClient.connect({ servers: natsUrl, namespace: writer.namespace });
  const calls = new EventEmitter();
  const running = worker.reconcile(
    declarations.workload,
    { name: 'bench' },
    {
      async reconcile({ data }) {
        calls.emit(data.value, performance.now());
        return { status: { node: data.node } };
      },
    },
  );
  const workloads = writer.kind(declarations.workload);
  const writeMs: number[] = [];
  const callMs: number[] = [];
  try {
    // The first half of the changes is the warm-up.
    for (let at = 0; at < 2 * changes; at += 1) {
      await running.idle();
      await sleep(10); // The followers finish applying the previous status.
      const data = { tenantId: `t${at % 16}`, resourceId: 'r', node: 'n', value: `change-${at}` };
      const called = once(calls, data.value, { signal: AbortSignal.timeout(waitMsMax) });
      const sentAt = performance.now();
      await workloads.put(data);
      writeMs.push(performance.now() - sentAt);
      const [calledAt] = (await called) as [number];
      callMs.push(calledAt - sentAt);
    }
  } finally {
    await running.close();
    await worker.close();
  }
  const [write, call] = [median(writeMs.slice(changes)), median(callMs.slice(changes))];
  return [
    { name: 'write latency', unit: 'ms', value: write },
    { name: 'delay of the call', unit: 'ms', value: call },
    { name: 'relative delay of the call', unit: 'ratio', value: call / write },
  ];
}

async function measurePasses(
  servers: MetadServers,
  metad: MetadClient,
  records: number,
): Promise<Figure[]> {
  const first = await runPass(servers, records);
  const workloads = metad.in(namespaceOf(records)).kind(declarations.workload);
  for (const { id, data } of await readRecords(workloads, records)) {
    const isDone = data.observedGeneration === data.generation && data.status?.node === data.node;
    assert(isDone, `the initial pass did not reconcile ${id}`);
  }

  const ends = await logEnds(metad);
  const restart = await runPass(servers, records);
  const commands = await commandsAfter(metad, ends);
  const writes = commands.filter((command) => !command.endsWith('Lock'));
  assert(writes.length < commands.length, "the log must contain the restart's election");
  assert(writes.length === 0, `the restart wrote ${writes.length} commands, such as ${writes[0]}`);
  return [
    { name: 'initial pass', unit: 's', value: first.seconds },
    { name: 'heap', unit: 'MB', value: first.heapBytes / 1e6 },
    { name: 'peak resident set', unit: 'MB', value: first.peakResidentBytes / 1e6 },
    { name: 'restart', unit: 's', value: restart.seconds },
    {
      name: 'election entries of a restart',
      unit: 'entries',
      value: commands.length - writes.length,
    },
    { name: 'other entries of a restart', unit: 'entries', value: writes.length },
  ].map((row) => ({ ...row, name: `${row.name} at ${records}` }));
}

async function runPass({ natsUrl }: MetadServers, records: number): Promise<Pass> {
  const program = join(import.meta.dirname, 'reconciler-process.js');
  const args = ['--expose-gc', program, natsUrl, namespaceOf(records)];
  const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: waitMsMax });
  const pass = JSON.parse(stdout) as Pass;
  assert(pass.calls >= records, `the reconciler made ${pass.calls} calls for ${records} records`);
  console.log(`  ${records} records: ${pass.calls} calls in ${pass.seconds.toFixed(1)} s`);
  return pass;
}

/** Returns the applied index of each partition. */
async function logEnds(metad: MetadClient): Promise<Map<number, number>> {
  const { items } = await metad.admin('partition.describe', {}, { node: 'n1' });
  const replicas = items as { partition: number; appliedIndex: number }[];
  return new Map(replicas.map(({ partition, appliedIndex }) => [partition, appliedIndex]));
}

/** Returns the names of the commands after the given indexes, including those without effect. */
async function commandsAfter(
  metad: MetadClient,
  ends: ReadonlyMap<number, number>,
): Promise<string[]> {
  const commands: string[] = [];
  for (const [partition, end] of await logEnds(metad)) {
    for (let from = (ends.get(partition) ?? 0) + 1; from <= end;) {
      const { items } = await metad.admin('log.read', { partition, from }, { node: 'n1' });
      const entries = items as { command?: string }[];
      commands.push(...entries.flatMap(({ command }) => command ?? []));
      from += entries.length;
    }
  }
  return commands;
}
