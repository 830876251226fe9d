import { MetadError, type MetadClient } from '@metad/client';
import { subcommandWithClusterConnection, timeoutFlag } from '../action.js';
import { enumFlag, stringFlag, integerFlag, timeSpanFlag, type FlagValues } from '../flags.js';
import type { OutputTableRow } from '../output/table.js';

const MODES = ['write', 'read', 'mixed'] as const;
const FLAGS = {
  namespace: stringFlag('<name>', 'namespace to use (default: bench)', 'n'),
  mode: enumFlag('<mode>', 'workload: write (default), read, or mixed (10% writes)', MODES),
  outstanding: integerFlag('<n>', 'number of requests in flight (default: 64)', 1, 10_000),
  seconds: timeSpanFlag('seconds', 'duration of the run (default: 10)', 1, 86_400),
  resources: integerFlag('<n>', 'number of distinct resources (default: 10000)', 1, 100_000_000),
  timeout: timeoutFlag('timeout of each request, including retries (default: 10000)'),
};

/**
 * Results of a benchmark run: request latencies in milliseconds, and failure counts by error code.
 */
interface Tally {
  readonly latencies: number[];
  readonly failures: Record<string, number>;
}

/**
 * Runs a closed-loop benchmark with a fixed number of requests in flight. Requests go through the
 * client library as an application's would, with retries and, where permitted, directly to the
 * leaders. The result depends on this machine and client as much as on the cluster, so use
 * `benchmark/` for comparisons.
 */
export const runBenchmark = subcommandWithClusterConnection(FLAGS, async (session, values) => {
  const { outstanding = 64, seconds = 10, namespace = 'bench' } = values;
  const client = await session.client({ namespace, routing: 'leader' });
  const tally: Tally = { latencies: [], failures: {} };
  const startedAt = performance.now();
  const endsAt = startedAt + seconds * 1_000;
  const loops = Array.from({ length: outstanding }, async (_, at) => {
    for (let turn = at; performance.now() < endsAt; turn += outstanding) {
      await measure(tally, () => act(client, values, turn));
    }
  });
  await Promise.all(loops);
  const elapsedMs = performance.now() - startedAt;
  const { retries } = client.statistics();
  session.printer.record({ ...report(tally, elapsedMs), outstanding, retries });
});

const tenants = 100;
const readsPerWrite = 10;

function act(
  client: MetadClient,
  values: FlagValues<typeof FLAGS>,
  turn: number,
): Promise<unknown> {
  const { mode = 'write', resources = 10_000, timeout: timeoutMs = 10_000 } = values;
  const number = turn % resources;
  const record = { tenantId: `tenant-${number % tenants}`, resourceId: `resource-${number}` };
  if (mode === 'write' || (mode === 'mixed' && turn % readsPerWrite === 0)) {
    const data = { ...record, node: `node-${turn % 1_000}` };
    return client.command('AssignResource', data, { timeoutMs });
  }
  return client.query('GetResource', record, { consistency: 'linearizable', timeoutMs });
}

async function measure({ latencies, failures }: Tally, call: () => Promise<unknown>) {
  const startedAt = performance.now();
  try {
    await call();
    latencies.push(performance.now() - startedAt);
  } catch (error) {
    const code = error instanceof MetadError ? error.code : (error as Error).name;
    failures[code] = (failures[code] ?? 0) + 1;
  }
}

function report({ latencies, failures }: Tally, elapsedMs: number): OutputTableRow {
  const sorted = Float64Array.from(latencies).sort();
  const last = sorted.length - 1;
  const at = (share: number): number =>
    Number((sorted[Math.min(last, Math.floor(sorted.length * share))] ?? 0).toFixed(2));
  return {
    done: sorted.length,
    perSecond: Math.round(sorted.length / (elapsedMs / 1_000)),
    p50Ms: at(0.5),
    p95Ms: at(0.95),
    p99Ms: at(0.99),
    maxMs: at(1),
    failures,
  };
}
