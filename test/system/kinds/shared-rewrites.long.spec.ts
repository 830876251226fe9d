// A change to a kind with a secret and a unique value rewrites its records in shared entries. The
// tests check every reader of those entries, and run in order.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { EventsHandler } from '@nestjs/cqrs';
import { eventsOf } from '@metad/client/cqrs';
import { ReadModel } from '@metad/client/read-model';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { DEFAULT_NAMES } from '../../fixtures/broker/test-broker.js';
import { generateFieldKey, keyFileOf, writeKeys } from '../../fixtures/cluster/field-keys.js';
import { expectMetactl, LayoutChange } from '../../fixtures/cluster/layout-change.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually, pause } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer, missingPostgres } from '../../fixtures/needs.js';
import { JetStreamBrokers } from '../bucket/jetstream-brokers.js';
import { Assignment, useModelRig } from '../client/read-model/model-rig.js';

const diskKind = (...computed) => ({
  kind: 'disk',
  about: 'A disk',
  key: ['name'],
  fields: {
    gb: { type: 'integer' },
    serial: { type: 'text' },
    password: { type: 'text', secret: true },
    ...Object.fromEntries(computed.map((name) => [name, { type: 'integer', from: 'self.gb * 2' }])),
  },
  uniqueInNamespace: ['serial'],
});
const disks = Array.from({ length: 80 }, (_, gb) => ({
  name: `d${gb}`,
  gb,
  serial: `s${gb}`,
  password: `p${gb}`,
}));
const { DiskChanged } = eventsOf({ ...diskKind(), events: { DiskChanged: 'put' } } as any) as any;

/** Keeps a row for each command id, so rewrites that shared an id would share a row. */
@ReadModel({ name: 'commands', version: 1, entities: [Assignment], needs: 'history' })
@EventsHandler(DiskChanged)
class Commands {
  handle({ change }, tables) {
    tables.put(Assignment, { id: change.commandId, node: change.id, count: 1 });
  }

  onErased() {}
}

let brokers, cluster, env;

const metactl = (line) => expectMetactl(cluster, line);
const sql = (text) => cluster.rows('n1', text);
const handle = () => cluster.client.kind(diskKind());

async function changeKind(...computed) {
  const written = diskKind(...computed);
  expect(await cluster.admin('_any', 'kind.apply', { written })).not.toHaveProperty('error');
  await eventually('the kind is ready', async () => {
    const { state, refused } = await cluster.admin('_any', 'kind.show', { kind: 'disk' });
    return state === 'ready' && refused === undefined;
  });
  await cluster.settled();
}

/** Defines the tests of one change, which adds the last of the fields `computed`. */
function testChange(...computed) {
  const field = computed.at(-1);
  let beforeEdit, afterEdit;

  it('shares entries between rewrites that have a command id each', async () => {
    await pause(5);
    beforeEdit = new Date().toISOString();
    await handle().patch({ name: 'd1', gb: 1_000 });
    await pause(5);
    afterEdit = new Date().toISOString();
    await changeKind(...computed);
    const [counts] = await sql(`
      SELECT count(*)::int AS changes, count(DISTINCT command_id)::int AS ids,
        count(DISTINCT (partition, valid_from_index))::int AS entries
      FROM history WHERE kind = 'disk' AND valid_from > '${afterEdit}'`);
    expect(counts).toMatchObject({ changes: disks.length, ids: disks.length });
    expect(counts.entries).toBeLessThan(disks.length / 4);
  });

  it('undoes the earlier edit, and no rewrite', async () => {
    await metactl(`undo --since ${beforeEdit} -n prod --apply --yes`);
    for (const { name, gb } of disks)
      expect((await handle().get(name)).data).toMatchObject({ gb, [field]: gb * 2 });
    await cluster.settled();
    const undone = await sql(`SELECT record_id FROM change
      WHERE changed_at > '${afterEdit}' AND actor IS NOT NULL`);
    expect(undone).toEqual([{ record_id: 'd1' }]);
  });

  it('keeps the secret and unique values', async () => {
    for (const disk of disks) expect((await handle().reveal(disk.name)).data).toMatchObject(disk);
    await expect(handle().put({ ...disks[0], name: 'other' })).rejects.toMatchObject({
      details: { rule: 'unique' },
    });
  });

  it('writes the rewritten records to the bucket', () =>
    eventually('the bucket has the field', async () => {
      const values = Object.values<any>(await brokers.values('disks'));
      return values.filter(({ data }) => data[field] === data.gb * 2).length === disks.length;
    }));
}

describeWith(missingNatsServer() ?? missingPostgres(), 'shared rewrites', () => {
  beforeAll(async () => {
    brokers = await JetStreamBrokers.start();
    cluster = await TestCluster.open({
      partitions: 2,
      database: true,
      broker: { url: brokers.url, ...DEFAULT_NAMES, close: () => brokers.close() },
      env: SPREAD,
    });
    env = { METAD_FIELD_KEYS_FILE: keyFileOf(cluster, 'all') };
    writeKeys(cluster, [generateFieldKey()], ['all']);
    await Promise.all(cluster.nodes.map((node) => cluster.launch(node, { env }).ready()));
    await cluster.settled();
    await changeKind();
    await metactl('bucket set disks --kind disk -n prod');
    await Promise.all(disks.map((disk) => handle().put(disk)));
  });

  afterAll(() => cluster?.close());

  describe('in a spread namespace', () => testChange('first'));

  describe('in a read model', () => {
    const rig = useModelRig();

    it('have the command ids of the history', async () => {
      const model = await rig.start(Commands, { connection: { servers: brokers.url } });
      await model.ready();
      const rows = await model.repository(Assignment).find();
      const history = await sql(`SELECT command_id, record_id FROM history WHERE kind = 'disk'`);
      expect(rows.map(({ id, node }) => `${id} ${node}`).sort()).toEqual(
        history.map((row) => `${row.command_id} ${row.record_id}`).sort(),
      );
    });
  });

  describe('in a backup', () => {
    it('keep their history through a restore that gathers the namespace', async () => {
      const change = new LayoutChange(cluster, '--gather *');
      await change.run({ env });
      await change.expectSameHistory();
      await change.verify();
      await metactl(/bucket set disks .*--take-over/.exec(await metactl('bucket list'))[0]);
      await eventually('commands are accepted', () =>
        cluster.client.command('PlaceTenant', { tenantId: 'a', cell: 'eu' }, { timeoutMs: 1_000 }),
      );
    });
  });

  describe('in a gathered namespace', () => testChange('first', 'second'));
});
