import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { JobReply } from '@metad/client';
import { ADMIN_REPLY_SCHEMAS } from '../../../src/admin/reply-schemas.js';
import { Operator } from './verbs/operator.js';

let operator: Operator;

beforeAll(async () => {
  operator = await Operator.start();
  await Promise.all(['a', 'b', 'c'].map((id) => operator.assign(id, 'node-1')));
  await operator.cluster.settled();
});
afterAll(() => operator.stop());

const metactl = (...args: string[]) => operator.metactl(...args);
const get = async (path: string) => {
  const { http } = await operator.cluster.client.admin('node.describe', {}, { node: 'n1' });
  return (await fetch(`${String(http)}${path}`)).text();
};
const runAll = async (verb: string, flag = '--all') => {
  const { code, out } = await metactl('projection', verb, flag, '--node', 'n1');
  return { code, ...(JSON.parse(out) as { ok: boolean; jobs: JobReply[] }) };
};

describe('scheduled jobs', () => {
  it('verify and rebuild all projections, and checks and metrics show the result', async () => {
    expect(await metactl('check', 'tables')).toMatchObject({
      code: 7,
      out: expect.stringContaining('projection resource has never been verified'),
    });
    expect((await runAll('verify', '--current')).jobs).toHaveLength(6);
    expect(await metactl('check', 'tables', '--current')).toMatchObject({ code: 0 });
    expect(await metactl('check', 'tables')).toMatchObject({
      out: 'degraded: projection history has never been verified\n',
    });
    await operator.cluster.rows('n1', `UPDATE resource_v1 SET node = 'wrong'`);
    const verified = await runAll('verify');
    expect(verified).toMatchObject({ code: 7, ok: false });
    expect(verified.jobs).toHaveLength(7);
    for (const check of ['health', 'tables']) {
      expect(await metactl('check', check)).toMatchObject({
        code: 7,
        out: expect.stringMatching(
          /^degraded: n1: the verification of projection resource failed: rows differ \(job \S+\)\n$/,
        ),
      });
    }
    const metrics = await get('/metrics');
    expect(metrics).toMatch(/^metad_projection_verification_failed\{projection="resource".*\} 1$/m);
    expect(metrics).toMatch(
      /^metad_projection_verified_timestamp_seconds\{projection="tenant".*\} [1-9]/m,
    );
    const differs = verified.jobs.find(({ projection }) => projection === 'resource');
    expect(await metactl('job', 'wait', String(differs?.jobId))).toMatchObject({ code: 7 });

    const rebuilt = await runAll('rebuild');
    expect(rebuilt).toMatchObject({ code: 0, ok: true });
    expect(rebuilt.jobs.find(({ projection }) => projection === 'resource')?.report).toMatchObject({
      differingRows: 3,
    });
    expect(await metactl('check', 'health')).toMatchObject({ code: 0 });
    expect(await metactl('check', 'tables')).toMatchObject({ code: 0, out: 'ok: tables\n' });
    expect(await get('/metrics')).toMatch(
      /^metad_projection_verification_failed\{projection="resource".*\} 0$/m,
    );
  });

  it('wait for a job, and fail if it was cancelled', async () => {
    const { client } = operator.cluster;
    const n2 = { node: 'n2' };
    const first = await client.admin('projection.verify', { name: 'shard-map' }, n2);
    const done = await metactl('job', 'wait', first.jobId);
    expect([done.code, JSON.parse(done.out)]).toMatchObject([
      0,
      { projection: 'shard', state: 'done' },
    ]);
    const second = await client.admin(
      'projection.rebuild',
      { name: 'resource', activate: false },
      n2,
    );
    expect(await metactl('job', 'wait', second.jobId)).toMatchObject({ code: 0 });
    await client.admin('job.cancel', second, n2);
    const cancelled = await metactl('job', 'wait', second.jobId);
    expect([cancelled.code, JSON.parse(cancelled.out)]).toMatchObject([5, { state: 'cancelled' }]);
  });

  it('need either a name or --all', async () => {
    for (const args of [
      [],
      ['resource', '--all'],
      ['--all', '--detach'],
      ['history', '--current'],
      ['--current', '--source', 'log'],
    ]) {
      expect(await metactl('projection', 'rebuild', ...args)).toMatchObject({ code: 1, out: '' });
    }
  });

  it('accept the name of a kind in projection status', async () => {
    expect(
      await operator.json('projection', 'status', 'routing-table', '--node', 'n1'),
    ).toMatchObject([{ name: 'route' }]);
  });
});

describe('the typed administrative operations', () => {
  it('are all in the OpenAPI document', async () => {
    const { paths, components } = JSON.parse(await get('/openapi.json')) as {
      paths: object;
      components: { schemas: Record<string, unknown> };
    };
    for (const name of Object.keys(ADMIN_REPLY_SCHEMAS)) {
      expect(Object.keys(paths)).toContain(`/api/v1/admin/{node}/${name.replace('.', '/')}`);
    }
    expect(components.schemas['Admin_ProjectionRebuildRequest']).toMatchObject({
      required: ['name'],
      properties: { source: { enum: ['log', 'snapshot'] } },
    });
  });

  it('reply as their schemas say, and throw the error of the node', async () => {
    const { client } = operator.cluster;
    for (const name of ['projection.list', 'projection.verifications', 'job.list'] as const) {
      const reply = await client.admin(name, {});
      expect(reply.items.length).toBeGreaterThan(0);
      expect(ADMIN_REPLY_SCHEMAS[name].safeParse(reply).error).toBeUndefined();
    }
    await expect(client.admin('projection.verify', { name: 'nothing' })).rejects.toMatchObject({
      code: 'NOT_FOUND',
    });
  });
});
