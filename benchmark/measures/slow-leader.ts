import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../../test/cluster/process/child.js';
import type { MetadNode } from '../../test/cluster/process/metad-node.js';
import { Cluster } from '../../test/cluster/topology/cluster.js';
import { CALL_TYPES, PlainCaller } from '../../test/cluster/workload/plain-caller.js';
import { countSlow, findSlowCalls, slowCallMs } from '../load/slow-calls.js';
import { ensureFolder } from '../load/system-under-test.js';
import { describeMachine } from '../report/machine.js';
import type { FigureReport } from '../report/report.js';
import { findNode } from './silence.js';
import type { VersusOptions } from './versus.js';

const partitions = 8;
const stoppedMs = 760;
const runningMs = 40;
const restSeconds = 4;
const recoverySeconds = 10;
const measuredSeconds = 15;

/**
 * Measures the share of slow calls from 10 s to 25 s after the leader has begun to get only a twentieth
 * of the CPU time. Each run has a new cluster, because the nodes remember which of them was slow.
 */
export async function slowLeader(options: VersusOptions): Promise<FigureReport> {
  const runs = options.rounds ?? (options.quick ? 1 : 10);
  const percents: number[] = [];
  for (let run = 1; run <= runs; run += 1) {
    const cluster = await Cluster.start({
      nodes: 3,
      hasOneBroker: true,
      hasLinkProxies: false,
      replicas: 'all',
      partitions,
      directory: ensureFolder(options, `run-${run}`),
      imports: [],
      environment: { DATABASE_SCHEMA: 'metad' },
    });
    try {
      percents.push(await measure(cluster, run));
    } finally {
      await cluster.stop();
    }
  }
  const rows = [
    { name: 'runs with slow calls', unit: `of ${runs}`, value: percents.filter(Boolean).length },
    { name: 'worst run', unit: '%', value: Math.max(...percents) },
  ];
  const note = `from ${recoverySeconds} s after the fault, for ${measuredSeconds} s`;
  return { what: 'slow-leader', machine: describeMachine(), note, rows };
}

/** Returns the percentage of slow calls. Also prints those before the fault, which a busy machine causes. */
async function measure(cluster: Cluster, run: number): Promise<number> {
  const caller = await PlainCaller.connect(cluster.brokerUrls[0] as string);
  const call = (number: number): Promise<boolean> =>
    caller.call(CALL_TYPES[number % CALL_TYPES.length] ?? 'lookup', slowCallMs);
  await eventually('the tables to be built', () => caller.call('list', 5_000), 60_000);
  await findSlowCalls(call, restSeconds);
  const before = await findSlowCalls(call, restSeconds);
  const leader = cluster.nodes[await findNode(cluster, 'leader')] as MetadNode;
  const fault = throttle(leader, recoverySeconds + measuredSeconds);
  const early = await findSlowCalls(call, recoverySeconds);
  const late = await findSlowCalls(call, measuredSeconds);
  await fault;
  await caller.close();
  const phases = Object.entries({ before, early, late }).map(
    ([name, calls]) => `${name} ${countByType(calls).join('/')}`,
  );
  console.log(`  run ${run}, ${leader.name}, slow ${CALL_TYPES.join('/')}: ${phases.join(', ')}`);
  return Math.round((1_000 * countSlow(late)) / late.length) / 10;
}

const countByType = (calls: readonly boolean[]): number[] =>
  CALL_TYPES.map((_, type) => countSlow(calls.filter((_, at) => at % CALL_TYPES.length === type)));

async function throttle(node: MetadNode, seconds: number): Promise<void> {
  // The last calls are still unanswered when their phase ends.
  const endsAt = performance.now() + seconds * 1_000 + 2 * slowCallMs;
  while (performance.now() < endsAt) {
    node.signal('SIGSTOP');
    await sleep(stoppedMs);
    node.signal('SIGCONT');
    await sleep(runningMs);
  }
}
