import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster } from '../../test/cluster/topology/cluster.js';
import { CALL_TYPES, PlainCaller } from '../../test/cluster/workload/plain-caller.js';
import { countSlow, findSlowCalls, slowCallMs } from '../load/slow-calls.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import { findNode } from './silence.js';
import type { VersusOptions } from './versus.js';

const partitions = 8;
const recoverySeconds = 10;
const measuredSeconds = 8;
const restSeconds = 8;

/**
 * Measures the share of slow calls in the worst zone, from 10 s after the link between the leader's
 * zone and one other has stalled or closed. The third zone reaches both.
 */
export async function cutLink({ directory }: VersusOptions): Promise<FigureReport> {
  const cluster = await Cluster.start({
    nodes: 3,
    hasOneBroker: false,
    hasLinkProxies: false,
    replicas: 'all',
    partitions,
    directory,
    imports: [],
    environment: { DATABASE_SCHEMA: 'metad' },
  });
  try {
    const rows = [await measure(cluster, 'stall'), await measure(cluster, 'reset')];
    const note = `from ${recoverySeconds} s after the fault, for ${measuredSeconds} s`;
    return { what: 'cut-link', machine: describeMachine(), note, rows };
  } finally {
    await cluster.stop();
  }
}

async function measure(cluster: Cluster, fault: 'stall' | 'reset'): Promise<Figure> {
  await sleep(restSeconds * 1_000);
  const callers = await Promise.all(cluster.brokerUrls.map((url) => PlainCaller.connect(url)));
  const slowPercentByZone = (seconds: number): Promise<number[]> =>
    Promise.all(
      callers.map(async (caller) => {
        const call = (number: number): Promise<boolean> =>
          caller.call(CALL_TYPES[number % CALL_TYPES.length] ?? 'lookup', slowCallMs);
        const calls = await findSlowCalls(call, seconds);
        return Math.round((1_000 * countSlow(calls)) / calls.length) / 10;
      }),
    );
  const before = await slowPercentByZone(restSeconds);
  const leader = await findNode(cluster, 'leader');
  const link = cluster.routes.find(({ from, to }) => from === leader || to === leader)?.proxy;
  link?.misbehave(fault, 'forward');
  const early = await slowPercentByZone(recoverySeconds);
  const late = await slowPercentByZone(measuredSeconds);
  link?.heal();
  await Promise.all(callers.map((caller) => caller.close()));
  const phases = Object.entries({ before, early, late });
  console.log(`  ${fault}: ${phases.map(([name, all]) => `${name} ${all.join('/')}%`).join(', ')}`);
  return { name: fault, unit: '%', value: Math.max(...late) };
}
