// Some versions of Node 24 and 26 confuse the keys of these records. The tests write and read them in
// every way, and run in order. An application's node matters most, because its `JSON.parse` is not repaired.
import { randomUUID } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { parseJson } from '@metad/foundation';
import { currentBuild } from '../../cluster/process/release-builds.js';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { DEFAULT_NAMES } from '../../fixtures/broker/test-broker.js';
import { FREQUENT_SNAPSHOTS, TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';
import { JetStreamBrokers } from '../bucket/jetstream-brokers.js';

const application = fileURLToPath(new URL('../../fixtures/json-wrapper-node.mjs', import.meta.url));

const noteKind = {
  kind: 'note',
  about: 'A note',
  key: ['name'],
  fields: {
    group: { type: 'text' },
    body: { type: 'json' },
    counts: { type: 'map', of: { type: 'integer' } },
  },
  indexes: [['group']],
};
/** The key of a map must not contain a control character. */
const mapKeys = ['\\', '"', 'a\\', 'a"'];
const notes = ['\\', '"', '\n', '\t'].map((key, at) => ({
  name: `n${at}`,
  group: 'all',
  body: { '!': 0, [key]: at },
  counts: { '#': 0, [mapKeys[at]]: at },
}));
const dataOf = (items) =>
  items.map(({ data }) => data).sort((a, b) => a.name.localeCompare(b.name));

let brokers;
let cluster;
const handle = () => cluster.client.kind(noteKind);

async function metactl(...args) {
  const { code, out, err } = await cluster.metactl(args, { METAD_NAMESPACE: 'prod' });
  expect({ code, err: code === 0 ? '' : out + err }).toEqual({ code: 0, err: '' });
  return out;
}

const post = (path, body) =>
  fetch(`${cluster.httpOf('n1')}${path}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  });

const readWithClient = async () =>
  dataOf(await Promise.all(notes.map(({ name }) => handle().get(name))));

async function readTable() {
  await cluster.settled();
  const sql = `SELECT name, "group", body::text, counts::text FROM note ORDER BY name`;
  const rows = await cluster.rows('n1', sql);
  return rows.map((row) => ({ ...row, body: parseJson(row.body), counts: parseJson(row.counts) }));
}

/** Returns the log index of a node's newest snapshot of the records, or 0. */
function findSnapshotIndex(node) {
  const names = readdirSync(join(cluster.disk(node), 'snapshots'));
  return Math.max(0, ...names.map((name) => Number(/^p1\.(\d+)\.snap$/.exec(name)?.[1] ?? 0)));
}

describeWith(missingNatsServer(), 'keys with escapes', () => {
  describe.each([
    ['metad', currentBuild.node],
    ['an application', application],
  ])('on the nodes of %s', (_name, program) => {
    beforeAll(async () => {
      brokers = await JetStreamBrokers.start();
      const broker = { url: brokers.url, ...DEFAULT_NAMES, close: () => brokers.close() };
      const options = { nodes: 2, partitions: 1, env: { ...SPREAD, ...FREQUENT_SNAPSHOTS } };
      cluster = await TestCluster.start({ ...options, database: true, broker, program });
      await cluster.admin('_any', 'kind.apply', { written: noteKind });
      await cluster.settled();
    });
    afterAll(() => cluster?.close());

    it('are stored as they were sent over NATS and HTTP', async () => {
      for (const note of notes.slice(0, -1)) await handle().put(note);
      const command = { commandId: randomUUID(), data: notes.at(-1) };
      expect((await post('/api/v1/commands/prod/PutNote', command)).status).toBe(200);
      expect(await readTable()).toEqual(notes);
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

    it('reach a bucket', async () => {
      await metactl('bucket', 'set', 'notes', '--kind', 'note');
      const values = await eventually('the bucket has every note', async () => {
        const found = Object.values(await brokers.values('notes'));
        return found.length === notes.length && found;
      });
      expect(dataOf(values)).toEqual(notes);
      await metactl('bucket', 'verify', 'notes');
    });

    if (program === application) {
      it("reach the application's controller over HTTP", async () => {
        for (const note of notes)
          expect(parseJson(await (await post('/echo', note)).text())).toEqual(note);
      });

      it("reach the application's controller over NATS", async () => {
        for (const data of notes) {
          const packet = JSON.stringify({ pattern: 'application.echo', id: data.name, data });
          const options = { timeout: patienceMs };
          const reply = await cluster.nats.request('application.echo', packet, options);
          expect(parseJson(reply.string())).toMatchObject({ response: data });
        }
      });
    }

    it('are the same after a replay of the log', async () => {
      await cluster.restart('n2');
      await cluster.settled();
      await metactl('check', 'digest');
      await metactl('projection', 'verify', 'note');
      expect(await readWithClient()).toEqual(notes);
    });

    it('are the same after a start and a rebuild from a snapshot', async () => {
      const { lastIndex } = (await cluster.partitions('n1')).at(-1);
      await eventually('both nodes have a snapshot with the notes', async () => {
        const place = (at) =>
          cluster.client.command('PlaceTenant', { tenantId: `t${at}`, cell: 'a' });
        await Promise.all(Array.from({ length: 50 }, (_, at) => place(at)));
        return cluster.nodes.every((node) => findSnapshotIndex(node) >= lastIndex);
      });
      await cluster.kill(...cluster.nodes);
      await cluster.start(...cluster.nodes);
      await cluster.settled();
      expect(await readWithClient()).toEqual(notes);
      await metactl('projection', 'rebuild', 'note', '--source', 'snapshot');
      await cluster.jobsEnded();
      expect(await readTable()).toEqual(notes);
    });

    it('are the same after a backup and a restore into another layout', async () => {
      const backup = join(cluster.folder, 'backup');
      await metactl('cluster', 'pause-writes');
      await metactl('backup', 'create', backup);
      await metactl('backup', 'verify', backup, '--replay');
      await cluster.kill(...cluster.nodes);
      const METAD_DATA_DIR = join(cluster.folder, 'restored');
      const env = { METAD_NODE: 'n1', METAD_DATA_DIR, METAD_PARTITIONS: '2' };
      const args = ['restore', backup, '--partitions', '2', '--keep-history'];
      const restoring = new ProcessUnderTest(program, args, env);
      expect({ code: await restoring.exited(), text: restoring.text }).toMatchObject({ code: 0 });
      await cluster.launch('n1', { members: ['n1'], env }).ready();
      expect(await readWithClient()).toEqual(notes);
      const listed = await handle().list({ group: 'all' }, { consistency: 'linearizable' });
      expect(dataOf(listed)).toEqual(notes);
    });
  });
});
