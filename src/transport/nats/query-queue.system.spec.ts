import { describe, expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { ResourceLoad } from '../../limits/resource-load.js';
import { QueryQueue } from './query-queue.js';

/** A turn of this node's event loop takes 100 ms, so it answers 2,560 queries per second. */
function node() {
  const clock = new ManualClock();
  const load = new ResourceLoad('queries', clock);
  const queue = new QueryQueue(load, clock, (callback) => void clock.after(100, callback));
  const answered = [];
  const refused = [];
  let sent = 0;
  const send = (client, count, byteLength = 100) => {
    for (let nth = 0; nth < count; nth += 1) {
      const [id, sentAt] = [(sent += 1), clock.monotonic()];
      const result = () => ({ client, id, waitedMs: clock.monotonic() - sentAt });
      const reject = ({ code, details }) => refused.push({ ...result(), code, ...details });
      const query = {
        replySubject: `_INBOX.${client}.${id}`,
        byteLength,
        reject,
        findNamespace: () => 'prod',
      };
      queue.run(query, () => answered.push(result()));
    }
  };
  const repeat = async (seconds, step = () => undefined) => {
    for (let turn = 0; turn < seconds * 10; turn += 1) {
      step();
      await clock.advance(100);
    }
  };
  return { send, repeat, answered, refused, load };
}

const longestWaitMs = (results) => Math.max(...results.map(({ waitedMs }) => waitedMs));

describe('the query queue', () => {
  it('starts 256 queries at once, and the others after the sockets have been read', async () => {
    const { send, repeat, answered } = node();
    send('a', 300);
    expect(answered).toHaveLength(256);
    await repeat(0.1);
    expect(answered).toHaveLength(300);
  });

  it('answers a whole burst in order, although that takes eight seconds', async () => {
    const { send, repeat, answered, refused } = node();
    send('a', 20_000);
    await repeat(9);
    expect(refused).toEqual([]);
    expect(answered).toHaveLength(20_000);
    expect(answered.every(({ id }, at) => id === at + 1)).toBe(true);
  });

  it('keeps its rate and a short wait under a lasting excess, and spares other clients', async () => {
    const { send, repeat, answered, refused } = node();
    const flood = () => {
      send('flood', 500);
      send('quiet', 5);
    };
    await repeat(6, flood);
    answered.length = 0;
    await repeat(3, flood);
    expect(answered).toHaveLength(30 * 256);
    expect(longestWaitMs(answered)).toBeLessThanOrEqual(1_000);
    expect(longestWaitMs(answered.filter(({ client }) => client === 'quiet'))).toBe(100);
    expect(new Set(refused.map(({ client }) => client))).toEqual(new Set(['flood']));
    expect(refused[0]).toMatchObject({ code: 'OVERLOADED', limit: 'backlog', retryAfterMs: 250 });
  });

  it('refuses nothing of a steady load that waits for three seconds', async () => {
    const { send, repeat, refused } = node();
    send('a', 8_000);
    await repeat(12, () => send('a', 256));
    expect(refused).toEqual([]);
  });

  it('refuses a query that has waited for ten seconds', async () => {
    const { send, repeat, answered, refused } = node();
    send('a', 30_000);
    await repeat(11);
    expect(answered.length + refused.length).toBe(30_000);
    expect(new Set(refused.map(({ waitedMs }) => waitedMs))).toEqual(new Set([10_000]));
  });

  it('frees the room of the queries that it refuses, and counts them by namespace', async () => {
    const { send, repeat, refused, load } = node();
    for (const round of [1, 2]) {
      send('a', 32_000, 2_048);
      expect(refused.filter(({ waitedMs }) => waitedMs === 0)).toEqual([]);
      await repeat(11);
      expect(refused.length).toBeGreaterThan(round * 5_000);
    }
    expect([...load.refusals.get('prod')]).toEqual([['backlog', refused.length]]);
  });

  it('holds 64 MiB, and has that room again afterwards', async () => {
    const { send, repeat, refused } = node();
    const mebibyte = 1024 * 1024;
    send('a', 256 + 65, mebibyte);
    expect(refused).toHaveLength(1);
    await repeat(0.1);
    send('a', 256, mebibyte);
    expect(refused).toHaveLength(1);
  });
});
