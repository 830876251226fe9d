import { setTimeout as sleep } from 'node:timers/promises';
import {
  beginSilence,
  isOfZone,
  SILENCES,
  type Silence,
} from '../../test/cluster/nemesis/silence.js';
import { Cluster, plantModule } from '../../test/cluster/topology/cluster.js';
import { Administration } from '../../test/cluster/verify/administration.js';
import { CALL_TYPES, PlainCaller } from '../../test/cluster/workload/plain-caller.js';
import { countSlow, findSlowCalls, slowCallMs } from '../load/slow-calls.js';
import { ensureFolder } from '../load/system-under-test.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import type { VersusOptions } from './versus.js';

const partitions = 8;
const recoverySeconds = 5;
const measuredSeconds = 8;
const restSeconds = 3;

/**
 * Measures the share of slow calls from 5 s after a fault that closes no connection, while the fault
 * lasts. Plain NATS clients outside the faulty zone send commands, lookups and lists in turn.
 */
export async function silence(options: VersusOptions): Promise<FigureReport> {
  const rows: Figure[] = [];
  for (const brokers of [1, 3]) {
    const cluster = await Cluster.start({
      nodes: 3,
      hasOneBroker: brokers === 1,
      hasLinkProxies: true,
      replicas: 'all',
      partitions,
      directory: ensureFolder(options, `brokers-${brokers}`),
      imports: [plantModule('slow-disk')],
      environment: { DATABASE_SCHEMA: 'metad' },
    });
    try {
      const faults = SILENCES.filter((one) => isOfZone(one) === brokers > 1);
      for (const fault of faults) rows.push(await measure(cluster, fault, 'leader'));
      if (brokers === 1) rows.push(await measure(cluster, 'frozen-node', 'follower'));
    } finally {
      await cluster.stop();
    }
  }
  const note = `from ${recoverySeconds} s after the fault, for ${measuredSeconds} s`;
  return { what: 'silence', machine: describeMachine(), note, rows };
}

async function measure(
  cluster: Cluster,
  fault: Silence,
  role: 'leader' | 'follower',
): Promise<Figure> {
  await sleep(restSeconds * 1_000);
  const at = await findNode(cluster, role);
  const brokers = cluster.brokers.filter((_, broker) => !isOfZone(fault) || broker !== at);
  const callers = await Promise.all(brokers.map(({ url }) => PlainCaller.connect(url)));
  const call = (number: number): Promise<boolean> => {
    const caller = callers[number % callers.length] as PlainCaller;
    return caller.call(CALL_TYPES[number % CALL_TYPES.length] ?? 'lookup', slowCallMs);
  };
  await findSlowCalls(call, restSeconds);
  const end = beginSilence(cluster, fault, at);
  const early = await findSlowCalls(call, recoverySeconds);
  const late = await findSlowCalls(call, measuredSeconds);
  end();
  await Promise.all(callers.map((caller) => caller.close()));
  const name = `${fault}, ${role}`;
  console.log(`  ${name}: ${countSlow(early)} slow calls at first, and then ${countSlow(late)}`);
  return { name, unit: '%', value: Math.round((1_000 * countSlow(late)) / late.length) / 10 };
}

/** Returns the index of the node that leads the most partitions, or the fewest. */
export async function findNode(cluster: Cluster, role: 'leader' | 'follower'): Promise<number> {
  const administration = await Administration.connect(cluster.brokerUrls, partitions);
  const { leaders } = await administration.ask<{ leaders: string[] }>(0, 'cluster', 'map');
  await administration.close();
  const counts = cluster.nodes.map(({ name }) => leaders.filter((one) => one === name).length);
  return counts.indexOf(role === 'leader' ? Math.max(...counts) : Math.min(...counts));
}
