import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { MetadError } from '@metad/contract';
import type { Job, ProjectionJobOptions } from '../../../../src/projection/jobs/job-store.js';
import type { NodeRebuildProgress } from '../../../../src/projection/jobs/rolling-rebuild.js';
import type { PeerNodeAdminClient } from '../../../../src/projection/projection-ports.js';
import { eventually } from '../../../fixtures/eventually.js';
import { fromLog, ProjectedNode } from '../../../fixtures/projection/projected-node.js';
import { openTestDatabase, type TestDatabase } from '../../../fixtures/test-database.js';

const names = ['n1', 'n2', 'n3'];
let database: TestDatabase;
let nodes: Map<string, ProjectedNode>;
/** Names of the nodes that are unreachable. */
let away: Set<string>;
/** Highest number of rebuilds that ran at the same time. */
let atOnceMax: number;

/** Implements the administration requests with direct calls instead of a broker. */
const peers: PeerNodeAdminClient = {
  names: () => names,
  ask: async <Reply>(node: string, noun: string, verb: string, body: object): Promise<Reply> => {
    const found = nodes.get(node);
    if (!found || away.has(node)) throw new MetadError('NO_LEADER', `node ${node} is away`, {});
    const { jobs } = found.projections;
    const { jobId } = body as { readonly jobId: string };
    switch (`${noun}.${verb}`) {
      case 'projection.rebuild': {
        const { name, ...options } = body as { readonly name: string } & ProjectionJobOptions;
        const job = await jobs.rebuild(name, { ...options, compareWithLive: true });
        await countAtOnce();
        return { jobId: job.jobId } as Reply;
      }
      case 'job.list':
        return { items: (await jobs.list()).map(shown) } as Reply;
      default:
        return shown(await jobs[verb as 'show' | 'pause' | 'resume' | 'cancel'](jobId)) as Reply;
    }
  },
};

const shown = ({ reason, ...job }: Job): object => ({ ...job, ...(reason !== null && { reason }) });

async function countAtOnce(): Promise<void> {
  const lists = await Promise.all([...nodes.values()].map((node) => node.projections.jobs.list()));
  const working = lists
    .flat()
    .filter(({ kind, state }) => kind === 'rebuild' && state === 'running');
  atOnceMax = Math.max(atOnceMax, working.length);
}

const node = (name: string): ProjectedNode => {
  const found = nodes.get(name);
  if (!found) throw new Error(name);
  return found;
};
const versionsOf = (): (number | undefined)[] =>
  names.map((name) => node(name).status('resource')?.version);

beforeAll(async () => {
  database = await openTestDatabase();
});
afterAll(() => database.close());
beforeEach(async () => {
  away = new Set();
  atOnceMax = 0;
  const begun = names.map(
    (name) => [name, new ProjectedNode({ url: database.url, held: 500, peers })] as const,
  );
  nodes = new Map(begun);
  for (const [, each] of begun) each.work(1, 1_500);
  await Promise.all(begun.map(([, each]) => each.settled()));
});
afterEach(async () => {
  await Promise.all([...nodes.values()].map((each) => each.dispose()));
});

const stepsOf = (job: Job): string[] =>
  (job.report as { readonly nodes: readonly NodeRebuildProgress[] }).nodes.map(
    ({ state }) => state,
  );

describe('a rebuild on all nodes', () => {
  it('reports the indexes that each node has lost', async () => {
    for (const name of ['n1', 'n3'])
      await node(name).sql('CREATE UNIQUE INDEX one_id ON resource_v1 (resource_id)');
    const job = await node('n1').projections.jobs.rebuildAll('resource', fromLog);
    expect(await node('n1').finished(job)).toMatchObject({
      state: 'done',
      report: { lostIndexes: ['n1', 'n3'].map((node) => ({ node, name: 'one_id' })) },
    });
  });

  it('is a single job that rebuilds one node after another', async () => {
    const { jobs } = node('n1').projections;
    const job = await jobs.rebuildAll('resource', fromLog);
    // This node's own rebuild is a separate job, which may already have started.
    const rollOuts = (await jobs.list()).filter(({ kind }) => kind === 'roll-out');
    expect(rollOuts).toMatchObject([{ jobId: job.jobId }]);
    const done = await node('n1').finished(job);
    expect(done).toMatchObject({ state: 'done', reason: null, done: 4_500, total: 4_500 });
    expect(stepsOf(done)).toEqual(['done', 'done', 'done']);
    expect(versionsOf()).toEqual([2, 2, 2]);
    expect(atOnceMax).toBe(1);
  });

  it('cannot join a group, whose jobs would rebuild several nodes at once', async () => {
    const { jobs } = node('n1').projections;
    const starting = jobs.startTogether((group) => jobs.rebuildAll('resource', fromLog, group));
    await expect(starting).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
    expect(await jobs.list()).toEqual([]);
  });

  it('waits for an unreachable node, reports it, and can be cancelled', async () => {
    away.add('n2');
    const { jobs } = node('n1').projections;
    const job = await jobs.rebuildAll('resource', fromLog);
    await expect(jobs.rebuildAll('resource', fromLog)).rejects.toThrow(
      'already being rebuilt on all nodes',
    );
    await eventually('n2 is named', async () =>
      (await jobs.show(job.jobId)).reason?.includes('n2 is away'),
    );
    const cancelled = await jobs.cancel(job.jobId);
    expect(cancelled).toMatchObject({ state: 'cancelled' });
    expect(stepsOf(cancelled)).toEqual(['done', 'waiting', 'waiting']);
    expect(versionsOf()).toEqual([2, 1, 1]);
  });

  it('continues after its coordinating node restarts', async () => {
    away.add('n3');
    const job = await node('n2').projections.jobs.rebuildAll('resource', fromLog);
    const { schema, log } = node('n2');
    await node('n2').becomes('resource', { version: 2 });
    await node('n2').stop();
    nodes.set('n2', new ProjectedNode({ url: database.url, held: 500, peers, schema, log }));
    await node('n2').settled();
    away.clear();
    expect(await node('n2').finished(job)).toMatchObject({ state: 'done' });
    expect(versionsOf()).toEqual([2, 2, 2]);
  });

  it('fails at the first node that rejects the rebuild', async () => {
    const { jobs } = node('n1').projections;
    await expect(jobs.rebuildAll('nothing', fromLog)).rejects.toMatchObject({ code: 'NOT_FOUND' });
    nodes.get('n2')!.projections.jobs.rebuild = () =>
      Promise.reject(new MetadError('NOT_FOUND', 'no such projection here', {}));
    const failed = await node('n1').finished(await jobs.rebuildAll('resource', fromLog));
    expect(failed).toMatchObject({ state: 'failed' });
    expect(failed.reason).toContain('n2: ');
    expect(stepsOf(failed)).toEqual(['done', 'failed', 'waiting']);
  });
});
