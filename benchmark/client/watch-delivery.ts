import { setTimeout as pause } from 'node:timers/promises';
import { MetadClient } from '@metad/client';
import { Watchers, type Arrivals } from './watchers.js';

const tickMs = 10;
/** Warm-up time for the watcher process, so that its JIT pauses do not count as node latency. */
const warmUpSeconds = 3;
const namespace = 'bench-watch';

export interface Delivery extends Arrivals {
  readonly events: number;
  readonly expected: number;
}

export interface DeliveryLoad {
  readonly watchers: number;
  readonly eventsPerSecond: number;
}

/** Writes events at a steady rate and measures their delivery to the watchers of one namespace. */
export class DeliveryMeter {
  private constructor(
    private readonly writer: MetadClient,
    private readonly watchers: Watchers,
    private readonly eventsPerSecond: number,
  ) {}

  /** Opens the watches and warms them up. */
  static async open(servers: string, load: DeliveryLoad): Promise<DeliveryMeter> {
    const watchers = await Watchers.open(servers, namespace, load.watchers);
    const writer = await MetadClient.connect({ servers, namespace });
    const meter = new DeliveryMeter(writer, watchers, load.eventsPerSecond);
    await meter.measure(warmUpSeconds);
    return meter;
  }

  async measure(seconds: number): Promise<Delivery> {
    const events = await this.write(seconds);
    const arrivals = await this.watchers.collect(events);
    return { events, expected: events * this.watchers.count, ...arrivals };
  }

  async close(): Promise<void> {
    this.watchers.close();
    await this.writer.close();
  }

  private async write(seconds: number): Promise<number> {
    // A unique prefix, so that the commands of a second run are not no-ops.
    const run = Date.now().toString(36);
    const perTick = (this.eventsPerSecond * tickMs) / 1_000;
    const underWay: Promise<unknown>[] = [];
    const startedAt = performance.now();
    for (let tick = 0; tick * tickMs < seconds * 1_000; tick += 1) {
      for (let at = 0; at < perTick; at += 1) {
        const count = tick * perTick + at;
        const name = { tenantId: `t-${count % 50}`, resourceId: `r-${count % 5_000}` };
        underWay.push(this.writer.command('AssignResource', { ...name, node: `${run}-${count}` }));
      }
      await pause(Math.max(0, startedAt + (tick + 1) * tickMs - performance.now()));
    }
    await Promise.all(underWay);
    return underWay.length;
  }
}
