// Node 24 and 26 confuse the keys of these records. The tests write and read them in every way, and
// run in order.
// @covers libs/foundation/src/parse-json.ts
import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { parseJson } from '@metad/foundation';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

const noteKind = {
  kind: 'note',
  about: 'A note',
  key: ['name'],
  fields: { group: { type: 'text' }, body: { type: 'json' } },
  indexes: [['group']],
};
const notes = ['\\', '"', '\n', '\t'].map((key, at) => ({
  name: `n${at}`,
  group: 'all',
  body: { '!': 0, [key]: at },
}));
const dataOf = (items) =>
  items.map(({ data }) => data).sort((a, b) => a.name.localeCompare(b.name));

let cluster;
const handle = () => cluster.client.kind(noteKind);

async function metactl(...args) {
  const { code, out, err } = await cluster.metactl(args, { METAD_NAMESPACE: 'prod' });
  expect({ code, err: code === 0 ? '' : out + err }).toEqual({ code: 0, err: '' });
  return out;
}

const readWithClient = async () =>
  dataOf(await Promise.all(notes.map(({ name }) => handle().get(name))));

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 2, partitions: 1, database: true });
  await cluster.admin('_any', 'kind.apply', { written: noteKind });
  await cluster.settled();
});
afterAll(() => cluster?.close());

describe('keys with escapes', () => {
  it('are stored as they were sent over NATS and HTTP', async () => {
    for (const note of notes.slice(0, -1)) await handle().put(note);
    const response = await fetch(`${cluster.httpOf('n1')}/api/v1/commands/prod/PutNote`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ commandId: randomUUID(), data: notes.at(-1) }),
    });
    expect(response.status).toBe(200);
    await cluster.settled();
    const rows = await cluster.rows('n1', 'SELECT body::text FROM note ORDER BY name');
    expect(rows.map(({ body }) => parseJson(body))).toEqual(notes.map(({ body }) => body));
  });

  it('reach the client and its cache', async () => {
    expect(await readWithClient()).toEqual(notes);
    const cache = handle().cache();
    await cache.ready();
    expect(dataOf(notes.map(({ name }) => cache.get(name)))).toEqual(notes);
    await cache.close();
  });

  it('are listed from the table by metactl', async () => {
    const out = await metactl('list', 'notes', '--where', 'group=all', '-o', 'json');
    expect(dataOf(parseJson(out))).toEqual(notes);
  });

  it('are the same after a replay of the log', async () => {
    await cluster.restart('n2');
    await cluster.settled();
    await metactl('check', 'digest');
    await metactl('projection', 'verify', 'note');
    expect(await readWithClient()).toEqual(notes);
  });
});
