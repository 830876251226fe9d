import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import {
  formatMultiPartitionPosition,
  parseLogPosition,
  type QueryReply,
  type QueryRequest,
} from '@metad/contract';
import type { VerificationReport } from '@metad/projection';
import { eventually } from '../../../fixtures/eventually.js';
import { OwnPostgres } from '../../../fixtures/own-postgres.js';
import {
  fromLog,
  ProjectedNode,
  type ProjectedNodeOptions,
} from '../../../fixtures/projection/projected-node.js';

// Others can restore, replace, switch or empty the database. The node must then discard what it
// remembers about the database, even while nothing is being written.

let postgres: OwnPostgres;
let node: ProjectedNode;

beforeAll(async () => {
  postgres = await OwnPostgres.start();
});
afterAll(() => postgres.close());
afterEach(() => node.dispose());

const list = (request: QueryRequest = {}): Promise<QueryReply> =>
  node.query('ListResources', request);

const resources = (): number =>
  [...node.log.records.values()].filter(({ kind }) => kind === 'resource').length;

const heads = (): Record<number, number> =>
  Object.fromEntries(node.log.partitions.map((partition) => [partition, node.log.head(partition)]));

const positionOf = ({ position }: QueryReply): Record<number, number> =>
  Object.fromEntries(parseLogPosition(position).indexes);

/** Starts a node and then restores its database to an earlier state. */
async function goneBack(): Promise<void> {
  node = new ProjectedNode({ url: postgres.url });
  node.work(1, 30);
  await node.settled();
  await postgres.keepCopy();
  node.work(2, 600);
  await node.settled();
  expect((await list()).items).toHaveLength(resources());
  await postgres.goesBack();
}

describe('a database that is restored to an earlier state while nothing is written', () => {
  const REQUESTS: readonly [string, () => QueryRequest][] = [
    ['linearizable', () => ({ consistency: 'linearizable' })],
    ['session', () => ({ consistency: 'session', position: positions() })],
    ['bounded', () => ({ consistency: 'bounded', maxLagMs: 0 })],
  ];

  it.each(REQUESTS)('returns no outdated rows to a %s list', async (_consistency, request) => {
    await goneBack();
    const reply = await eventually('an answer', () => list(request()));
    expect(reply.items).toHaveLength(resources());
    expect(positionOf(reply)).toEqual(heads());
  });

  it('is reflected in the position and lag of every reply', async () => {
    await goneBack();
    let reply: QueryReply;
    do {
      reply = await eventually('an answer', () => list({ consistency: 'any' }));
      const isLevel = JSON.stringify(positionOf(reply)) === JSON.stringify(heads());
      expect([isLevel, reply.items?.length === resources(), reply.lagMs === 0]).toEqual(
        new Array(3).fill(isLevel),
      );
    } while (reply.lagMs > 0);
  });

  it('is detected and refilled even without queries', async () => {
    await goneBack();
    await eventually('all rows', async () => {
      const [row] = await node.sql<{ n: number }>('SELECT count(*)::integer AS n FROM resource');
      return row?.n === resources();
    });
    expect(node.troubles.join()).toContain('has lost committed data');
  });
});

/** Starts a node and waits until its tables have caught up with the log. */
async function filled(options: Partial<ProjectedNodeOptions> = {}): Promise<void> {
  node = new ProjectedNode({ url: postgres.url, ...options });
  node.work(1, 300);
  await node.settled();
}

async function expectAllListed(): Promise<void> {
  const reply = await eventually('an answer', () => list({ consistency: 'linearizable' }));
  expect(reply.items).toHaveLength(resources());
  expect(positionOf(reply)).toEqual(heads());
}

describe('a schema that others change, while nothing is written', () => {
  it('is recreated and refilled after it was dropped', async () => {
    await filled();
    await node.sql(`DROP SCHEMA ${node.schema} CASCADE`);
    await expect(list()).rejects.toMatchObject({ code: 'RESTORING' });
    await expectAllListed();
  });

  it('gets new tables if the existing ones match an earlier declaration', async () => {
    await filled();
    await node.sql(`UPDATE projection_version SET shape = '[]' WHERE projection = 'resource';
      DROP VIEW resource CASCADE`);
    await expect(list()).rejects.toMatchObject({ code: 'RESTORING' });
    await expectAllListed();
    await node.becomes('resource', { version: 2, state: 'live' });
  });

  it('is written through the version that its views use, even after a manual switch', async () => {
    await filled();
    await node.finished(await node.projections.jobs.rebuild('resource', fromLog));
    node.work(2, 300);
    await node.settled();
    await node.sql(`CREATE OR REPLACE VIEW resource AS SELECT * FROM resource_v1;
      UPDATE projection_version SET state = 'previous' WHERE projection = 'resource';
      UPDATE projection_version SET state = 'live' WHERE projection = 'resource' AND version = 1`);
    await expectAllListed();
    expect(node.status('resource')).toMatchObject({ version: 1, state: 'live' });
  });

  it('does not resume a projection that an operator paused', async () => {
    await filled();
    await node.projections.pause('resource');
    // The pause is stored in the schema, so it survives a database restart.
    await postgres.kill();
    await postgres.startAgain();
    node.work(9, 100);
    await node.becomes('history', { state: 'live', lagEntries: 0 });
    expect(node.status('resource')).toMatchObject({ state: 'paused' });
  });
});

describe('a job', () => {
  const options = { source: 'log', activate: true, compareWithLive: true } as const;

  it('continues from the restored checkpoint when the database goes back', async () => {
    await filled();
    const job = await node.projections.jobs.rebuild('history', { ...options, throttle: 100 });
    await postgres.keepCopy();
    const { done } = await node.projections.jobs.show(job.jobId);
    await eventually('progress', async () => {
      const now = await node.projections.jobs.show(job.jobId);
      return now.done > done + 50;
    });
    await postgres.goesBack();
    await eventually('the end', async () => {
      const { state } = await node.projections.jobs.show(job.jobId);
      return state !== 'running';
    });
    expect(await node.projections.jobs.show(job.jobId)).toMatchObject({
      state: 'done',
      reason: null,
    });
    expect(node.status('history')).toMatchObject({ version: 2 });
  });

  it.each(['history', 'resource'])(
    'builds a partition of %s again that it had finished before the database lost it',
    async (name) => {
      await filled();
      const { jobs } = node.projections;
      const job = await jobs.rebuild(name, { ...options, throttle: 100 });
      const first = `projection = '${name}' AND version = 2 AND partition = 1`;
      const written = `SELECT FROM projection_checkpoint WHERE ${first} AND index > 0`;
      await eventually('the first partition', async () => (await node.sql(written)).length > 0);
      await node.sql(`DELETE FROM ${name}_v2 WHERE partition = 1;
        DELETE FROM projection_checkpoint WHERE ${first}`);
      const ended = await eventually('the end', async () => {
        const now = await node.projections.jobs.show(job.jobId);
        return now.state === 'running' ? null : now;
      });
      expect(ended).toMatchObject({ state: 'done', reason: null, report: { equalsLive: true } });
    },
  );

  it('stops when it is cancelled in the database by someone else', async () => {
    await filled();
    const job = await node.projections.jobs.rebuild('history', { ...options, throttle: 20 });
    await node.sql(`UPDATE projection_job SET state = 'cancelled'`);
    await eventually('the end', () => !node.projections.jobs.isBusy('history'));
    expect(await node.projections.jobs.show(job.jobId)).toMatchObject({ state: 'cancelled' });
    expect(node.status('history')).toMatchObject({ version: 1 });
  });

  it('that verifies waits until restored tables have caught up with the log', async () => {
    await goneBack();
    const job = await eventually('a job', () => node.projections.jobs.verify('resource'));
    const report = await eventually('its end', async () => {
      const { state, report: found } = await node.projections.jobs.show(job.jobId);
      return state === 'running' ? null : (found as { verification: VerificationReport });
    });
    const { equal, partitions } = report.verification;
    expect(equal).toBe(true);
    expect(Object.fromEntries(partitions.map((one) => [one.partition, one.index]))).toEqual(
      heads(),
    );
  });
});

const positions = (): string =>
  formatMultiPartitionPosition(
    node.incarnation,
    node.log.partitions.map((partition) => [partition, node.log.head(partition)] as const),
  );
