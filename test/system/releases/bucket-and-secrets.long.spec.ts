// Rolls three nodes of the newest release forward, back and forward, and raises the feature level. Meanwhile the
// release's client and the current one write records that have a secret field and are copied into a KV bucket.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { DEFAULT_NAMES } from '../../fixtures/broker/test-broker.js';
import { generateFieldKey, keyFileOf, writeKeys } from '../../fixtures/cluster/field-keys.js';
import { eventually, pause } from '../../fixtures/eventually.js';
import { LoadPace } from '../../fixtures/load-pace.js';
import { describeWith, missingNatsServer, missingPostgres } from '../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  currentBuild,
  missingHistory,
  newestRelease,
} from '../../fixtures/releases.js';
import { JetStreamBrokers } from '../bucket/jetstream-brokers.js';
import { Cluster, members, rollingRestarts } from './cluster.js';

const ACCOUNT = {
  kind: 'account',
  about: 'An account with a secret',
  key: ['name'],
  fields: { note: { type: 'text' }, token: { type: 'text', secret: true } },
};
/** Every secret begins with this text. */
const CLEAR = 'a clear secret';
/** The pause between a writer's rounds limits how many records are read back at the end. */
const pauseMs = 200;

const pace = new LoadPace();
/** The acknowledged data of each record. */
let acknowledged;
/** Every value that a node has sent to a bucket, including those that were overwritten. */
let published;
let brokers, cluster, release, clients, load;
let isWriting;

/** Each round leaves a new record, changes the previous one but not its secret, and deletes a third. */
async function write(client, writer) {
  const accounts = client.kind(ACCOUNT);
  const dataOf = (id) => ({
    name: `${writer}-${id}`,
    note: 'new',
    token: `${CLEAR} ${writer} ${id}`,
  });
  for (let round = 0; isWriting; round += 1) {
    const [kept, deleted, previous] = [round, `${round}-deleted`, round - 1].map(dataOf);
    await client.transaction([kept, deleted].map((data) => ({ command: 'PutAccount', data })));
    acknowledged.set(kept.name, kept);
    if (round > 0) {
      await accounts.update(previous.name, (data) => ({ ...data, note: 'changed' }));
      acknowledged.set(previous.name, { ...previous, note: 'changed' });
    }
    await accounts.delete(deleted.name);
    await pause(pauseMs);
    await pace.next();
  }
}

/** Waits until the bucket has further writes, and reveals them and the oldest ones with both clients. */
async function expectProgress() {
  const count = acknowledged.size + 8;
  await Promise.race([
    load,
    eventually('writes are acknowledged', () => acknowledged.size >= count),
  ]);
  const ids = [...acknowledged.keys()];
  await eventually('the bucket has them', async () => {
    const values = await brokers.values('accounts');
    return ids.every((id) => id in values);
  });
  for (const client of clients)
    for (const id of [...ids.slice(0, 4), ...ids.slice(-4)])
      expect((await client.kind(ACCOUNT).reveal(id)).data.token).toBe(acknowledged.get(id).token);
}

const launch = (node, build) => {
  const env = { METAD_FIELD_KEYS_FILE: keyFileOf(cluster.nodes, node) };
  return cluster.nodes.launch(node, { program: build.node, env }).ready();
};

/** The leader of partition 0 writes the buckets. */
const moveBucketWriter = (to) =>
  eventually(`${to} leads partition 0`, async () => {
    const reply = await cluster.nodes.admin('_any', 'partition.transfer', { partition: 0, to });
    return reply.error === undefined;
  });

const metactl = (line) => cluster.metactl(currentBuild, line);

async function expectAcknowledgedRecords() {
  const records = {};
  for await (const { event, record } of clients[0].watch(
    { kind: 'account' },
    { from: 'snapshot' },
  )) {
    if (event === 'snapshot-end') break;
    records[record.id] = record;
  }
  expect(Object.keys(records).sort()).toEqual([...acknowledged.keys()].sort());
  for (const [id, data] of acknowledged)
    expect((await clients[0].kind(ACCOUNT).reveal(id)).data).toEqual(data);
  await eventually('the bucket equals the records', async () => {
    expect(await brokers.values('accounts')).toEqual(records);
    return true;
  });
}

const { name: releaseName, commit } = newestRelease;
const missing = missingHistory(commit) ?? missingNatsServer() ?? missingPostgres();

describeWith(
  missing,
  `a rolling upgrade from release ${releaseName} with a bucket and secrets`,
  () => {
    const keys = [generateFieldKey(), generateFieldKey()];

    beforeAll(async () => {
      [acknowledged, published, isWriting] = [new Map(), [], true];
      release = await buildRelease(commit);
      brokers = await JetStreamBrokers.start();
      brokers.nats.subscribe('$KV.accounts.>', {
        callback: (_error, message) => void published.push(message.string()),
      });
      cluster = await Cluster.open(members, {
        url: brokers.url,
        ...DEFAULT_NAMES,
        close: () => brokers.close(),
      });
      writeKeys(cluster.nodes, [keys[0]]);
      await Promise.all(members.map((node) => launch(node, release)));
      await cluster.nodes.settled();
      expect(
        await cluster.nodes.admin('_any', 'kind.apply', { written: ACCOUNT }),
      ).not.toHaveProperty('error');
      await cluster.metactl(release, 'bucket set accounts --kind account -n prod');
      clients = [await cluster.connect(release), await cluster.connect(currentBuild)];
    }, buildTimeoutMs);

    afterAll(async () => {
      isWriting = false;
      await cluster?.close();
    });

    it('keeps every acknowledged write and secret, also in the bucket', async () => {
      load = Promise.all([...clients, ...clients].map(write));
      await expectProgress();
      for (const { node, build } of rollingRestarts(release)) {
        await cluster.nodes.stop(node);
        await pace.slowlyDuring(launch(node, build));
        // Until n3 has restarted too, each build takes the bucket over from the other.
        for (const writer of new Set([node, 'n3'])) {
          await moveBucketWriter(writer);
          await expectProgress();
        }
      }
      await cluster.raiseLevel();
      await expectProgress();
      isWriting = false;
      await load;
      await expectAcknowledgedRecords();
    });

    it("lets the release's metactl rotate the key afterwards", async () => {
      writeKeys(cluster.nodes, keys);
      await eventually('the new key seals all values', async () => {
        await cluster.metactl(release, 'secret rotate');
        return (await metactl('secret status')).keys[1].values === acknowledged.size;
      });
      await expectAcknowledgedRecords();
    });

    it('leaves replicas, tables and a bucket that pass their verifications', async () => {
      await cluster.nodes.settled();
      await eventually('the replicas are equal', () => metactl('check digest'));
      for (const line of ['projection verify --all', 'bucket verify accounts'])
        expect(await cluster.tryMetactl(currentBuild, line)).toMatchObject({ code: 0 });
    });

    it('has written no clear secret to the bucket or the table', async () => {
      const rows = await cluster.sql('SELECT account::text AS text FROM account');
      expect(rows).toHaveLength(acknowledged.size);
      expect(published.length).toBeGreaterThan(acknowledged.size);
      const texts = [...published, ...rows.map(({ text }) => text)];
      expect(texts.filter((text) => text.includes(CLEAR))).toEqual([]);
    });
  },
);
