import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { invalidFieldError, MetadError, WATCH_WINDOW } from '@metad/contract';
import { MetadClient } from '../metad-client.js';
import { ManualClock, MemoryBroker } from '../testing/index.js';

const position = 'm1.aa.1.10';
const NO_KIND = invalidFieldError('filter.kind', 'is not a kind');

let clock, broker, node, connection, client, inbox, refuse, warnings: string[];

beforeEach(async () => {
  broker = new MemoryBroker();
  clock = new ManualClock();
  warnings = [];
  refuse = () => null;
  node = broker.answer('metad.v1.watch.*', (request) => {
    if (request.watchId === undefined) return { node: 'n1' };
    inbox = request.inbox;
    return refuse(request)?.toBody() ?? { node: 'n1', heartbeatMs: 500 };
  });
  node.subscribe('routed.*');
  connection = broker.connect();
  const onWarning = ({ code, message }) => warnings.push(`${code} ${message}`);
  const random = { fraction: () => 0.5, below: () => 0 };
  client = await MetadClient.over(connection, { namespace: 'prod', clock, random, onWarning });
});
afterEach(async () => {
  await client.close();
  connection.close();
});

async function send(event, fields = {}, reply = '') {
  await clock.advance(1);
  node.publish(inbox, JSON.stringify({ event, position, ...fields }), { reply });
  await clock.advance(1);
}
const sendRecord = (cell, reply = '') =>
  send('snapshot', { record: { namespace: 'prod', id: 'acme', data: { cell } } }, reply);
async function sendSnapshot(cell, reply = '') {
  await sendRecord(cell);
  await send('snapshot-end', {}, reply);
}
const failureOf = (cache) => cache.ready().catch(({ code, message }) => `${code} ${message}`);

describe('acknowledgements without a route', () => {
  async function stall(cache) {
    await sendRecord('a'.repeat(WATCH_WINDOW.bytesMax), 'lost.1');
    await send('heartbeat');
    expect(cache.standing().live).toBe(false);
    expect(warnings).toEqual([expect.stringMatching(/^BROKER_DENIED .*acknowledgements/)]);
    await send('reset', { reason: 'SLOW_CONSUMER' });
  }

  it('fail a cache that cannot load', async () => {
    const cache = client.cache('placement');
    const failure = failureOf(cache);
    await stall(cache);
    expect(await failure).toMatch(/^FORBIDDEN .*export its inboxes as a service/);
  });

  it('only delay a cache with retryDenied', async () => {
    const cache = client.cache('placement', { retryDenied: true });
    await stall(cache);
    await sendSnapshot('a', 'routed.1');
    await send('heartbeat');
    await send('heartbeat');
    expect(cache.standing()).toMatchObject({ ready: true, live: true });
  });

  async function loadSmallCache() {
    const cache = client.cache('placement');
    await sendSnapshot('a', 'lost.1');
    await send('heartbeat');
    return cache;
  }

  /** Resets the watch, and leaves the request to reopen it unanswered. */
  async function resetAndFallSilent() {
    node.close();
    const silent = broker.connect();
    silent.subscribe('metad.v1.watch.*');
    silent.publish(inbox, JSON.stringify({ event: 'reset', reason: 'SLOW_CONSUMER' }));
    await clock.advance(1);
  }

  it('cause one warning, and leave a small cache live through its resets', async () => {
    const cache = await loadSmallCache();
    for (let stream = 0; stream < 3; stream += 1) {
      for (let sent = 0; sent < 200; sent += 1) await send('progress', {}, `lost.${sent}`);
      await send('heartbeat');
      expect(cache.standing().live).toBe(true);
      await send('reset', { reason: 'SLOW_CONSUMER' });
      expect(cache.standing().live).toBe(true);
    }
    expect(warnings).toEqual([expect.stringMatching(/^BROKER_DENIED .*acknowledgements/)]);
  });

  it('leave a cache live for only a second while it reopens its watch', async () => {
    const cache = await loadSmallCache();
    await resetAndFallSilent();
    expect([cache.isConnected, cache.standing().live]).toEqual([false, true]);
    await clock.advance(1_000);
    expect(cache.standing().live).toBe(false);
  });

  it('end live from a full window until the cache has caught up', async () => {
    const cache = await loadSmallCache();
    for (let sent = 2; sent < WATCH_WINDOW.messagesMax - 1; sent += 1) await send('progress');
    expect(cache.standing().live).toBe(true);
    await send('progress');
    expect(cache.standing().live).toBe(false);
    await send('reset', { reason: 'SLOW_CONSUMER' });
    await send('progress', { behind: true });
    expect([cache.isConnected, cache.standing().live]).toEqual([true, false]);
    await send('progress');
    expect(cache.standing().live).toBe(true);
  });

  it('are not assumed after an interrupted link', async () => {
    const cache = client.cache('placement');
    await sendRecord('a', 'routed.1');
    await sendRecord('a', 'lost.2');
    await send('heartbeat');
    expect([cache.standing().live, warnings]).toEqual([true, []]);
  });

  it('are not assumed after the loss of a node', async () => {
    const watch = client.watch({}, { progress: true });
    await send('progress', {}, 'lost.1');
    await clock.advance(1_500);
    const messages = watch[Symbol.asyncIterator]();
    await messages.next();
    await messages.next();
    await send('heartbeat');
    expect([watch.reopened, watch.standing().live, warnings]).toEqual([1, true, []]);
  });
});

it('fails a cache whose inbox receives nothing, unless it has retryDenied', async () => {
  const failure = failureOf(client.cache('placement'));
  const patient = client.cache('placement', { retryDenied: true });
  await clock.advance(18_000);
  expect(await failure).toMatch(/^FORBIDDEN .*messages to its inbox/);
  expect(patient.standing().live).toBe(false);
  await sendSnapshot('a');
  expect(patient.standing()).toMatchObject({ ready: true, live: true });
});

describe('a loaded cache whose kind is absent', () => {
  it('keeps its records, and follows the restored cluster', async () => {
    const cache = client.cache('placement');
    await sendSnapshot('a');
    refuse = () => NO_KIND;
    await clock.advance(60_000);
    expect([cache.standing().live, cache.get('acme').data.cell]).toEqual([false, 'a']);
    refuse = ({ from }) => (from === 'snapshot' ? null : new MetadError('INCARNATION_CHANGED', ''));
    for (let step = 0; step < 100 && !cache.isConnected; step += 1) await clock.advance(100);
    expect([cache.isConnected, cache.standing().live]).toEqual([true, false]);
    await sendSnapshot('b');
    expect([cache.standing().live, cache.get('acme').data.cell]).toEqual([true, 'b']);
    expect(warnings).toEqual([expect.stringMatching(/^WATCH_REJECTED .*placement.*not a kind/)]);
  });
});

it('throws on a read after the client was closed, unless the cache was closed too', async () => {
  const closed = client.cache('placement');
  await sendSnapshot('a');
  const forgotten = client.cache('placement');
  await sendSnapshot('a');
  await Promise.all([closed.close(), client.close(), forgotten.ended()]);
  expect([closed.size, warnings]).toEqual([1, []]);
  expect(() => forgotten.size).toThrow('is no longer updated: its client was closed');
});
