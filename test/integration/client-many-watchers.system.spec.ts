import { randomUUID } from 'node:crypto';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { createNatsSubjectBuilders } from '@metad/contract';
import { connect, headers, type NatsConnection } from '@nats-io/transport-node';
import { connect as connectOld } from 'nats';
import { TestRequest } from '../../src/transport/testing/test-request.js';
import { startBroker, type EmbeddedBroker } from '../../tools/dev-cluster/index.js';
import type { WatchService } from '@metad/reads';
import { FakeWatchLog } from '../../src/watch/testing/fake-watch-log.js';
import { WatchTestNode } from '../../src/watch/testing/watched-node.js';
import { eventually, patienceMs } from '../fixtures/eventually.js';

/** The watch service of one node, connected to a broker and reading a log that the test writes. */
class WatchingNode {
  readonly stage: WatchTestNode;
  private constructor(
    readonly connection: NatsConnection,
    private readonly service: WatchService,
    stage: WatchTestNode,
  ) {
    this.stage = stage;
  }

  static async start(url: string, name: string, log: FakeWatchLog): Promise<WatchingNode> {
    const connection = await connect({ servers: url, name, reconnectTimeWait: 20 });
    const stage = new WatchTestNode(log);
    const service = stage.createService({ node: name }, stage.createDelivery(connection));
    service.start();
    connection.subscribe(subjects.watches, {
      queue: 'metad',
      callback: (_error, message) => {
        const request = new TestRequest([message.subject.split('.')[3] ?? ''], message.data);
        service.openOrClose(request).then(
          (reply) => message.respond(JSON.stringify(reply)),
          (error) => message.respond(request.formatError(error).body),
        );
      },
    });
    await connection.flush();
    return new WatchingNode(connection, service, stage);
  }

  async stop(): Promise<void> {
    this.service.stop();
    await this.connection.close();
  }
}

const subjects = createNatsSubjectBuilders('metad.v1');
let broker: EmbeddedBroker;
let log: FakeWatchLog;
let nodes: WatchingNode[];
let connection: NatsConnection;

beforeEach(async () => {
  broker = await startBroker();
  log = new FakeWatchLog(3);
  nodes = [await WatchingNode.start(broker.url, 'n1', log)];
  connection = await connect({ servers: broker.url });
});
afterEach(async () => {
  await connection.close();
  for (const node of nodes) await node.stop();
  await broker.close();
});

const watching = (): number => nodes.reduce((sum, node) => sum + node.stage.sessions.size, 0);

/** Opens a watch without the client library and collects the record ids of its change events. */
async function bareWatch(filter: object): Promise<{ ids: unknown[]; watchId: string }> {
  const watchId = randomUUID();
  const inbox = `_INBOX.${watchId}`;
  const ids: unknown[] = [];
  connection.subscribe(inbox, {
    callback: (_error, message) => {
      if (message.reply) connection.publish(message.reply);
      const { event, id } = message.json<{ event: string; id: unknown }>();
      if (event === 'change') ids.push(id);
    },
  });
  const request = JSON.stringify({ watchId, inbox, filter });
  await connection.request('metad.v1.watch.prod', request, { timeout: patienceMs });
  return { ids, watchId };
}

describe('the watch service of one node', () => {
  it('serves a thousand watchers', async () => {
    const filters = Array.from({ length: 1_000 }, (_, at) =>
      at % 2 === 0 ? {} : { id: `r${at}` },
    );
    const watches = await Promise.all(filters.map((filter) => bareWatch(filter)));
    const all = Array.from({ length: 100 }, (_, at) => `r${at}`);
    for (const [at, key] of all.entries()) log.append(1 + (at % 3), { key, value: {} });
    await eventually('everything is delivered', () =>
      watches.every(({ ids }, at) => at % 2 === 1 || ids.length === all.length),
    );
    for (const [at, { ids }] of watches.entries()) {
      if (at % 2 === 0) expect([...ids].sort()).toEqual([...all].sort());
      else expect(ids).toEqual(at < 100 ? [`r${at}`] : []);
    }
  });

  it('drops a watch as soon as its inbox has no subscriber', async () => {
    const watchId = randomUUID();
    const inbox = `_INBOX.${watchId}`;
    const subscription = connection.subscribe(inbox, { callback: () => undefined });
    const request = JSON.stringify({ watchId, inbox });
    await connection.request('metad.v1.watch.prod', request, { timeout: patienceMs });
    expect(watching()).toBe(1);
    subscription.unsubscribe();
    await connection.flush();
    for (let at = 0; at < 100; at += 1) log.append(1, { key: 'a', value: { at } });
    await eventually('the watch is dropped', () => watching() === 0);
  });

  it('does not let one consumer reply on behalf of another watch', async () => {
    const told: string[] = [];
    for (const watchId of ['w1', 'w2']) {
      const inbox = `_INBOX.${watchId}`;
      const first = new Promise<string>((resolve) => {
        connection.subscribe(inbox, {
          callback: (_error, { reply }) => void (reply && resolve(reply)),
        });
      });
      const request = JSON.stringify({ watchId, inbox, from: 'snapshot' });
      await connection.request('metad.v1.watch.prod', request, { timeout: patienceMs });
      told.push(await first);
    }
    const [mine, others] = told.map((reply) => reply.split('.').slice(0, -1)) as [
      string[],
      string[],
    ];
    const [own, other] = [mine.pop(), others.pop()];
    expect(others).toEqual(mine);
    expect([own, other]).toEqual(Array(2).fill(expect.stringMatching(/^[0-9a-f]{32}$/)));
    expect(own).not.toBe(other);
    for (const token of ['0', '1', '2', 'w2', own]) {
      const gone = { headers: headers(503, 'No Responders') };
      connection.publish([...mine, token, '1'].join('.'), '', gone);
    }
    await eventually('the own watch alone has ended', () => watching() === 1);
  });

  it.each(['metad.v1.raft.metad.n1', '$SYS.REQ', 'somewhere.else', '_INBOX', '_INBOX.*'])(
    'refuses to send events to %s',
    async (inbox) => {
      const request = JSON.stringify({ watchId: 'w', inbox });
      const reply = await connection.request('metad.v1.watch.prod', request, {
        timeout: patienceMs,
      });
      expect(reply.json()).toMatchObject({ error: { code: 'INVALID_ARGUMENT' } });
    },
  );

  it('loses no event when its connection to the broker breaks', async () => {
    const client = await MetadClient.over(connection, { namespace: 'prod', timeoutMs: patienceMs });
    const watch = client.watch();
    const seen: unknown[] = [];
    void (async () => {
      for await (const message of watch) if (message.event === 'change') seen.push(message.id);
    })();
    await eventually('the watch is open', () => watching() === 1);
    log.append(1, { key: 'a', value: {} });
    await eventually('the first event is there', () => seen.length === 1);
    broker.cut('n1');
    log.append(1, { key: 'b', value: {} });
    await eventually('the event of the break is there', () => seen.length === 2);
    log.append(1, { key: 'c', value: {} });
    await eventually('later events are there', () => seen.length === 3);
    expect(seen).toEqual(['a', 'b', 'c']);
    await client.close();
  });
});

describe('a watch', () => {
  it('is closed regardless of which node receives the close request', async () => {
    nodes.push(await WatchingNode.start(broker.url, 'n2', log));
    const watches = await Promise.all(Array.from({ length: 20 }, () => bareWatch({})));
    expect(watching()).toBe(20);
    for (const { watchId } of watches) {
      const request = JSON.stringify({ close: watchId });
      const reply = await connection.request('metad.v1.watch.prod', request, {
        timeout: patienceMs,
      });
      expect(reply.json()).toEqual({ closed: watchId });
    }
    await eventually('all are closed', () => watching() === 0);
  });

  describe('whose id another consumer uses too', () => {
    const request = async (body: object) =>
      (
        await connection.request('metad.v1.watch.prod', JSON.stringify(body), {
          timeout: patienceMs,
        })
      ).json();

    async function open(inbox: string) {
      const received = [];
      connection.subscribe(inbox, {
        callback: (_error, message) => void received.push(message.json()),
      });
      const unset = {
        from: '',
        filter: null,
        consistency: '',
        close: '',
        node: '',
        heartbeat: false,
      };
      expect(await request({ watchId: 'w1', inbox, ...unset })).toMatchObject({ watchId: 'w1' });
      return received;
    }

    it('is replaced and closed only together with its inbox', async () => {
      const [first, second] = [await open('_INBOX.a'), await open('_INBOX.b')];
      await open('_INBOX.b');
      expect(watching()).toBe(2);
      await request({ close: 'w1', inbox: '_INBOX.b' });
      log.append(1, { key: 'a', value: {} });
      await eventually('the event arrives', () => first.some(({ id }) => id === 'a'));
      expect(watching()).toBe(1);
      expect(second.filter(({ event }) => event !== 'progress')).toEqual([]);
    });

    it('is not ended by a close request that names no inbox', async () => {
      await open('_INBOX.a');
      expect(await request({ close: 'w1' })).toMatchObject({
        error: { code: 'INVALID_ARGUMENT', message: expect.stringContaining('inbox') },
      });
      expect(watching()).toBe(1);
    });
  });

  it('cannot be closed from another namespace', async () => {
    const { watchId } = await bareWatch({});
    await connection.request('metad.v1.watch.test', JSON.stringify({ close: watchId }), {
      timeout: patienceMs,
    });
    expect(watching()).toBe(1);
  });

  it('also works with the legacy nats package', async () => {
    const old = await connectOld({ servers: broker.url });
    const client = await MetadClient.over(old, { namespace: 'prod', timeoutMs: patienceMs });
    const changes = client.watch()[Symbol.asyncIterator]();
    const first = changes.next();
    await eventually('the watch is open', () => watching() === 1);
    log.append(1, { key: 'a', value: {} });
    expect((await first).value).toMatchObject({ event: 'change', id: 'a' });
    await client.close();
    await old.close();
  });
});
