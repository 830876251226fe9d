import { describe, expect, it } from '@jest/globals';
import { ManualClock, MemoryBroker } from '@metad/client/testing';
import { asPartitionId } from '@metad/foundation';
import { TestRequest } from '../transport/testing/test-request.js';
import { FakeWatchLog } from './testing/fake-watch-log.js';
import { WatchTestNode } from './testing/watched-node.js';

/** The filters of two tenants whose resources are in partitions 1 and 2. */
const inFirst = { kind: 'resource', tenantId: 'acme' };
const inSecond = { kind: 'resource', tenantId: 'zeta' };

function startNode() {
  const clock = new ManualClock();
  const log = new FakeWatchLog(2);
  log.partitionsOf = (keys) =>
    keys && keys.map((key) => asPartitionId(key.includes('zeta') ? 2 : 1));
  const node = new WatchTestNode(log);
  const { sessions } = node;
  const connection = new MemoryBroker().connect();
  const delivery = node.createDelivery(connection);
  const service = node.createService({ clock }, delivery);
  const request = (body: object) =>
    service.openOrClose(new TestRequest(['prod'], Buffer.from(JSON.stringify(body))));

  async function watch(watchId: string, filter: object) {
    const inbox = `_INBOX.prod.${watchId}`;
    const received: object[] = [];
    connection.subscribe(inbox, {
      callback: (_error, { data }) => void received.push(JSON.parse(Buffer.from(data).toString())),
    });
    return { received, reply: await request({ watchId, inbox, filter, heartbeat: true }) };
  }

  async function tick() {
    sessions.sweep();
    delivery.sendHeartbeats();
    await clock.advance(1);
  }

  return { clock, log, request, watch, tick };
}

describe('a node with a stale partition', () => {
  it('marks the messages of the watches that cover it, and reports its recovery', async () => {
    const { log, watch, tick } = startNode();
    const [all, first, second] = [
      await watch('all', {}),
      await watch('first', inFirst),
      await watch('second', inSecond),
    ];
    log.stale.set(1, 4_200.5);
    await tick();
    log.stale.clear();
    await tick();
    expect(second.received).toEqual([{ event: 'heartbeat' }, { event: 'heartbeat' }]);
    for (const { received } of [all, first]) {
      expect(received).toEqual([
        { event: 'progress', position: expect.any(String), messages: 0, staleMs: 4_201 },
        { event: 'heartbeat', staleMs: 4_201 },
        { event: 'progress', position: expect.any(String), messages: 1 },
        { event: 'heartbeat' },
      ]);
    }
  });

  it('accepts a watch, and marks the reply with the highest staleness', async () => {
    const { log, watch } = startNode();
    log.stale.set(1, 5_000).set(2, 8_000);
    expect((await watch('all', {})).reply).toMatchObject({ staleMs: 8_000 });
    expect((await watch('first', inFirst)).reply).toMatchObject({ staleMs: 5_000 });
  });

  it('is current for a ping that omits that partition', async () => {
    const { clock, log, request } = startNode();
    log.stale.set(1, 5_000);
    const reply = request({ ping: true, filter: {}, without: [1] });
    await clock.advance(100);
    expect(await reply).toEqual({ node: 'n1' });
  });

  it('answers a ping late, unless its filter avoids that partition', async () => {
    const { clock, log, request } = startNode();
    log.stale.set(1, 5_000);
    const replies: unknown[] = [];
    for (const filter of [{ kind: 'unknown' }, undefined, inFirst, inSecond]) {
      void request({ ping: true, filter }).then(
        (reply) => replies.push(reply),
        (error) => replies.push(error.code),
      );
    }
    await clock.advance(100);
    expect(replies.splice(0)).toEqual([{ node: 'n1' }]);
    await clock.advance(400);
    expect(replies).toContain('INVALID_ARGUMENT');
    expect(replies.filter((reply) => reply !== 'INVALID_ARGUMENT')).toEqual([
      { node: 'n1', staleMs: 5_000 },
      { node: 'n1', staleMs: 5_000 },
    ]);
  });
});
