import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { sqlStateOf } from '@metad/projection';
import { headers } from '@nats-io/transport-node';
import { parse } from 'yaml';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { retryUntilFinalReply, type Reply } from '../../fixtures/cluster/replies.js';
import { FREQUENT_SNAPSHOTS, TestCluster } from '../../fixtures/cluster/test-cluster.js';

// Applies new kinds to running nodes under load and uses them immediately over NATS and HTTP,
// without a client library.

const example = (name: string): object =>
  parse(
    readFileSync(join(import.meta.dirname, `../../../examples/kinds/${name}.yaml`), 'utf8'),
  ) as object;
const pool = example('gpu-pool') as { kind: string; fields: Readonly<Record<string, object>> };
const flag = example('feature-flag') as { kind: string };
const a100 = { region: 'eu-1', pool: 'a100' };
const partitions = 4;

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({
    nodes: 3,
    partitions,
    database: true,
    env: { ...SPREAD, ...FREQUENT_SNAPSHOTS },
  });
});
afterAll(() => cluster.close());

const kinds = (verb: string, body: object): Promise<Reply> =>
  cluster.request(`admin._any.kind.${verb}`, body);
const command = (name: string, data: object): Promise<Reply> =>
  cluster.request(`cmd.prod.${name}`, { commandId: randomUUID(), data });

/** Writes and lists resources until `isOver` returns true. Returns the error replies. */
async function load(isOver: () => boolean): Promise<Reply[]> {
  const refused: Reply[] = [];
  for (let turn = 0; !isOver(); turn += 1) {
    const data = { tenantId: `t-${turn % 50}`, resourceId: 'db', node: `n-${turn}` };
    const written = await command('AssignResource', data);
    const listed = await cluster.request('query.prod.ListResources', {
      params: { node: data.node },
    });
    refused.push(...[written, listed].filter(({ error }) => error !== undefined));
  }
  return refused;
}

/** Returns the rows of the `gpu_pool` table on the given node. */
const pools = (node: string): Promise<readonly object[]> =>
  cluster.rows(node, 'SELECT region, pool, size FROM gpu_pool');

async function http(path: string, body: object, node = 'n2'): Promise<Reply> {
  const response = await fetch(`${cluster.httpOf(node)}/api/v1/${path}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  });
  return (await response.json()) as Reply;
}

describe('kinds that are applied to a running cluster', () => {
  it('are not created by an invalid declaration or by a dry run', async () => {
    const written = {
      ...pool,
      fields: { ...pool.fields, size: { type: 'integer', min: 5, max: 1 } },
    };
    const { error } = await kinds('apply', { written });
    expect(error).toMatchObject({
      code: 'INVALID_ARGUMENT',
      details: {
        faults: [{ field: 'written.fields.size.min', reason: 'must not be greater than max' }],
      },
    });
    const dry = await kinds('apply', { written: pool, dryRun: true });
    expect(dry).toMatchObject({ outcome: 'created', dryRun: true });
    expect((await command('PutGpuPool', a100)).error?.code).toBe('UNKNOWN_COMMAND');
  });

  it('are usable immediately, without failing concurrent requests', async () => {
    let isOver = false;
    const loads = [1, 2, 3].map(() => load(() => isOver));
    for (const written of [pool, flag]) {
      const reply = await kinds('apply', { written });
      expect(reply).toMatchObject({ kind: written.kind, outcome: 'created', silent: [] });
    }
    const data = { ...a100, size: 8, state: 'building' };
    expect(await command('PutGpuPool', data)).toMatchObject({ outcome: 'applied' });
    const claimed = { app: 'shop', flag: 'new-cart' };
    const states = await http('commands/prod/PutFeatureFlag', {
      commandId: randomUUID(),
      data: { ...claimed, isOn: true, ttlMs: 600_000 },
    });
    expect(states).toMatchObject({ record: { data: { isOn: true } } });
    expect(await command('ClaimFeatureFlag', { ...claimed, owner: 'team-cart' })).toMatchObject({
      record: { owner: 'team-cart' },
    });
    const moved = await command('PatchGpuPool', { ...a100, state: 'draining' });
    expect(moved.error?.details).toMatchObject({ rule: 'moves' });
    isOver = true;
    expect((await Promise.all(loads)).flat()).toEqual([]);
  });

  it('have a table with their records on every node', async () => {
    for (const node of cluster.nodes) {
      const row = await eventually(`${node} has the row`, async () => (await pools(node))[0]);
      expect(row).toEqual({ ...a100, size: '8' });
    }
  });

  it('can be queried, watched and found in OpenAPI like built-in kinds', async () => {
    const fields = { ...pool.fields, rack: { type: 'integer' } };
    const rack = { ...pool, kind: 'rack', key: ['room', 'rack'], fields };
    const watch = cluster.client.watch({ node: 'n-rack' });
    await eventually('the watch is open', () => watch.standing().live);
    await kinds('apply', { written: rack });
    const data = { room: 'r1', rack: 10, size: 2, state: 'ready', node: 'n-rack' };
    expect(await command('PutRack', data)).toMatchObject({ outcome: 'applied' });
    for (const node of cluster.nodes) {
      const params = { room: 'r1', rack: 10 };
      expect(await http('queries/prod/GetRack', { params }, node)).toMatchObject({
        item: { kind: 'rack', id: 'r1/10', data },
      });
      const described = await (await fetch(`${cluster.httpOf(node)}/openapi.json`)).text();
      expect(described).toContain('"RackRecord"');
    }
    for await (const message of watch) {
      expect(message).toMatchObject({ event: 'change', type: 'RackChanged', record: { data } });
      break;
    }
    await command('PutRack', { ...data, rack: 9, node: 'n-other' });
    const list = async (limit: number, cursor?: string) =>
      cluster.request('query.prod.ListRacks', { params: { room: 'r1' }, limit, cursor });
    const first = await list(1);
    const second = await list(1, String(first['cursor']));
    expect([first, second].map(({ items }) => items)).toMatchObject([
      [{ id: 'r1/9' }],
      [{ id: 'r1/10', data }],
    ]);
    const params = { kind: 'rack', id: 'r1/10' };
    const { items } = await cluster.request('query.prod.GetHistory', { params });
    expect(items).toMatchObject([{ type: 'RackChanged', record: { data } }]);
  });

  it('are audited once, with the actor, even when the request goes to a follower', async () => {
    const leaders = await cluster.partitions('n1');
    const followerOf = (partition: number): string => {
      const { leader } = leaders.find((one) => one.partition === partition) ?? {};
      return cluster.nodes.find((name) => name !== leader) ?? '';
    };
    const asAda = async (node: string, act: string, body: object): Promise<void> => {
      const subject = `${cluster.broker.prefix}.admin.${node}.${act}`;
      const said = headers();
      said.set('Metad-Actor', 'ada');
      const options = { headers: said, timeout: patienceMs };
      const ask = async (): Promise<Reply> =>
        (await cluster.nats.request(subject, JSON.stringify(body), options)).json();
      expect((await retryUntilFinalReply(act, ask)).error).toBe(undefined);
    };
    await asAda(followerOf(0), 'kind.apply', { written: flag });
    const to = followerOf(1);
    await asAda(to, 'partition.transfer', { partition: 1, to });
    const query = { kind: 'administration', limit: 1_000 };
    type Audit = { items: { actor: string | null; action: string; outcome: string }[] };
    const audits = cluster.nodes.map((node) => cluster.admin<Audit>(node, 'audit.list', query));
    const acts = (await Promise.all(audits)).flatMap(({ items }) => items);
    const done = acts.filter(({ outcome }) => outcome === 'done');
    const byAda = done.filter(({ actor }) => actor === 'ada').map(({ action }) => action);
    expect(byAda.sort()).toEqual(['kind.apply', 'partition.transfer']);
    const others = new Set(done.filter(({ actor }) => actor === null).map(({ action }) => action));
    expect([...others]).toEqual(['kind.apply']);
  });

  it('survive killing every node', async () => {
    await cluster.kill(...cluster.nodes);
    await cluster.start(...cluster.nodes);
    const found = await eventually('the kind is known again', async () => {
      const reply = await command('PatchGpuPool', { ...a100, state: 'ready' });
      return reply.error === undefined ? reply : null;
    });
    expect(found['record']).toMatchObject({ data: { ...a100, size: 8, state: 'ready' } });
    await cluster.settled();
    await cluster.jobsEnded();
    for (const name of ['gpu_pool', 'feature_flag']) {
      const { jobId } = await cluster.request('admin.n2.projection.rebuild', {
        name,
        source: 'log',
      });
      const job = await eventually('the rebuild has ended', async () => {
        const shown = await cluster.request('admin.n2.job.show', { jobId });
        return shown['state'] !== 'running' && shown;
      });
      expect(job).toMatchObject({ state: 'done', report: { verification: { equal: true } } });
    }
  });

  it('change consistently on all nodes while nodes are killed', async () => {
    const sizes = [100, 4, 4096];
    const node = (turn: number): string => cluster.nodes[turn % 3] as string;
    for (const [turn, max] of sizes.entries()) {
      const fields = { ...pool.fields, size: { type: 'integer', min: 0, max } };
      const written = { ...pool, fields };
      const restarted = cluster.kill(node(turn)).then(() => cluster.start(node(turn)));
      const reply = await cluster.request(`admin.${node(turn + 1)}.kind.apply`, { written });
      // A maximum below 8 is rejected, because the existing record has size 8.
      expect(reply.error?.details['rule']).toBe(max < 8 ? 'records-fit' : undefined);
      await restarted;
      const size = { ...a100, size: max };
      const patched = await eventually('a last word', async () => {
        const answer = await command('PatchGpuPool', size);
        return answer.error?.code === 'NO_LEADER' ? null : answer;
      });
      expect(patched.error?.code).toBe(undefined);
      await command('PatchGpuPool', { ...a100, size: 8 });
    }
    await cluster.settled();
    const shown = await Promise.all(
      cluster.nodes.map((name) => cluster.request(`admin.${name}.kind.show`, { kind: 'gpu-pool' })),
    );
    expect(new Set(shown.map((one) => JSON.stringify(one))).size).toBe(1);
  });

  it('accept only changes that fit their records, and need withRecords to be removed', async () => {
    const narrow = { ...pool, fields: { ...pool.fields, size: { type: 'integer', max: 4 } } };
    expect((await kinds('apply', { written: narrow })).error?.details).toMatchObject({
      rule: 'records-fit',
      count: 1,
      records: [{ namespace: 'prod', id: 'eu-1/a100' }],
    });
    const wide = { ...pool, fields: { ...pool.fields, zone: { type: 'id', optional: true } } };
    const changed = await kinds('apply', { written: wide });
    expect(changed).toMatchObject({
      outcome: 'changed',
      changes: [{ field: 'fields.zone' }],
      silent: [],
    });
    const patched = await command('PatchGpuPool', { ...a100, zone: 'b' });
    expect(patched).toMatchObject({ outcome: 'applied' });
    expect((await kinds('remove', { kind: 'gpu-pool' })).error?.details).toMatchObject({
      rule: 'records-fit',
    });
    const removed = await kinds('remove', { kind: 'gpu-pool', withRecords: true });
    expect(removed).toMatchObject({ outcome: 'removed' });
    expect((await command('PatchGpuPool', a100)).error?.code).toBe('UNKNOWN_COMMAND');
    for (const node of cluster.nodes) {
      const isGone = async () => (await pools(node).catch(sqlStateOf)) === '42P01';
      await eventually(`the table is gone from ${node}`, isGone);
    }
  });
});
