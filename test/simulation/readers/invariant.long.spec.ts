import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { delay, seededRandom } from '@metad/foundation';
import { ChangeCalls } from '../../../libs/client/src/watch/change-calls.js';
import { RequiredPosition } from '../../../libs/client/src/watch/required-position.js';
import { ReaderMonitor } from '../../../libs/state-machine/src/readers/reader-monitor.js';
import { ReaderProgress } from '../../../libs/state-machine/src/readers/reader-progress.js';
import { ReaderWaits } from '../../../libs/state-machine/src/readers/reader-waits.js';
import { WatchConfirmer } from '@metad/reads';
import { ReaderCluster } from './reader-cluster.js';

const LAYOUTS = { gathered: [1], spread: [1, 2, 3] };
const seeds = Number(process.env['METAD_SCHEDULES'] ?? 8);

/**
 * Runs a minute of writes, waits and faults. Reads every reader after each step and each wait, and counts
 * the reads of data from before a write whose wait was done. That must hold for each reader with a bound,
 * and for the cache and the `onChange` of any other reader that was registered when the wait began.
 */
async function simulate(seed, partitions) {
  const random = seededRandom(seed);
  const pick = (items) => items[random.below(items.length)];
  const cluster = new ReaderCluster(partitions, random);
  const { clock } = cluster;
  if (seed % 3 === 0)
    for (const node of cluster.nodes)
      Object.assign(node, { lags: true, registrationDelayMs: 2_000 });
  const { client: mover } = await cluster.connect();
  const counts = { waits: 0, reads: 0, violations: 0 };
  const awaited = new Map();
  const [running, closed] = [[], []];

  const readAll = () => {
    for (const { cache, required, handled } of [...running, ...closed.slice(-2)]) {
      for (const [key, epoch] of required) {
        try {
          const read = Math.min(cache.get(key)?.data.epoch ?? 0, handled.get(key) ?? Infinity);
          counts[read < epoch ? 'violations' : 'reads'] += 1;
        } catch (error) {
          if (error.code !== 'POSITION_NOT_REACHED') throw error;
        }
      }
    }
  };
  const start = async () => {
    if (running.length >= 3) return;
    const [maxStaleMs, handled] = [pick([undefined, 1_000, 4_000, 15_000]), new Map()];
    const onChange = async (record, before) => {
      const { id } = record ?? before;
      if (!handled.has(id)) handled.set(id, before?.data.epoch ?? 0);
      await delay(clock, 150);
      handled.set(id, record?.data.epoch ?? 0);
    };
    const process = await cluster.connect();
    const reader = maxStaleMs ? 'bounded' : `unbounded-${running.length + closed.length}`;
    const options = maxStaleMs ? { maxStaleMs, instance: 'pod' } : { onChange };
    const cache = process.client.cache('tenant', { reader, ...options });
    running.push({
      ...process,
      reader,
      cache,
      handled,
      required: maxStaleMs ? awaited : new Map(),
    });
  };
  const writeAndWait = async () => {
    const { key, epoch, position } = cluster.write(pick(partitions));
    const names = cluster.table.list('prod').map(({ name }) => name);
    const covered = running.filter(({ reader }) => names.includes(reader));
    await mover.waitForReaders('tenant', {
      position: pick([position, undefined]),
      timeoutMs: 20_000,
    });
    for (const required of [awaited, ...covered.map((one) => one.required)])
      required.set(key, Math.max(epoch, required.get(key) ?? 0));
    counts.waits += 1;
    readAll();
  };
  const forAWhile = (begin, end) => {
    begin();
    clock.after(pick([300, 2_000, 6_000]), end);
  };
  const impair = (node, name, value, normal) =>
    forAWhile(
      () => (node[name] = value),
      () => cluster.nodes.includes(node) && (node[name] = normal),
    );
  const nodeFaults = [
    (node) => (node.lags = !node.lags),
    (node) => impair(node, 'isCutOff', true, false),
    (node) => impair(node, 'registrationDelayMs', 2_000, 1),
    (node) => cluster.restart(node),
    (node) => (cluster.leader = node),
    (node) => node.readers.forget({ namespace: 'prod', reader: 'bounded' }),
  ];
  const readerFaults = [
    ({ pause, resume }) => forAWhile(pause, resume),
    ({ connection }) =>
      forAWhile(
        () => connection.cut(),
        () => connection.restore(),
      ),
    ({ cache }) => cache.watch.reload('DEFAULTS_CHANGED'),
    async (one) => {
      closed.push(...running.splice(running.indexOf(one), 1));
      await one.client.close();
      // The operator forgets a reader that could not remove its registration.
      await cluster.leader.readers.forget({ namespace: 'prod', reader: one.reader });
    },
  ];
  // Faults hide each other, so each seed uses only some of them.
  const faults = [
    ...nodeFaults.map((fault) => () => fault(pick(cluster.nodes))),
    ...readerFaults.map((fault) => () => running.length > 0 && fault(pick(running))),
  ].filter(() => random.below(3) > 0);
  const failures = [];
  for (let step = 0; step < 200; step += 1) {
    const act = async () => pick([start, writeAndWait, writeAndWait, pick(faults) ?? start])();
    act().catch((error) => error.name === 'MetadError' || failures.push(error));
    await clock.advance(300);
    readAll();
  }
  expect(failures).toEqual([]);
  return counts;
}

it.each(Object.entries(LAYOUTS))('no read is older than a finished wait: %s', async (_, layout) => {
  const total = { waits: 0, reads: 0 };
  for (let seed = 1; seed <= seeds; seed += 1) {
    const { violations, waits, reads } = await simulate(seed, layout);
    expect({ seed, violations }).toEqual({ seed, violations: 0 });
    total.waits += waits;
    total.reads += reads;
  }
  expect(total.waits).toBeGreaterThan(30 * seeds);
  expect(total.reads).toBeGreaterThan(200 * seeds);
});

describe('a planted bug', () => {
  afterEach(() => void jest.restoreAllMocks());

  /** Replaces a method. The replacement also receives the object and the original method. */
  function replace({ prototype }, name, replacement) {
    const original = prototype[name];
    jest.spyOn(prototype, name).mockImplementation(function (...args) {
      return replacement(this, original.bind(this), ...args);
    });
  }

  it.each(
    Object.entries({
      'the barrier starts before the registration has been read': () =>
        replace(WatchConfirmer, 'confirm', async (self, _, scope, { confirm, inbox, token }) => {
          const watcher = self.inboxDelivery.find(scope, confirm, inbox);
          if (watcher === null) return {};
          const registered = self.readers.register('prod', watcher.named.reader);
          const [indexes] = await Promise.all([self.joinNextRound(watcher.filter), registered]);
          await self.deliver(watcher, indexes, token);
          return {};
        }),
      'a lapsed registration is removed at once': () =>
        replace(ReaderProgress, 'hasOutlastedLapse', (_self, _, { isLapsed }) => isLapsed),
      'a successor answers for a reader': () =>
        replace(ReaderMonitor, 'progressOf', (_, progressOf, namespace, one) =>
          progressOf(namespace, { ...one, id: `${one.name}/${one.instance}` }),
        ),
      'a reader answers before it has applied a change': () =>
        replace(ChangeCalls, 'track', () => undefined),
      'a reader reloads from a lagging node': () =>
        jest.spyOn(RequiredPosition.prototype, 'isReached', 'get').mockReturnValue(true),
      'a silent node is taken for one without readers': () =>
        replace(ReaderWaits, 'evaluate', async (_, evaluate, request) => {
          const reply = await evaluate(request);
          const isHidden = ({ state }) => state === 'missing' && reply.silentNodes.length > 0;
          return { ...reply, done: reply.pending.every(isHidden) };
        }),
    }),
  )('is caught: %s', async (_, plant) => {
    plant();
    let violations = 0;
    for (let seed = 1; seed <= 60 && violations === 0; seed += 1)
      ({ violations } = await simulate(seed, LAYOUTS.spread));
    expect(violations).toBeGreaterThan(0);
  });
});
