import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { connect } from '@nats-io/transport-node';
import { Histogram } from '../load/histogram.js';
import type { Arrivals } from './watchers.js';

/**
 * The child process of `Watchers`. It opens many raw watches, each with its own inbox, and
 * acknowledges every message that asks for a reply.
 */
const [, , servers = '', namespace = '', count = '1'] = process.argv;
const connection = await connect({ servers });
let times = new Histogram();
let delivered = 0;

const CHANGE = Buffer.from('{"event":"change"');
const TIME = '"time":"';
/** Only every nth message is timed; timing all of them would make this process the bottleneck. */
const timedEvery = 7;
const drainMsMax = 2_000;

function arrived(data: Uint8Array): void {
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.length);
  if (CHANGE.compare(bytes, 0, CHANGE.length) !== 0) return;
  delivered += 1;
  if (delivered % timedEvery !== 0) return;
  const at = bytes.lastIndexOf(TIME) + TIME.length;
  const time = bytes.toString('latin1', at, at + 24);
  times.record((Date.now() - Date.parse(time)) * 1_000);
}

for (let at = 0; at < Number(count); at += 1) {
  const watchId = randomUUID();
  const inbox = `_INBOX.${watchId}`;
  connection.subscribe(inbox, {
    callback: (_error, message) => {
      if (message.reply) connection.publish(message.reply);
      arrived(message.data);
    },
  });
  const request = JSON.stringify({ watchId, inbox, from: 'now' });
  await connection.request(`metad.v1.watch.${namespace}`, request, { timeout: 5_000 });
}
process.send?.('ready');

async function report(expected: number): Promise<void> {
  const deadline = performance.now() + drainMsMax;
  while (delivered < expected && performance.now() < deadline) await pause(10);
  const [p50, p90, p99] = [times.quantile(0.5), times.quantile(0.9), times.quantile(0.99)];
  process.send?.({ delivered, p50, p90, p99 } satisfies Arrivals);
  times = new Histogram();
  delivered = 0;
}

process.on('message', (expected: number) => void report(expected));
process.on('disconnect', () => void connection.close());
