import { afterAll, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { asPartitionId } from '@metad/foundation';
import { PgDatabase } from '@metad/projection';
import { LinkProxy } from '../../../cluster/topology/link-proxy.js';
import { eventually, patienceMs } from '../../../fixtures/eventually.js';
import { testPort } from '../../../fixtures/ports.js';
import {
  AppliedLog,
  assigned,
  partitionsUpTo,
  placed,
} from '../../../fixtures/projection/applied-log.js';
import { fromLog, ProjectedNode } from '../../../fixtures/projection/projected-node.js';
import { schemaName } from '../../../fixtures/projection/projection-schema.js';
import { openTestDatabase, type TestDatabase } from '../../../fixtures/test-database.js';

// Two nodes share a schema. The node that leads every partition is far from the database.

const [one, two] = [asPartitionId(1), asPartitionId(2)];
const log = new AppliedLog(partitionsUpTo(2));

let postgres: TestDatabase;
let link: LinkProxy;
let near: ProjectedNode;
let far: ProjectedNode;
let canTakeOver = true;
let isNearSlow = false;
/** The node that has written the last transaction. */
let writer: string | null = null;
let transactions = 0;

function begin(node: string, url: string, schema?: string): ProjectedNode {
  const override = () => ({
    canTakeOver: () => canTakeOver,
    mayLead: (one) => one !== 'near' || !isNearSlow,
    wholeReads: {
      isEnabled: () => true,
      setHold: () => undefined,
      listIndex: async (partition) => log.head(partition),
    },
    onWritten: (entries) => {
      if (entries.some((entry) => entry.link)) writer = node;
    },
  });
  return new ProjectedNode({ url, node, schema, log, leaderOf: () => 'far', override });
}

beforeAll(async () => {
  postgres = await openTestDatabase();
  link = await LinkProxy.listen(await testPort(), Number(new URL(postgres.url).port || 5432));
  link.roundTripMs = 50;
  near = begin('near', postgres.url);
  await near.settled();
  const url = Object.assign(new URL(postgres.url), { host: `127.0.0.1:${link.port}` });
  far = begin('far', url.href, near.schema);
  await far.settled();
});
afterAll(async () => {
  await Promise.all([near.stop(), far.stop()]);
  await link.close();
  await postgres.close();
});

/** Commits a transaction over both partitions, and returns the node that writes its rows. */
async function writerOfTransaction(): Promise<string> {
  const tenant = `t${(transactions += 1)}`;
  const [home, other] = [log.append(one), log.append(two)];
  const decision = log.append(one, placed(tenant, 'c1'));
  Object.assign(decision, { link: { part: home.index, needs: [other], others: [other] } });
  const commit = log.append(two, assigned(tenant, 'linked', 'n1'));
  Object.assign(commit, { link: { part: other.index, needs: [decision], others: [] } });
  writer = null;
  for (const node of [near, far]) node.catchUp();
  await Promise.all([near.settled(), far.settled()]);
  return eventually('the rows are written', () => writer);
}

const becomesNearer = (node: string | undefined) =>
  eventually(`the nearer node is ${node}`, () => far.projections.schema().nearerNode === node);

it('the near node is the sole writer for as long as it can take over', async () => {
  await becomesNearer('near');
  expect(near.projections.schema()).not.toHaveProperty('nearerNode');
  expect(await writerOfTransaction()).toBe('near');
  canTakeOver = false;
  await becomesNearer(undefined);
  expect(await writerOfTransaction()).toBe('far');
  canTakeOver = true;
  await becomesNearer('near');
  expect(await writerOfTransaction()).toBe('near');
});

it('the near node takes over nothing while it is slow', async () => {
  isNearSlow = true;
  await becomesNearer(undefined);
  expect(await writerOfTransaction()).toBe('far');
  isNearSlow = false;
  await becomesNearer('near');
});

it('the distant node takes no lock to find that the near node is building the tables', async () => {
  const { jobId } = await near.projections.jobs.rebuild('tenant', { ...fromLog, throttle: 1 });
  await near.projections.jobs.pause(jobId);
  await near.projections.session!.database.transaction(async (session) => {
    await session.run({ text: 'LOCK TABLE projection_version IN ROW EXCLUSIVE MODE' });
    await expect(far.projections.jobs.rebuild('tenant', fromLog)).rejects.toThrow('on node near');
  });
  await near.projections.jobs.cancel(jobId);
});

it('the distant node still runs a job that it is given', async () => {
  const job = await far.finished(await far.projections.jobs.rebuild('tenant', fromLog));
  expect(job).toMatchObject({ state: 'done', node: 'far', report: { equalsLive: true } });
});

describe('a takeover of the writing', () => {
  let node: ProjectedNode;
  let taker: PgDatabase;
  /** The number of transactions that the takeover has ended. */
  let ended = 0;

  // The takeover meets each of the node's transactions just before its commit. It spares the repetition
  // of an ended transaction, because a real takeover does not last for ever either.
  beforeAll(() => {
    const [url, schema] = [postgres.url, schemaName()];
    const limits = { connectionsMax: 1, statementTimeoutMs: patienceMs, applicationName: 'test' };
    taker = new PgDatabase({ ...limits, url, schema });
    const { transaction } = PgDatabase.prototype;
    const interrupted = new Set<string>();
    jest.spyOn(PgDatabase.prototype, 'transaction').mockImplementation(function (work, options) {
      if (this === taker || this.schema !== schema) return transaction.call(this, work, options);
      const meetTakeover = async (session) => {
        const result = await work(session);
        if (interrupted.delete(String(work))) return result;
        const count = await taker.terminateTransactionsOf(
          'n1',
          'projection_checkpoint',
          patienceMs,
        );
        if (count > 0) interrupted.add(String(work));
        ended += count;
        return result;
      };
      return transaction.call(this, meetTakeover, options);
    });
    node = new ProjectedNode({ url, schema, partitions: 1 });
  });
  afterAll(async () => {
    jest.restoreAllMocks();
    await Promise.all([node.stop(), taker.close()]);
  });

  it('lets a slow node open its tables', async () => {
    await eventually('the first attempt', () => node.projections.session ?? node.troubles[0]);
    expect(node.troubles).toEqual([]);
  });

  it('ends its batch of live rows', async () => {
    node.work(1, 20);
    await node.settled();
    expect(ended).toBeGreaterThan(0);
  });

  it.each(['tenant', 'history'])(
    'lets it start, finish and clean up the jobs of %s',
    async (name) => {
      const { jobs } = node.projections;
      const run = async (start) => {
        await eventually('the previous job ends', () => !jobs.isBusy(name));
        return node.finished(await start());
      };
      const rebuild = () => jobs.rebuild(name, fromLog);
      for (const start of [rebuild, rebuild, () => jobs.rollback(name), () => jobs.verify(name)])
        expect(await run(start)).toMatchObject({ state: 'done', reason: null });
      const { jobId } = await run(() => jobs.rebuild(name, { ...fromLog, activate: false }));
      expect(await jobs.cancel(jobId)).toMatchObject({ state: 'cancelled' });
      expect(
        await node.sql(
          `SELECT state FROM projection_version WHERE projection = '${name}' ORDER BY version`,
        ),
      ).toEqual([{ state: 'live' }, { state: 'previous' }]);
    },
  );
});
