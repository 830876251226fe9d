import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { MetadError } from '@metad/contract';
import { startBroker, type EmbeddedBroker } from '../../../tools/dev-cluster/index.js';
import { FakeService } from '../../fixtures/cli/fake-service.js';
import { runMetactl } from '../../fixtures/cli/metactl.js';

let broker: EmbeddedBroker;
let service: FakeService;

const metactl = (...args: string[]) => runMetactl(broker.url, args);

beforeAll(async () => {
  broker = await startBroker();
});
afterAll(() => broker.close());
beforeEach(async () => {
  service = await FakeService.open(broker.url);
});
afterEach(() => service.close());

describe('metactl check', () => {
  it.each(['health', 'tables'])(
    '%s names the record that has stopped a projection',
    async (check) => {
      const record = { kind: 'resource', namespace: 'prod', id: 'acme/db-1' };
      const failure = { message: 'row too large', sqlState: '54000', record, position: null };
      service.admin.set('projection.list', (node) => ({
        items: [
          { name: 'resource', state: 'live', ...(node === 'n2' && { state: 'halted', failure }) },
        ],
      }));
      service.admin.set('projection.verifications', () => ({ items: [] }));
      expect(await metactl('check', check)).toMatchObject({
        code: 7,
        out: 'degraded: n2: projection resource failed at record resource acme/db-1 in namespace prod: row too large\n',
      });
    },
  );

  it('tables fails if the last verification is older than --max-age', async () => {
    const verifiedAt = '2020-01-01T00:00:00.000Z';
    service.admin.set('projection.list', () => ({ items: [{ name: 'resource', state: 'live' }] }));
    service.admin.set('projection.verifications', () => ({
      items: [{ name: 'resource', failure: null, verifiedAt }],
    }));
    expect(await metactl('check', 'tables')).toMatchObject({ code: 0 });
    expect(await metactl('check', 'tables', '--max-age', '3600')).toMatchObject({
      code: 7,
      out: `degraded: projection resource was last verified at ${verifiedAt}\n`,
    });
  });

  it('digest fails for a busy partition unless its recorded hashes are equal', async () => {
    const describePartitions = service.admin.get('partition.describe');
    service.admin.set('partition.describe', (node, body) => {
      const { items } = describePartitions(node, body) as { items: { partition: number }[] };
      const behind = node === 'n3' ? { appliedIndex: 39 } : {};
      return { items: items.map((item) => (item.partition === 2 ? { ...item, ...behind } : item)) };
    });
    expect(await metactl('check', 'digest')).toMatchObject({
      code: 7,
      out: expect.stringMatching(/^degraded: partitions 2 were not compared/),
    });
    service.admin.set('partition.marks', () => ({ marks: [{ index: 30, digest: 'same' }] }));
    expect(await metactl('check', 'digest')).toMatchObject({ code: 0, out: 'ok: digest\n' });
    service.admin.set('partition.marks', (node) => ({ marks: [{ index: 30, digest: node }] }));
    expect(await metactl('check', 'digest')).toMatchObject({
      code: 7,
      out: 'degraded: partition 2: replicas at the same index differ\n',
    });
  });
});

describe('metactl projection rebuild --all', () => {
  async function rebuild(flag: string, reply) {
    const requests: unknown[] = [];
    const items = ['a', 'b', 'c', 'history'].map((name) => ({ name }));
    service.admin.set('projection.list', () => ({ items }));
    service.admin.set('projection.rebuild', (_node, body) => {
      requests.push(body);
      return { jobId: body.name, ...(body.with && reply()) };
    });
    service.admin.set('job.show', (_node, { jobId }) => ({ projection: jobId, state: 'done' }));
    const { out, err } = await metactl('projection', 'rebuild', flag, '--node', 'n1');
    const jobs = JSON.parse(out).jobs.map(({ projection, state }) => `${projection} ${state}`);
    return { requests, jobs, err };
  }

  it('starts the jobs together, and repeats those for which the node had no time', async () => {
    const others = [
      { name: 'b', error: { code: 'RULE_VIOLATED', message: 'busy' } },
      { name: 'c', jobId: 'c' },
      { name: 'history', error: { code: 'OVERLOADED', message: 'late' } },
    ];
    expect(await rebuild('--all', () => ({ with: others }))).toEqual({
      requests: [{ name: 'a', with: ['b', 'c', 'history'] }, { name: 'history' }],
      jobs: ['a done', 'b failed', 'c done', 'history done'],
      err: '',
    });
  });

  it('starts the jobs in turn if the node cannot start them together', async () => {
    const { requests, jobs } = await rebuild('--current', () => {
      throw new MetadError('INVALID_ARGUMENT', 'with cannot be used here');
    });
    expect(requests.slice(1)).toEqual(
      ['a', 'b', 'c'].map((name) => ({ name, source: 'snapshot' })),
    );
    expect(jobs).toEqual(['a done', 'b done', 'c done']);
  });

  it('lists a job that cannot start as failed, and runs the others', async () => {
    service.admin.set('projection.list', () => ({ items: [{ name: 'busy' }, { name: 'tenant' }] }));
    service.admin.set('projection.rebuild', (_node, { name }) => {
      if (name === 'busy') throw new MetadError('RULE_VIOLATED', 'a job is already running');
      return { jobId: 'j1' };
    });
    service.admin.set('job.show', () => ({ projection: 'tenant', state: 'done' }));
    const { code, out } = await metactl('projection', 'rebuild', '--all', '--node', 'n1');
    expect(code).toBe(5);
    expect(JSON.parse(out)).toMatchObject({
      ok: false,
      jobs: [
        { projection: 'busy', state: 'failed', reason: 'a job is already running' },
        { projection: 'tenant', state: 'done' },
      ],
    });
  });
});
