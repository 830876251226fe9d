import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { parse } from 'yaml';
import { MetadClient } from '@metad/client';
import { currentBuild } from '../../cluster/process/release-builds.js';
import { DEFAULT_NAMES } from '../../fixtures/broker/test-broker.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually, patienceMs, pause } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { ProcessUnderTest, whileStopped } from '../../fixtures/process-under-test.js';
import { buildGoReader, codeOf, GUIDE, GuideReader, missingGo } from './guide-readers.js';
import { JetStreamBrokers } from './jetstream-brokers.js';

// Four nodes hold three replicas of each partition, so every writer also follows partitions of other
// nodes. The bucket `sites` holds the spread namespace prod, and `eu` holds a gathered namespace.

const SITE = parse(codeOf('yaml'));
const NAMESPACES = { sites: 'prod', eu: 'eu' };

let brokers: JetStreamBrokers;
let cluster: TestCluster;
const clients: Record<string, MetadClient<any>> = {};
let unformatted: string;
let readers: GuideReader[] = [];
let changes = 0;

async function metactl(line: string, code = 0): Promise<string> {
  const run = await cluster.metactl(line.split(' '));
  expect(run).toMatchObject({ code });
  return run.out + run.err;
}

const put = (namespace: string, key: object, cell: string) =>
  clients[namespace].command('PutSite', { ...key, cell });

/** Moves or deletes one of 29 sites in both namespaces. */
async function change(): Promise<void> {
  changes += 1;
  const site = (changes * 7) % 29;
  // The organisations spread the records over the partitions.
  const key = { org: `org${site % 10}`, name: `s${site}` };
  const write = (namespace: string) =>
    changes % 4 === 0
      ? clients[namespace].command('DeleteSite', key, { ifExists: true })
      : put(namespace, key, `cell-${changes}`);
  await Promise.all(Object.values(NAMESPACES).map(write));
}

async function whileWriting(fault: () => Promise<unknown>): Promise<void> {
  let isWriting = true;
  const write = async () => {
    for (; isWriting; await pause(40)) await change();
  };
  await Promise.all([write(), fault().finally(() => (isWriting = false))]);
}

/** Waits until every bucket has been confirmed after this call, and returns the buckets. */
function confirmed(): Promise<any[]> {
  const since = Date.now();
  return eventually('the buckets are confirmed', async () => {
    const reply = await cluster.requestOnce('admin._any.bucket.list', {}, 1_000);
    if (reply.items.every(({ confirmedAt }) => Date.parse(confirmedAt) > since)) return reply.items;
    throw new Error(JSON.stringify(reply));
  });
}

const writerNode = async (): Promise<string> => (await confirmed())[0].node;

async function recordsOf(namespace: string): Promise<Record<string, any>> {
  const { items } = await eventually('the sites are listed', () =>
    clients[namespace].query('ListSites', {}, { consistency: 'linearizable' }),
  );
  return Object.fromEntries(items.map((record) => [record.id.replace('/', '.'), record]));
}

/** A confirmed bucket must be equal at once. The readers may take a while. */
async function expectCopiesToEqualRecords(): Promise<void> {
  await confirmed();
  for (const [bucket, namespace] of Object.entries(NAMESPACES))
    expect(await brokers.values(bucket)).toEqual(await recordsOf(namespace));
  const records = Object.entries(await recordsOf('prod'));
  const cells = Object.fromEntries(records.map(([key, { data }]) => [key, data.cell]));
  expect(records.length).toBeGreaterThan(0);
  for (const reader of readers) {
    await eventually('a reader has the records', () => {
      expect([reader.cells, reader.isCurrent]).toEqual([cells, true]);
      return true;
    });
  }
}

describeWith(missingNatsServer() ?? missingGo(), 'buckets of a cluster', () => {
  beforeAll(async () => {
    brokers = await JetStreamBrokers.start();
    const building = buildGoReader(brokers.folder);
    cluster = await TestCluster.start({
      nodes: 4,
      partitions: 4,
      database: true,
      broker: { url: brokers.url, ...DEFAULT_NAMES, close: () => brokers.close() },
      env: { METAD_REPLICAS: '3', METAD_GATHERED_NAMESPACES: 'eu' },
    });
    for (const namespace of Object.values(NAMESPACES))
      clients[namespace] = await MetadClient.over(cluster.nats, {
        namespace,
        timeoutMs: patienceMs,
      });
    const go = await building;
    unformatted = go.unformatted;
    const file = join(cluster.folder, 'site.yaml');
    writeFileSync(file, codeOf('yaml'));
    await metactl(`kind apply -f ${file}`);
    for (let count = 0; count < 20; count += 1) await change();
    const [, fromGuide] = /^ +metactl (bucket set sites .*)$/m.exec(GUIDE);
    await metactl(fromGuide);
    await metactl('bucket set eu --kind site -n eu');
    readers = [GuideReader.go(go.program, brokers.url), GuideReader.javaScript(brokers.url)];
  });

  afterAll(async () => {
    await Promise.all(readers.map((reader) => reader.kill()));
    await Promise.all(Object.values(clients).map((client) => client.close()));
    await cluster?.close();
  });

  it('have a formatted Go reader of at most 90 lines in the guide', () => {
    expect(unformatted).toBe('');
    expect(codeOf('go').trimEnd().split('\n').length).toBeLessThanOrEqual(90);
  });

  it('equal the records after changes, and are verified from every node', async () => {
    for (let count = 0; count < 10; count += 1) await change();
    await expectCopiesToEqualRecords();
    const replies = cluster.nodes.map((node) =>
      cluster.admin(node, 'bucket.verify', { name: 'sites' }),
    );
    for (const reply of await Promise.all(replies)) expect(reply).toMatchObject({ equal: true });
  });

  it('equal the records after the writing node is killed', async () => {
    const node = await writerNode();
    await whileWriting(async () => {
      await cluster.kill(node);
      expect(await writerNode()).not.toBe(node);
      await cluster.start(node);
    });
    await expectCopiesToEqualRecords();
  });

  it('move no key back when the writing node is silent and returns', async () => {
    const node = await writerNode();
    const messages = await (await brokers.consumer('sites')).consume();
    const versions = new Map<string, number>();
    const movedBack = [];
    const reading = (async () => {
      for await (const message of messages) {
        if (message.data.length === 0) continue;
        const { version } = message.json<any>();
        if (version < versions.get(message.subject)) movedBack.push(message.subject);
        versions.set(message.subject, version);
      }
    })();
    await whileWriting(async () => {
      await whileStopped([cluster.node(node).pid], async () =>
        expect(await writerNode()).not.toBe(node),
      );
      await confirmed();
    });
    await expectCopiesToEqualRecords();
    messages.stop();
    await reading;
    expect([movedBack, versions.size > 0]).toEqual([[], true]);
  });

  it('equal the records after the broker is killed', async () => {
    await whileWriting(async () => {
      await brokers.servers[0].restart(300);
      await confirmed();
    });
    await expectCopiesToEqualRecords();
  });

  it('are filled again after they and the status bucket are deleted', async () => {
    await whileWriting(async () => {
      for (const bucket of ['sites', 'metad_status'])
        await brokers.manager.streams.delete(`KV_${bucket}`);
      await confirmed();
    });
    await expectCopiesToEqualRecords();
  });

  it('follow a new default and a renamed field', async () => {
    const apply = async (fields: object, more = {}) => {
      const written = { ...SITE, fields: { cell: SITE.fields.cell, ...fields }, ...more };
      await cluster.admin('_any', 'kind.apply', { written });
      // On a busy machine, the reply comes before the change has ended.
      await eventually('the declaration is in effect', async () => {
        const shown = await cluster.admin('_any', 'kind.show', { kind: SITE.kind });
        return shown.state === 'ready' && isDeepStrictEqual(shown.written, written);
      });
      await cluster.jobsEnded();
      await expectCopiesToEqualRecords();
      return Object.values(await brokers.values('sites'))[0].data;
    };
    const weight = { type: 'integer', default: 7 };
    expect(await apply({ ...SITE.fields, weight })).toMatchObject({ weight: 7 });
    const share = { type: 'integer', from: 'self.weight' };
    expect(await apply({ ...SITE.fields, weight, share })).toMatchObject({ share: 7 });
    const renamed = await apply({ ...SITE.fields, share: weight }, { dropped: ['weight'] });
    expect([renamed.share, renamed.weight]).toEqual([7, undefined]);
  });

  it('follow an undo', async () => {
    const cellsOf = (records) =>
      Object.entries<any>(records).map(([key, { data }]) => [key, data.cell]);
    const before = cellsOf(await recordsOf('prod'));
    await pause(5);
    const since = new Date().toISOString();
    for (let count = 0; count < 8; count += 1) await change();
    await metactl(`undo -n prod --since ${since} --apply --yes`);
    await expectCopiesToEqualRecords();
    expect(cellsOf(await recordsOf('prod'))).toEqual(before);
  });

  it('equal the records after the writing node is replaced by a new member', async () => {
    const node = await writerNode();
    const members = async () =>
      (await cluster.admin<any>('_any', 'member.list')).items.map((member) => member.node);
    await whileWriting(async () => {
      await cluster.admin('_any', 'member.add', { node: 'n5' });
      await cluster.launch('n5').ready();
      await eventually(`${node} is removed`, async () => {
        await cluster.admin('_any', 'member.remove', { node });
        return !(await members()).includes(node);
      });
      await cluster.kill(node);
      expect(await writerNode()).not.toBe(node);
    });
    await expectCopiesToEqualRecords();
    expect(await cluster.admin('n5', 'bucket.verify', { name: 'sites' })).toMatchObject({
      equal: true,
    });
  });

  it('are held after a restore with another layout, until they are taken over', async () => {
    const [backup, METAD_DATA_DIR] = ['backup', 'restored'].map((name) =>
      join(cluster.folder, name),
    );
    await metactl('bucket set eu --kind site -n eu --fields cell');
    await metactl(`backup create ${backup}`);
    await metactl('bucket set eu --kind site -n eu --yes');
    await put('prod', { org: 'acme', name: 'after-the-backup' }, 'lost');
    for (let count = 0; count < 4; count += 1) await change();
    await expectCopiesToEqualRecords();
    await cluster.kill(...cluster.nodes, 'n5');
    const before = await brokers.entries('sites');

    const env = { METAD_NODE: 'n1', METAD_DATA_DIR, METAD_GATHERED_NAMESPACES: 'prod' };
    const args = ['restore', backup, '--partitions', '3', '--gather', 'prod', '--drop-history'];
    const restoring = new ProcessUnderTest(currentBuild.node, args, env);
    expect([await restoring.exited(), restoring.text]).toEqual([0, expect.any(String)]);
    await cluster.launch('n1', { members: ['n1'], env }).ready();
    const list = await metactl('bucket list');
    expect(list).toMatch(/^sites +prod +site +n1 +held /m);
    expect(list).toContain('bucket set eu --kind site --namespace eu --fields cell --take-over');
    expect(await metactl('bucket set sites --kind site -n prod', 4)).toMatch(
      /before the .* restored/,
    );
    expect(await metactl('bucket verify sites', 7)).toMatch(/^acme.after-the-backup +unexpected/m);
    expect(await brokers.entries('sites')).toEqual(before);

    expect(await metactl('bucket set sites --kind site -n prod --take-over')).not.toMatch(
      /changed/,
    );
    expect(await metactl('bucket set eu --kind site -n eu --take-over --yes')).toContain(
      'The declaration has changed from --fields cell to whole records.',
    );
    await expectCopiesToEqualRecords();
    expect(readers[0].cells).not.toHaveProperty(['acme.after-the-backup']);
  });
});
