import { afterEach, expect, it } from '@jest/globals';
import { MetadClient } from '../metad-client.js';
import { ManualClock, MemoryBroker } from '../testing/index.js';

const at = (index: number) => `m1.aa.1.${index}`;
const record = { kind: 'tenant', namespace: 'prod', id: 'a', version: 1, data: {} };
const erasure = (index: number, previous: number) => ({
  event: 'erasure',
  position: at(index),
  previous: at(previous),
});
let client: MetadClient;
afterEach(() => client.close());

/** Opens a watch on a fake node. */
async function open(options) {
  const [clock, broker] = [new ManualClock(), new MemoryBroker()];
  const opened = [];
  const node = broker.answer('metad.v1.watch.*', (body) => {
    if (body['close'] !== undefined) return null;
    opened.push(body);
    const position = body['from'] === 'base' ? undefined : at(10);
    return { watchId: body['watchId'], node: 'n1', position };
  });
  client = await MetadClient.over(broker.connect(), { namespace: 'prod', clock });
  const received = [];
  const failure = (async () => {
    for await (const message of client.watch({}, options)) received.push(message);
  })().catch((error) => error);
  await clock.advance(1);
  async function say(...messages) {
    for (const message of messages) node.publish(opened.at(-1).inbox, JSON.stringify(message));
    await clock.advance(1);
  }
  return { clock, opened, received, failure, say };
}

it('detects a lost erasure, and delivers each erasure once', async () => {
  const options = { kinds: ['tenant'], erasures: true };
  const { opened, received, say } = await open(options);
  await say(erasure(11, 10), erasure(15, 13));
  expect(opened).toMatchObject([options, { ...options, from: at(11) }]);
  await say(erasure(11, 10), erasure(13, 11), erasure(15, 13));
  expect(received.map(({ position }) => position)).toEqual([at(11), at(13), at(15)]);
});

it('begins at the base again after an interruption or a trim, and otherwise resumes', async () => {
  const { opened, received, say } = await open({ from: 'base', snapshotBatches: true });
  const stopping = { event: 'reset', reason: 'NODE_STOPPING' };
  await say({ event: 'snapshot', record, position: at(5) }, stopping);
  await say({ event: 'snapshot-end', position: at(5), messages: 0, horizons: [] }, stopping);
  await say({ event: 'reset', reason: 'POSITION_COMPACTED', horizon: { index: 20 } });
  expect(opened.map(({ from, snapshotBatches }) => [from, snapshotBatches])).toEqual([
    ['base', true],
    ['base', true],
    [at(5), undefined],
    ['base', true],
  ]);
  expect(received.map(({ event, reason }) => reason ?? event)).toEqual([
    'snapshot',
    'SNAPSHOT_INTERRUPTED',
    'snapshot-end',
    'POSITION_COMPACTED',
  ]);
});

it('waits twice as long for each attempt at a base', async () => {
  const { clock, opened } = await open({ from: 'base' });
  const counts = [];
  for (const seconds of [29, 3, 57, 5]) {
    for (let second = 0; second < seconds; second += 1) await clock.advance(1_000);
    counts.push(opened.length);
  }
  expect(counts).toEqual([1, 2, 2, 3]);
});

it('sends neither field unless the watch uses it', async () => {
  const { opened } = await open({ kinds: undefined, erasures: false });
  expect(Object.keys(opened[0])).toEqual(['watchId', 'filter', 'from', 'inbox', 'heartbeat']);
});
