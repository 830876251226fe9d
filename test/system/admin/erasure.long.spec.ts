import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { runMetactl } from '../../fixtures/cli/metactl.js';
import { eventually } from '../../fixtures/eventually.js';
import { filesHolding, tablesHolding } from '../../fixtures/marked-value.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { execute } from '../../fixtures/test-database.js';

// The tests run in order on one cluster, in which every node has tables of its own.

const founders = ['n1', 'n2', 'n3'];
const members = [...founders, 'n4'];
/** The mark appears in the id and the values of the erased record, and in the reasons of commands. */
const MARK = 'zq-marked';
const record = { tenantId: 'acme', resourceId: `${MARK}-id` };

let cluster: TestCluster;
let targets: unknown = [];

const launch = (name: string) =>
  cluster.launch(name, {
    env: {
      METAD_TABLES: 'own',
      METAD_PARTITIONS: '1',
      METAD_SNAPSHOT_ENTRIES: '100',
    },
  });

const tablesOf = async (node: string, mark = MARK) =>
  (await tablesHolding(cluster.database.url, `metad_${node}`, mark))
    .map((name) => name.split('.')[1])
    .filter((name) => name !== 'audit');
const filesOf = (node: string, mark = MARK) => filesHolding(cluster.disk(node), mark);

async function admin(node: string, operation: string, body: object = {}) {
  const reply = await cluster.admin(node, operation, body);
  expect(reply).not.toHaveProperty('error');
  return reply;
}

/** Repeats a check until none of its assertions fails. */
const until = (what: string, check: () => Promise<void>) =>
  eventually(what, () => check().then(() => true));

/** Waits until `retention.check` finds no node behind, and exactly these nodes unreachable. */
const complied = (unreachable: string[]) =>
  until('the nodes have complied', async () => {
    expect(await admin('n1', 'retention.check', { targets })).toMatchObject({
      done: unreachable.length === 0,
      unreachable,
      behind: [],
    });
  });

async function runJob(node: string, verb: string, name: string) {
  const { jobId } = await eventually(`the ${verb} of ${name} starts`, () =>
    admin(node, `projection.${verb}`, { name }),
  );
  const job = await eventually(`the ${verb} of ${name} ends`, async () => {
    const found = await admin(node, 'job.show', { jobId });
    return found['state'] !== 'running' && found;
  });
  expect([job['state'], job['reason']]).toEqual(['done', undefined]);
  return job['report'];
}

let fillers = 0;
const fill = () =>
  Promise.all(
    Array.from({ length: 25 }, () =>
      cluster.client.command('PlaceTenant', {
        tenantId: `t${(fillers += 1) % 50}`,
        cell: `c${fillers}`,
      }),
    ),
  );

beforeAll(async () => {
  cluster = await TestCluster.open({ nodes: founders, database: true });
  for (const name of founders) launch(name);
  await cluster.ready(...founders);
});
afterAll(() => cluster.close());

describe('a marked value', () => {
  it('is found in the tables, logs, snapshots and archives before the erasure', async () => {
    const { client } = cluster;
    const meta = { reason: `${MARK}-reason` };
    const assign = (node: string) => ({ ...record, node: `${MARK}-${node}` });
    await client.command('AssignResource', { ...record, resourceId: 'kept', node: 'a' });
    await client.command('AssignResource', assign('first'), { meta });
    await client.command('ClaimOwnership', { ...record, owner: `${MARK}-owner` });
    await expect(
      client.command('ClaimOwnership', { ...record, owner: `${MARK}-rejected` }, { meta }),
    ).rejects.toThrow();
    await client.batch([
      { command: 'AssignResource', data: assign('batch') },
      { command: 'AssignResource', data: { ...record, resourceId: 'kept', node: 'b' } },
    ]);
    await until('the founders have archived the value', async () => {
      await fill();
      for (const name of founders) {
        expect(await filesHolding(join(cluster.disk(name), 'archive'), MARK)).not.toEqual([]);
      }
    });
    for (const name of ['history', 'resource']) await runJob('n1', 'rebuild', name);
    await admin('n1', 'member.add', { node: 'n4' });
    launch('n4');
    await cluster.ready('n4');
    await client.command('ReleaseOwnership', { ...record, owner: `${MARK}-owner` });
    await client.command('ReleaseResource', record, { meta });
    await until('every node holds the value', async () => {
      expect(await tablesOf('n1')).toEqual(['history_v1', 'history_v2', 'resource_v1']);
      for (const name of members) {
        expect((await tablesOf(name)).join()).toContain('history_v');
        for (const folder of ['archive', 'snapshots', 'log']) {
          const files = await filesHolding(join(cluster.disk(name), folder), MARK);
          expect(`${name}/${folder}: ${files.length > 0}`).toBe(`${name}/${folder}: true`);
        }
      }
    });
  });

  it('is in no table of the running nodes after the erasure', async () => {
    await cluster.stop('n3');
    const erased = { namespace: 'prod', kind: 'resource', id: `acme/${record.resourceId}` };
    ({ targets } = await admin('n1', 'record.erase', erased));
    await complied(['n3']);
    for (const name of ['n1', 'n2', 'n4']) expect(await tablesOf(name)).toEqual([]);
    expect(await tablesOf('n3')).not.toEqual([]);
    expect(await runJob('n2', 'rebuild', 'history')).toMatchObject({ equalsLive: true });
    expect(await tablesOf('n2')).toEqual([]);
    const kept = `SELECT record ->> 'node' AS node FROM metad_n2.change
      WHERE record_id = 'acme/kept' ORDER BY index`;
    expect(await execute(cluster.database.url, kept)).toEqual([{ node: 'a' }, { node: 'b' }]);
  });

  it('is in no file of the running nodes once the horizon has passed the erasure', async () => {
    const trimmed = await admin('n1', 'retention.trim', { before: 'now' });
    targets = [...(targets as object[]), ...(trimmed['targets'] as object[])];
    await complied(['n3']);
    for (const name of ['n1', 'n2', 'n4']) expect(await filesOf(name)).toEqual([]);
    expect(await filesOf('n3')).not.toEqual([]);
  });

  it('leaves the node that was down when that node returns', async () => {
    launch('n3');
    await complied([]);
    for (const name of members) {
      expect({ name, tables: await tablesOf(name), files: await filesOf(name) }).toEqual({
        name,
        tables: [],
        files: [],
      });
    }
    for (const node of ['n1', 'n3']) await runJob(node, 'verify', 'history');
  });

  it('is gone from an emptied namespace when metactl erase --now --wait returns', async () => {
    const mark = 'zq-second';
    for (const [command, data] of [
      ['PlaceTenant', { tenantId: `${mark}-id`, cell: `${mark}-cell` }],
      ['EvictTenant', { tenantId: `${mark}-id` }],
    ] as const) {
      await cluster.client.in('leaving').command(command, data);
    }
    await until('the value is stored', async () => {
      expect(await tablesOf('n1', mark)).not.toEqual([]);
      expect(await filesOf('n1', mark)).not.toEqual([]);
    });
    await until('metactl reports the erasure', async () => {
      const line = 'erase -n leaving --now --wait --yes'.split(' ');
      const env = { METAD_SUBJECT_PREFIX: cluster.broker.prefix };
      expect(await runMetactl(cluster.broker.url, line, env)).toMatchObject({ code: 0 });
    });
    for (const name of members) {
      expect([...(await tablesOf(name, mark)), ...(await filesOf(name, mark))]).toEqual([]);
    }
  });
});
