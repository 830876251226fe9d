import { randomUUID } from 'node:crypto';
import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { Collector, describeReplayWatches, KINDS } from '../../contract/replay-watches.suite.js';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { expectMetactl, LayoutChange } from '../../fixtures/cluster/layout-change.js';
import { hideRetries } from '../../fixtures/cluster/replies.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';
import { currentBuild } from '../../fixtures/releases.js';

// The tests of each cluster run in order.

let cluster: TestCluster;
let client: MetadClient;

async function admin(operation, body) {
  const { error } = await cluster.request(`admin._any.${operation}`, body);
  if (error) throw Object.assign(new Error(error.message), error);
  await cluster.settled();
}

async function applyKind(written) {
  await admin('kind.apply', { written });
  await cluster.jobsEnded();
}

const way = () => ({
  client,
  applyKind,
  trim: () => admin('retention.trim', { before: 'now' }),
  erase: (target) => admin('record.erase', target),
});

// A restore rejects a UUIDv7 from the first seconds after the backup.
const send = (command, data) => client.command(command, data, { commandId: randomUUID() });
const open = (options) => new Collector(client.watch({}, { progress: true, ...options }));

/** Returns a client whose watches all open on one node. */
function connectThrough(node: string): Promise<MetadClient> {
  const { nats, broker } = cluster;
  const connection = {
    subscribe: nats.subscribe.bind(nats),
    status: nats.status.bind(nats),
    isClosed: nats.isClosed.bind(nats),
    publish: (subject, payload, options) => {
      const text = subject.includes('.watch.') ? Buffer.from(payload).toString() : '';
      const pinned = text.includes('"watchId"') && JSON.stringify({ ...JSON.parse(text), node });
      nats.publish(subject, pinned || payload, options);
    },
  };
  const settings = { namespace: 'prod', subjectPrefix: broker.prefix, timeoutMs: patienceMs };
  return MetadClient.over(connection, settings);
}

const options = { kinds: ['site'], erasures: true, from: 'base' };
const kept = ['put site kept', 'put site kept'];
const erased = ['erasure site erased'];

/** Returns what a watch has delivered since its last base, which must be the start of the log. */
async function replayOf(watch: Collector) {
  const lines = await watch.lines();
  expect(watch.of('snapshot-end').at(-1).horizons).toEqual([]);
  expect(watch.of('snapshot')).toEqual([]);
  return lines.slice(lines.lastIndexOf('snapshot-end') + 1);
}

async function writeHistory() {
  for (const name of ['kept', 'erased']) await send('PutSite', { name, size: 1 });
  await send('PutSite', { name: 'kept', size: 2 });
  await send('DeleteSite', { name: 'erased' });
  await way().erase({ namespace: 'prod', kind: 'site', id: 'erased' });
}

function itSendsAnImmediateErasure(): void {
  it('sends an erasure that moves the horizon to a watch that is up to date', async () => {
    await send('PutRack', { name: 'secret', size: 1 });
    await cluster.settled();
    const [watch, unaware] = [open({ kinds: ['rack'], erasures: true }), open({})];
    await Promise.all([watch.lines(), unaware.lines()]);
    await send('DeleteRack', { name: 'secret' });
    await Promise.all([watch.lines(), unaware.lines()]);
    const from = watch.watch.standing().position;
    await admin('record.erase', { namespace: 'prod', kind: 'rack', id: 'secret', now: true });
    expect(await watch.lines()).toEqual(['delete rack secret', 'erasure rack secret']);
    expect(await unaware.lines()).toEqual(['delete rack secret']);
    const resumed = open({ kinds: ['rack'], erasures: true, from });
    expect(await resumed.lines()).toEqual(['erasure rack secret']);
  });
}

describe('one node', () => {
  beforeAll(async () => {
    cluster = await TestCluster.start({
      database: true,
      env: { ...SPREAD, METAD_WATCH_KINDS: 'on' },
    });
    client = cluster.client;
    for (const kind of KINDS) await applyKind(kind);
  });
  afterAll(() => cluster.close());

  it('replays every event and erasure after the restore of a complete backup', async () => {
    await writeHistory();
    const watch = open(options);
    const before = await replayOf(watch);
    expect(before.toSorted()).toEqual([...kept, ...erased].sort());

    const backup = join(cluster.folder, 'backup');
    await expectMetactl(cluster, `backup create ${backup}`);
    await cluster.stop('n1');
    const env = { METAD_NODE: 'n1', METAD_CLUSTER: cluster.broker.cluster };
    const restored = join(cluster.folder, 'restored');
    const line = ['restore', backup, '--data-dir', restored];
    expect(await new ProcessUnderTest(currentBuild.node, line, env).exited()).toBe(0);
    await rm(cluster.disk('n1'), { recursive: true });
    await rename(restored, cluster.disk('n1'));
    await cluster.start('n1');
    await cluster.settled();

    expect((await replayOf(watch)).toSorted()).toEqual(before.toSorted());
    expect(watch.of('restart')).toMatchObject([{ reason: 'INCARNATION_CHANGED' }]);
    watch.watch.close();
    await eventually('the cluster accepts the ids of new commands', () =>
      client.command('PutNote', { name: 'first', size: 1 }),
    );
  });

  it('serves no list of kinds on the subject of one kind, and no base over HTTP', async () => {
    const request = { watchId: 'w', inbox: '_INBOX.prod.w', kinds: ['rack'] };
    expect(await cluster.request('watch.prod.site', request)).toMatchObject({
      error: { code: 'FORBIDDEN' },
    });
    const response = await fetch(`${cluster.httpOf('n1')}/api/v1/watch/prod?from=base`);
    expect(response.status).toBe(400);
  });

  describeReplayWatches('on a node with replicas', way);
  itSendsAnImmediateErasure();
});

describe('a change of the layout that keeps the history', () => {
  beforeAll(async () => {
    cluster = await TestCluster.start({ nodes: 3, database: true, env: SPREAD });
    client = cluster.client;
    await applyKind(KINDS[0]);
  });
  afterAll(() => cluster.close());

  it('leaves all but the erased history, also on the nodes that join afterwards', async () => {
    await writeHistory();
    await new LayoutChange(cluster, '--partitions=3').run();
    for (const node of cluster.nodes) {
      client = await connectThrough(node);
      expect(await replayOf(open(options))).toEqual(kept);
      await client.close();
    }
  });
});

describe('a replication factor', () => {
  beforeAll(async () => {
    cluster = await TestCluster.start({
      nodes: 4,
      database: true,
      env: { ...SPREAD, METAD_REPLICAS: '3' },
    });
    const voters = ['n1', 'n2', 'n3'];
    for (const partition of [1, 2]) await admin('partition.pin', { partition, voters });
    await eventually('n4 has no replica of a user partition', async () => {
      const { items } = await cluster.admin('n4', 'cluster.replicas');
      return items
        .filter(({ partition }) => partition > 0)
        .every(({ moving, replicas }) => !moving && replicas.join() === voters.join());
    });
    client = hideRetries(await connectThrough('n4'));
    for (const kind of KINDS) await applyKind(kind);
  });
  afterAll(async () => {
    await client.close();
    await cluster.close();
  });

  describeReplayWatches('on a node without replicas', way);
  itSendsAnImmediateErasure();
});
