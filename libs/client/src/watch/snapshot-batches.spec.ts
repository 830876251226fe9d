import { afterEach, describe, expect, it } from '@jest/globals';
import { MetadClient } from '../metad-client.js';
import { ManualClock, MemoryBroker, type JsonMessageBody } from '../testing/index.js';

const position = 'm1.aa.1.10';
const tenant = (id: string) => ({
  kind: 'tenant',
  namespace: 'prod',
  id,
  version: 1,
  data: { cell: 'eu' },
});
let client: MetadClient;
afterEach(() => client.close());

async function connect() {
  const [clock, broker] = [new ManualClock(), new MemoryBroker()];
  const opened: JsonMessageBody[] = [];
  const answered: string[] = [];
  const node = broker.answer('metad.v1.watch.*', (body) => {
    if (body['close'] !== undefined) return null;
    opened.push(body);
    return { watchId: body['watchId'], node: 'n1' };
  });
  node.subscribe('answers.*', { callback: (_error, { subject }) => void answered.push(subject) });
  client = await MetadClient.over(broker.connect(), { namespace: 'prod', clock });
  const say = async (message: object, reply?: string): Promise<void> => {
    await clock.advance(1);
    node.publish(String(opened.at(-1)?.['inbox']), JSON.stringify(message), reply ? { reply } : {});
    await clock.advance(1);
  };
  return { clock, opened, answered, say };
}

describe('snapshots in batches', () => {
  it('fill a cache, and count as one message each', async () => {
    const { opened, say } = await connect();
    const cache = client.cache('tenant');
    await say({ event: 'snapshot-batch', records: [tenant('a'), tenant('b')], position });
    await say({ event: 'snapshot', record: tenant('c'), position });
    await say({ event: 'snapshot-end', position, messages: 2 });
    await cache.ready();
    expect(opened).toMatchObject([{ snapshotBatches: true }]);
    expect([...cache.all()]).toEqual(['a', 'b', 'c'].map(tenant));
  });

  it('are acknowledged only after the consumer has processed the last record', async () => {
    const { clock, answered, say } = await connect();
    const watch = client.watch({}, { from: 'snapshot', snapshotBatches: true });
    const messages = watch[Symbol.asyncIterator]();
    await say(
      { event: 'snapshot-batch', records: [tenant('a'), tenant('b')], position },
      'answers.1',
    );
    for (const id of ['a', 'b']) {
      expect((await messages.next()).value).toEqual({
        event: 'snapshot',
        record: tenant(id),
        position,
      });
    }
    await clock.advance(1);
    expect(answered).toEqual([]);
    void messages.next();
    await clock.advance(1);
    expect(answered).toEqual(['answers.1']);
  });

  it('are not requested by a plain watch, whose consumer may be slow', async () => {
    const { clock, opened } = await connect();
    client.watch({}, { from: 'snapshot' });
    await clock.advance(1);
    expect(opened.map((request) => 'snapshotBatches' in request)).toEqual([false]);
  });
});
