import { setTimeout as sleep } from 'node:timers/promises';
import { MetadClient } from '@metad/client';
import { eventually } from '../../test/cluster/process/child.js';
import type { MetadNode } from '../../test/cluster/process/metad-node.js';
import { SystemUnderTest } from '../load/system-under-test.js';
import { namespace } from '../peers/metad/records.js';
import { startMetad, type MetadServers } from '../peers/metad/servers.js';
import { describeMachine } from '../report/machine.js';
import type { Figure, FigureReport } from '../report/report.js';
import type { VersusOptions } from './versus.js';

const cacheCount = 100;
/** Several tenants move, so that the failed node is likely to lead the partition of one of them. */
const tenants = Array.from({ length: 16 }, (_, at) => `tenant-${at}`);
export const records = 30_000;
const busyWritesPerSecond = 1_000;
/** A watch's position is oldest just before its first progress message, which is due at 3.5 s. */
const beforeFaultMs = 3_000;
const heartbeatMs = 500;
const loadSeconds = 6;
const timeoutMs = 60_000;

interface Round {
  /** Milliseconds from the signal until the moves are acknowledged. */
  readonly write: number;
  /** Milliseconds from the signal until all caches show the moves. */
  readonly caches: number;
  /** The rate of the other writes that succeeded, before and after the signal. */
  readonly writesPerSecond: number;
}

/**
 * Measures how soon 100 caches show a new placement after a node is killed or frozen.
 *
 * One client has 100 caches of tenants, on three nodes with one broker, no tables and 30,000 other
 * records. A node is killed or frozen, and the client moves 16 tenants at once. Times run from the
 * signal until every move is acknowledged, and until every cache shows every move. Each result is
 * the worst of three rounds, one for each node. A busy cluster also gets 1,000 writes per second to
 * the other records.
 */
export async function cacheFailover(options: VersusOptions): Promise<FigureReport> {
  const side = await SystemUnderTest.start('metad', options.directory, (directory) =>
    startMetad({ ...options, projections: false, directory }),
  );
  const rows: Figure[] = [];
  try {
    await side.fill(records);
    for (const load of options.quick ? ['busy'] : ['idle', 'busy']) {
      for (const signal of ['SIGKILL', 'SIGSTOP'] as const) {
        const rounds: Round[] = [];
        for (const node of side.servers.nodes.slice(0, options.quick ? 1 : undefined)) {
          const round = await measureRound(
            side,
            node,
            signal,
            load === 'busy' ? busyWritesPerSecond : 0,
          );
          console.log(`  ${signal} ${node.name}, ${load}: ${JSON.stringify(round)}`);
          rounds.push(round);
        }
        for (const part of ['write', 'caches'] as const) {
          const value = Math.max(...rounds.map((round) => round[part]));
          rows.push({ name: `${signal}, ${load}: ${part}`, unit: 'ms', value });
        }
      }
    }
  } finally {
    await side.kill();
  }
  const note = `the slowest of ${cacheCount} caches, in the worst round; each node fails in turn`;
  return { what: 'cache-failover', machine: describeMachine(), note, rows };
}

/** Each round opens new caches, because the earlier ones have left the node that failed last. */
export async function measureRound(
  side: SystemUnderTest<MetadServers>,
  node: MetadNode,
  signal: 'SIGKILL' | 'SIGSTOP',
  writesPerSecond: number,
): Promise<Round> {
  const client = await MetadClient.connect({ servers: side.servers.natsUrl, namespace, timeoutMs });
  const moveTenants = (cell: string): Promise<unknown> =>
    Promise.all(tenants.map((tenantId) => client.command('PlaceTenant', { tenantId, cell })));
  try {
    await moveTenants('old');
    let changedAt = 0;
    const onChange = (): void => void (changedAt = performance.now());
    const caches = Array.from({ length: cacheCount }, () => client.cache('tenant', { onChange }));
    await Promise.all(caches.map((cache) => cache.ready()));
    const writing = writesPerSecond > 0 ? writeOtherRecords(side, writesPerSecond) : null;
    await sleep(beforeFaultMs + Math.random() * heartbeatMs);

    const failedAt = performance.now();
    node.signal(signal);
    await moveTenants('new');
    const writtenAt = performance.now();
    const areCurrent = async (): Promise<boolean> =>
      caches.every((cache) => tenants.every((id) => cache.get(id)?.data.cell === 'new'));
    await eventually('all caches to show the new placements', areCurrent, timeoutMs);

    // The node returns after the load, because its start would take CPU time from the load.
    const achieved = (await writing) ?? 0;
    if (signal === 'SIGSTOP') node.signal('SIGCONT');
    else {
      await node.end('SIGKILL');
      await node.start();
    }
    return {
      write: Math.round(writtenAt - failedAt),
      caches: Math.round(changedAt - failedAt),
      writesPerSecond: achieved,
    };
  } finally {
    await client.close();
  }
}

/** Offers writes at a fixed rate, and returns the rate of those that succeeded. */
export async function writeOtherRecords(side: SystemUnderTest, perSecond: number): Promise<number> {
  const arrival = { kind: 'open', perSecond, outstandingMax: 4_096 } as const;
  const plan = { records, valueBytes: 256, seconds: loadSeconds, warmupSeconds: 0 };
  const { completed } = await side.run({ ...plan, operation: 'put', arrival });
  // The run's own rate also counts the time that it waits for the requests that a node has lost.
  return Math.round(completed / loadSeconds);
}
