import { afterEach, describe, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { ManualClock, MemoryBroker } from '@metad/client/testing';
import {
  createNatsSubjectBuilders,
  formatMultiPartitionPosition,
  MetadError,
} from '@metad/contract';
import { TestRequest } from '../transport/testing/test-request.js';
import { FakeWatchLog } from './testing/fake-watch-log.js';
import { WatchTestNode } from './testing/watched-node.js';

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0)) await cleanup();
});

const tenant = (key, epoch, more = {}) => ({
  kind: 'tenant',
  key,
  value: { tenantId: key, epoch, ...more },
});

/** Returns a log in which partition 1 has `moves` changes of one tenant. */
function logOf(moves, otherRecords = 0) {
  const log = new FakeWatchLog(2);
  for (let epoch = 1; epoch <= moves; epoch += 1) log.append(1, tenant('acme', epoch));
  log.append(2, ...Array.from({ length: otherRecords }, (_, at) => tenant(`t${at}`, 1)));
  return log;
}

/** Connects the real client to a node's real watch service. `serve` replaces the node. */
async function start(log, maxPayload = 1024 * 1024) {
  const [clock, broker] = [new ManualClock(), new MemoryBroker()];
  const subjects = createNatsSubjectBuilders('metad.v1');
  const faults = { hasLeader: true, loses: (_message) => false };
  const sent: any[] = [];
  const wire = broker.connect();
  const connection = {
    info: { max_payload: maxPayload },
    isClosed: () => false,
    isDraining: () => false,
    status: () => [],
    subscribe: (subject, { callback }) =>
      wire.subscribe(subject, {
        callback: (error, message) =>
          callback(error, { ...message, string: () => Buffer.from(message.data).toString() }),
      }),
    publish: (subject, data, options) => {
      if (!subject.startsWith('_INBOX')) return;
      sent.push(JSON.parse(Buffer.from(data).toString()));
      if (!faults.loses(sent.at(-1))) wire.publish(subject, data, options);
    },
  };
  let service, node;
  const serve = (replica) => {
    service?.stop();
    node = new WatchTestNode(replica);
    const wait = async (partitions) => {
      if (!faults.hasLeader) throw new MetadError('NO_LEADER', 'no leader answers');
      return new Map(partitions.map((id) => [id, replica.head(id)]));
    };
    service = node.createService(
      { clock, snapshotBarrier: { wait } },
      node.createDelivery(connection),
    );
    service.start();
  };
  const request = async (body) => {
    return service.openOrClose(new TestRequest(['prod'], Buffer.from(JSON.stringify(body))));
  };
  wire.subscribe(subjects.watches, {
    callback: (_error, { data, reply = '' }) =>
      void request(JSON.parse(Buffer.from(data).toString()))
        .catch((error) => error.toBody())
        .then((body) => wire.publish(reply, JSON.stringify(body))),
  });
  serve(log);
  const client = await MetadClient.over(broker.connect(), { namespace: 'prod', clock });
  cleanups.push(
    () => client.close(),
    () => service.stop(),
  );
  const settle = async () => {
    for (let round = 0; round < 4; round += 1) {
      await clock.advance(25);
      await node.settle();
    }
  };
  const open = async (options = {}) => {
    const cache = client.cache('tenant', options);
    await settle();
    await cache.ready();
    return cache;
  };
  const all = (event) => sent.filter((message) => message.event === event);
  return { client, faults, sent, all, serve, request, settle, open, node: () => node };
}

describe('a request with orSnapshot', () => {
  const body = { watchId: 'w', inbox: '_INBOX.prod.w', orSnapshot: true, from: 'm1.aa.1.1' };

  it.each([
    ['the log for a few entries in memory', 50, 0, false, false],
    ['a snapshot instead of many entries', 1_500, 0, false, true],
    ['a snapshot instead of a replay', 50, 0, true, true],
    ['a short replay instead of many records', 50, 10_000, true, false],
  ])('gets %s', async (_name, moves, records, isReplayed, isSnapshot) => {
    const log = logOf(moves, records);
    if (isReplayed) log.replayUpTo(1, moves);
    const reply = await (await start(log)).request(body);
    expect(['snapshot' in reply, 'position' in reply]).toEqual([isSnapshot, !isSnapshot]);
  });

  it.each([2, 3])('gets no snapshot from a node that is behind in partition %i', async (id) => {
    const from = formatMultiPartitionPosition('aa', [
      [1, 1],
      ...(id === 3 ? [[2, 0]] : []),
      [id, 5],
    ]);
    const { request } = await start(logOf(1_500));
    expect(await request({ ...body, from })).not.toHaveProperty('snapshot');
  });

  it('gets the log if a linearizable snapshot has no leader', async () => {
    const { request, faults } = await start(logOf(1_500));
    const linearizable = { ...body, consistency: 'linearizable' };
    expect(await request(linearizable)).toMatchObject({ snapshot: true });
    faults.hasLeader = false;
    expect(await request(linearizable)).not.toHaveProperty('snapshot');
  });
});

describe('a cache that resumes far behind', () => {
  const replayedLog = () => {
    const log = logOf(40);
    log.replayUpTo(1, 40);
    return log;
  };

  it.each([{}, { maxStaleMs: 900 }])('loads a snapshot with %j', async (options) => {
    const { open, serve, settle } = await start(logOf(5, 1));
    const cache = await open(options);
    const log = replayedLog();
    serve(log);
    await settle();
    expect([...cache.all()]).toMatchObject([{ data: { epoch: 40 } }]);
    expect([log.replays, cache.standing().live]).toEqual([0, true]);
  });

  it.each([
    [35, {}],
    [1, { skipChanges: true }],
  ])('calls onChange %i times with %j', async (calls, options) => {
    const { open, serve, settle } = await start(logOf(5));
    const epochs: number[] = [];
    await open({ ...options, onChange: (record) => void epochs.push(record.data.epoch) });
    serve(replayedLog());
    await settle();
    expect([epochs.length, epochs.at(-1)]).toEqual([calls, 40]);
  });

  it('does not go back if the snapshot is interrupted and the next node lags', async () => {
    const { open, serve, settle, faults } = await start(logOf(5));
    const cache = await open();
    faults.loses = ({ event }) => event === 'snapshot-end';
    serve(replayedLog());
    await settle();
    faults.loses = () => false;
    const lagging = logOf(3);
    serve(lagging);
    await settle();
    expect(cache.get('acme')?.data.epoch).toBe(5);
    for (const epoch of [4, 5, 6]) lagging.append(1, tenant('acme', epoch));
    await settle();
    expect(cache.get('acme')?.data.epoch).toBe(6);
  });
});

describe('changes in batches', () => {
  /** Opens a cache, and returns the list to which it adds each change. */
  async function follow(open, options = {}) {
    const seen: string[] = [];
    const onChange = (record, before) =>
      void seen.push(`${(record ?? before).id} ${record?.data.epoch ?? 'gone'}`);
    await open({ ...options, onChange });
    return seen;
  }

  it('carry one round of all partitions in one message, but not to a plain watch', async () => {
    const log = logOf(0);
    const { client, open, settle, all } = await start(log);
    const filter = { cell: 'eu' };
    client.watch({ ...filter, kind: 'tenant' });
    const seen = await follow(open, { filter });
    log.append(1, tenant('a', 1, filter), tenant('b', 1, filter), tenant('other', 1));
    log.append(1, tenant('a', 2, { cell: 'us' }));
    log.append(1, { kind: 'tenant', key: 'b', value: null });
    log.append(2, tenant('c', 1, filter));
    await settle();
    expect(seen.filter((one) => one !== 'c 1')).toEqual(['a 1', 'b 1', 'a gone', 'b gone']);
    expect([seen.length, all('change-batch').length, all('change').length]).toEqual([5, 1, 5]);
    const fields = all('change-batch')[0].runs.flatMap(({ changes }) =>
      changes.map((one) => Object.keys(one).join()),
    );
    expect(new Set(fields)).toEqual(new Set(['record', 'record,left', 'record,before']));
  });

  it('are encoded once for equal filters, and precede a progress message or a reset', async () => {
    const log = logOf(0);
    const node = new WatchTestNode(log);
    const received: Uint8Array[][] = [[], [], []];
    const [confirmed, reset] = received.map((messages) => {
      const sink = { changeBatchBytesMax: 9_000, send: (one) => messages.push(one), close() {} };
      return node.watchOn('now', {}, 'prod', sink);
    });
    await node.settle();
    log.append(1, tenant('a', 1));
    while (node.hub.cursorOf(1) < 1) await Promise.resolve();
    expect(received.flat()).toEqual([]);
    node.sessions.sendProgressAfter(confirmed, new Map(), { report: true });
    node.sessions.reset(reset, 'NODE_STOPPING');
    node.now += 5_000;
    node.sessions.sweep();
    const [batch, progress] = [{ event: 'change-batch' }, { event: 'progress', messages: 1 }];
    expect(
      received.map((one) => one.slice(0, 2).map((data) => JSON.parse(String(data)))),
    ).toMatchObject([
      [batch, progress],
      [batch, { event: 'reset' }],
      [batch, progress],
    ]);
    expect(new Set(received.map(([first]) => first)).size).toBe(1);
  });

  it.each([700, 2_000, 1_000_000])(
    'deliver each change once despite losses, with max_payload %i',
    async (maxPayload) => {
      const log = logOf(0);
      const { open, settle, faults, all, node } = await start(log, maxPayload);
      const seen = await follow(open);
      const written: string[] = [];
      let batches = 0;
      faults.loses = ({ event }) => event === 'change-batch' && [2, 5].includes((batches += 1));
      for (let epoch = 1; epoch <= 400; epoch += 1) {
        const keys = Array.from({ length: 1 + (epoch % 9) }, (_, at) => `t${at}`);
        log.append(1, ...keys.map((key) => tenant(key, epoch, { tier: '€'.repeat(epoch % 13) })));
        written.push(...keys.map((key) => `${key} ${epoch}`));
      }
      await settle();
      await settle();
      expect(seen).toEqual(written);
      expect(node().sessions.resets.size).toBe(0);
      // An entry that fits into no batch is sent as single changes.
      expect([batches > 5, all('change').length > 0]).toEqual([true, maxPayload === 700]);
    },
  );
});
