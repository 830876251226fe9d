import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { setTimeout as pause } from 'node:timers/promises';
import { MetadClient } from '@metad/client';

const tickMs = 10;
const drainMs = 2_000;
const secondsDefault = 10;
/** Warm-up time for the watcher process, so that its JIT pauses do not count as node latency. */
const warmUpSeconds = 3;
const namespace = 'bench-watch';
const watcherProgram = fileURLToPath(new URL('./watcher-process.js', import.meta.url));

export interface Delivery {
  readonly events: number;
  readonly delivered: number;
  readonly expected: number;
  /**
   * Median microseconds from the leader's log time to delivery, including replication and commit.
   */
  readonly p50: number;
  readonly p90: number;
  readonly p99: number;
}

export interface DeliveryLoad {
  readonly watchers: number;
  readonly eventsPerSecond: number;
  /** Duration of the measurement. Defaults to 10 seconds. */
  readonly seconds?: number;
  /** Called when the warm-up ends and the measurement begins. */
  readonly onBegin?: () => void;
}

/**
 * Writes events at a steady rate and measures their delivery to the watchers of one namespace,
 * which run in a separate process.
 */
export async function measureDelivery(servers: string, load: DeliveryLoad): Promise<Delivery> {
  const { watchers } = load;
  const args = [watcherProgram, servers, namespace, String(watchers)];
  const child = spawn(process.execPath, args, { stdio: ['pipe', 'pipe', 'inherit'] });
  await once(child.stdout, 'data');
  const writer = await MetadClient.connect({ servers, namespace });
  await write(writer, { ...load, seconds: warmUpSeconds });
  await pause(drainMs);
  child.stdin.write('begin\n');
  await once(child.stdout, 'data');
  load.onBegin?.();
  const events = await write(writer, load);
  await pause(drainMs);
  child.stdin.write('stop\n');
  const [said] = (await once(child.stdout, 'data')) as [Buffer];
  await writer.close();
  const seen = JSON.parse(said.toString()) as Pick<Delivery, 'delivered' | 'p50' | 'p90' | 'p99'>;
  return { events, expected: events * watchers, ...seen };
}

async function write(writer: MetadClient, load: DeliveryLoad): Promise<number> {
  const { eventsPerSecond, seconds = secondsDefault } = load;
  // A unique prefix, so that the commands of a second run are not no-ops.
  const run = Date.now().toString(36);
  const perTick = (eventsPerSecond * tickMs) / 1_000;
  const underWay: Promise<unknown>[] = [];
  const startedAt = performance.now();
  for (let tick = 0; tick * tickMs < seconds * 1_000; tick += 1) {
    for (let at = 0; at < perTick; at += 1) {
      const count = tick * perTick + at;
      const name = { tenantId: `t-${count % 50}`, resourceId: `r-${count % 5_000}` };
      underWay.push(writer.command('AssignResource', { ...name, node: `${run}-${count}` }));
    }
    await pause(Math.max(0, startedAt + (tick + 1) * tickMs - performance.now()));
  }
  await Promise.all(underWay);
  return underWay.length;
}
