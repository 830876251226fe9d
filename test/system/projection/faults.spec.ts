import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import type { CommittedEvent } from '@metad/eventsourcing';
import { asPartitionId } from '@metad/foundation';
import type {
  FailurePolicy,
  ProjectionDefinition,
  RowSink,
  VerificationReport,
} from '@metad/projection';
import {
  AppliedLog,
  appendWorkload,
  assigned,
  partitionsUpTo,
} from '../../fixtures/projection/applied-log.js';
import {
  fromLog,
  ProjectedNode,
  type ProjectedNodeOptions,
} from '../../fixtures/projection/projected-node.js';
import { allDefinitions } from '../../fixtures/projection/projection-schema.js';
import { eventually } from '../../fixtures/eventually.js';
import { openTestDatabase, type TestDatabase } from '../../fixtures/test-database.js';

let database: TestDatabase;
let node: ProjectedNode;

beforeAll(async () => {
  database = await openTestDatabase();
});
afterAll(() => database.close());
afterEach(() => node.dispose());

const begin = (options: Partial<ProjectedNodeOptions> = {}): ProjectedNode => {
  node = new ProjectedNode({ url: database.url, ...options });
  return node;
};

/** Restarts the node with the same schema. */
async function again(options: Partial<ProjectedNodeOptions> = {}): Promise<ProjectedNode> {
  await node.stop();
  return begin({ schema: node.schema, log: node.log, ...options });
}

describe('tables that do not match the log', () => {
  it('are left untouched if they belong to another cluster, until the schema is adopted', async () => {
    begin({ incarnation: 'other' });
    node.work(1, 800);
    await node.settled();
    const log = new AppliedLog(partitionsUpTo(3));
    appendWorkload(log, 2, 700);
    await again({ log, incarnation: 'abc' });
    await eventually('it says whose they are', () =>
      node.troubles.join().includes('holds the tables of cluster other'),
    );
    await expect(node.query('ListResources')).rejects.toMatchObject({ code: 'RESTORING' });
    expect(await node.sql('SELECT incarnation FROM checkpoint GROUP BY 1')).toEqual([
      { incarnation: 'other' },
    ]);
    await node.projections.adopt();
    await node.becomes('resource', { state: 'live', version: 2 });
    await node.proven();
    // During the rebuild, some tables may also be reported as ahead of the log.
    const others = node.troubles.filter(
      (trouble) => !trouble.includes(': the tables hold rows up to index'),
    );
    expect(others).toEqual([
      expect.stringContaining('holds the tables of cluster other'),
      expect.stringContaining('were moved to the table history__retained'),
    ]);
  });

  it('are rebuilt, and not served, if they belong to an earlier incarnation', async () => {
    begin({ incarnation: 'other' });
    node.work(1, 800);
    await node.settled();
    const log = new AppliedLog(partitionsUpTo(3));
    appendWorkload(log, 2, 700);
    await again({ log, incarnation: 'abc', former: ['other'] });
    await node.becomes('resource', { state: 'foreign' });
    await expect(node.query('ListResources')).rejects.toMatchObject({ code: 'RESTORING' });
    await node.proven();
    expect(node.status('resource')).toMatchObject({ state: 'live', version: 2 });
  });

  it('are rebuilt when they are ahead of the log', async () => {
    begin();
    node.work(1, 800);
    await node.settled();
    const log = new AppliedLog(partitionsUpTo(3));
    appendWorkload(log, 1, 300);
    await again({ log });
    // Each projection is detected separately, and can be verified only after its rebuild.
    for (const { name } of node.projections.list()) await node.becomes(name, { version: 2 });
    await node.proven();
  });
});

describe('tables written by an earlier release', () => {
  it('are served while they are rebuilt, if their digests use another algorithm', async () => {
    begin();
    node.work(1, 500);
    await node.settled();
    await node.stop();
    await node.sql(`UPDATE projection_checkpoint SET digest = '0123456789abcdef'`);
    begin({ schema: node.schema, log: node.log });
    await node.becomes('resource', { state: 'detached' });
    expect(node.status('resource')?.reason).toContain('a different release of metad');
    const page = await eventually('a page', () => node.query('ListResources', { limit: 5 }));
    expect(page.items).toHaveLength(5);
    for (const { name } of allDefinitions()) await node.becomes(name, { version: 2 });
    await node.proven();
  });
});

describe('tables too far behind', () => {
  it('are rebuilt from a snapshot when the log they need is gone', async () => {
    begin({ held: 100 });
    node.work(1, 600);
    await node.settled();
    await node.stop();
    appendWorkload(node.log, 2, 3_000);
    begin({ schema: node.schema, log: node.log, held: 100 });
    node.replayed.first = 900;
    node.replayed.snapshotsAt.push(1_000);
    await eventually('it is rebuilt', () => node.status('resource')?.version !== 1);
    // The old history table holds the only copy of its rows, so an operator has to give them up.
    await eventually('history reports the rows that it would lose', () =>
      node.status('history')?.failure?.message.match(/would lose \d+ history rows/),
    );
    expect(node.status('history')).toMatchObject({ version: 1, state: 'detached' });
    const { jobs } = node.projections;
    const job = await eventually('the rebuild starts', () =>
      jobs.rebuild('history', { ...fromLog, source: 'snapshot' }),
    );
    expect(await node.finished(job)).toMatchObject({ state: 'done' });
    await node.proven();
    const [begun] = await node.sql(
      `SELECT kind, record_id AS id FROM history WHERE type = 'HistoryBegins' LIMIT 1`,
    );
    const since = new Date(0).toISOString();
    await expect(node.query('ChangedSince', { params: { ...begun, since } })).rejects.toMatchObject(
      {
        code: 'POSITION_COMPACTED',
      },
    );
  });
});

/**
 * Returns all projections, with a `resource` handler that throws for each change that `refuses`
 * selects. If `isFold` is true, the handler has no `rowsOf`, so a version that lacks a parked
 * change can be activated.
 */
function refusing(
  policy: FailurePolicy,
  refuses: (change: CommittedEvent) => boolean,
  isFold = false,
): readonly ProjectionDefinition[] {
  return allDefinitions().map((definition) => {
    if (definition.name !== 'resource') return definition;
    const { handler } = definition;
    const handle = (change: CommittedEvent, rows: RowSink): void => {
      if (refuses(change)) throw new Error(`will not have ${change.id}`);
      handler.handle(change, rows);
    };
    const rowsOf = isFold ? undefined : handler.rowsOf?.bind(handler);
    return { ...definition, onFailure: policy, handler: { handle, ...(rowsOf && { rowsOf }) } };
  });
}

describe('an operator', () => {
  it('can pause one projection and resume it', async () => {
    begin();
    node.work(1, 300);
    await node.settled();
    await node.projections.pause('resource');
    node.work(2, 300);
    await node.becomes('history', { lagEntries: 0 });
    expect(node.status('resource')).toMatchObject({ state: 'paused' });
    expect(node.status('resource')?.lagEntries).toBeGreaterThan(0);
    await eventually('its age is told', () => (node.status('resource')?.lagMs ?? 0) > 0);
    expect(node.status('history')).toMatchObject({ lagMs: 0 });
    expect(await node.projections.resume('resource')).toBe(true);
    expect(await node.projections.resume('resource')).toBe(false);
    await node.proven();
  });
});

describe('a handler that fails', () => {
  it('halts its projection before that entry, and no other', async () => {
    let isBroken = true;
    const definitions = refusing('halt', ({ id }) => isBroken && id === 'acme/bad');
    begin({ definitions });
    node.work(1, 300);
    await node.settled();
    node.log.append(asPartitionId(1), assigned('acme', 'bad', 'node-1'));
    node.work(2, 300);
    await node.becomes('resource', { state: 'halted' });
    await node.becomes('history', { lagEntries: 0 });
    expect(node.status('resource')?.reason).toContain('will not have acme/bad');
    expect(node.status('resource')?.lagEntries).toBeGreaterThan(0);
    // A reader that waits for one view does not wait for the others.
    const position = `m1.abc.1.${node.log.head(asPartitionId(1))}`;
    const waits = (more: string) => node.sql(`SELECT wait_for('${position}', ${more}) AS held`);
    expect(await waits("'10 ms'")).toEqual([{ held: false }]);
    expect(await waits("'10 ms', 'resource'")).toEqual([{ held: false }]);
    expect(await waits("'1 hour', 'tenant'")).toEqual([{ held: true }]);
    expect(await waits("'1 hour', 'change'")).toEqual([{ held: true }]);
    await expect(waits("'10 ms', 'tenants'")).rejects.toThrow('no tables are called tenants');
    isBroken = false;
    expect(await node.projections.resume('resource')).toBe(true);
    await node.proven();
  });

  it('parks that record and its later changes in order, until they are retried', async () => {
    let isBroken = true;
    const definitions = refusing('park', ({ id }) => isBroken && id === 'acme/bad');
    begin({ definitions });
    node.log.append(asPartitionId(1), assigned('acme', 'bad', 'node-1'));
    node.log.append(asPartitionId(1), assigned('acme', 'good', 'node-1'));
    node.log.append(asPartitionId(1), assigned('acme', 'bad', 'node-2'));
    node.catchUp();
    await node.settled();
    const letters = await node.projections.letters.list(10);
    expect(letters.map((letter) => [letter.index, letter.recordKey])).toEqual([
      [1, 'acme/bad'],
      [3, 'acme/bad'],
    ]);
    expect(await node.sql('SELECT resource_id FROM resource')).toEqual([{ resource_id: 'good' }]);
    await expect(node.projections.letters.retry(letters[0]!, 'me')).rejects.toThrow(
      'will not have',
    );
    await again({ definitions });
    node.log.append(asPartitionId(1), assigned('acme', 'bad', 'node-3'));
    node.catchUp();
    await node.settled();
    isBroken = false;
    expect(await node.projections.letters.retry(letters[0]!, 'me')).toBe(3);
    expect(await node.projections.letters.list(10)).toEqual([]);
    expect(await node.projections.letters.list(10, 'retried')).toMatchObject([
      { decidedBy: 'me' },
      {},
      {},
    ]);
    await node.proven();
  });

  describe('on one state of a record', () => {
    const to = (place: string): void => {
      node.log.append(asPartitionId(1), assigned('acme', 'bad', place));
      node.catchUp();
    };
    /** True if the record is in the failing state either before or after the change. */
    const isPoison = ({ id: key, before, after }: CommittedEvent): boolean =>
      key === 'acme/bad' && [before, after].some((state) => state?.value['node'] === 'poison');
    const differences = async () => {
      const { report } = await node.finished(await node.projections.jobs.verify('resource'));
      return (report as { verification: VerificationReport }).verification.differences;
    };
    const shows = (place: string): Promise<unknown> =>
      eventually(`the row says ${place}`, async () => {
        const rows = await node.sql('SELECT node FROM resource');
        return rows.length === 1 && rows[0]?.['node'] === place;
      });

    it('continues once that change is skipped, even after a restart', async () => {
      const definitions = refusing('park', isPoison);
      begin({ definitions });
      to('node-1');
      await node.settled();
      to('poison');
      await node.settled();
      const { letters } = node.projections;
      const [letter] = await letters.list(10);
      expect(await letters.skip(letter!, 'me')).toBe(true);
      expect(await letters.skip(letter!, 'me')).toBe(false);
      expect(await differences()).toMatchObject([{ difference: 'changed' }]);
      await again({ definitions });
      await node.settled();
      to('node-2');
      await shows('node-2');
      expect(await node.projections.letters.list(10)).toEqual([]);
      to('node-3');
      await node.settled();
      expect(await node.sql('SELECT node FROM resource')).toEqual([{ node: 'node-3' }]);
      expect(await node.projections.letters.list(10, 'retried')).toHaveLength(1);
      await node.proven();
    });

    it('retries the changes that waited behind a skipped one, up to the next failure', async () => {
      begin({ definitions: refusing('park', isPoison) });
      for (const place of ['poison', 'node-1', 'poison', 'node-2']) to(place);
      await node.settled();
      const { letters } = node.projections;
      const [first] = await letters.list(10);
      expect(await letters.skip(first!, 'me')).toBe(true);
      const refused = await eventually('the next ones are refused together', async () => {
        const waiting = await letters.list(10);
        return waiting.every(({ reason }) => reason.includes('will not have')) && waiting;
      });
      expect(refused.map(({ index }) => index)).toEqual([2, 3, 4]);
      for (const letter of refused.slice(0, 2)) await letters.skip(letter, 'me');
      await shows('node-2');
      await node.proven();
    });
  });
});

describe('a record that is parked', () => {
  let isBroken: boolean;

  const assign = async (to: string): Promise<void> => {
    node.log.append(asPartitionId(1), assigned('acme', 'bad', to));
    node.catchUp();
    await node.settled();
  };

  const definitions = () => refusing('park', ({ id }) => isBroken && id === 'acme/bad', true);

  /** Starts a node on which the `resource` projection has parked the record's first change. */
  async function parked(): Promise<void> {
    isBroken = true;
    begin({ definitions: definitions() });
    await assign('node-1');
    expect(await waiting(1)).toEqual([1]);
  }

  const lettersOf = async (version: number) =>
    (await node.projections.letters.list(10)).filter((letter) => letter.version === version);
  const waiting = async (version: number): Promise<number[]> =>
    (await lettersOf(version)).map((letter) => letter.index);

  async function retried(version: number): Promise<void> {
    const [oldest] = await lettersOf(version);
    await node.projections.letters.retry(oldest!, 'me');
    expect(await node.sql('SELECT node FROM resource')).toEqual([{ node: 'node-3' }]);
    await node.proven();
  }

  it('is retried only once when two nodes retry it concurrently', async () => {
    await parked();
    const { schema, log } = node;
    const beside = { schema, log, definitions: definitions(), node: 'n2', leaderOf: () => 'n1' };
    const second = new ProjectedNode({ url: database.url, ...beside });
    await second.settled();
    isBroken = false;
    const [letter] = await lettersOf(1);
    const told = [node, second].map(({ projections }) => projections.letters.retry(letter!, 'me'));
    expect((await Promise.all(told)).sort()).toEqual([0, 1]);
    await second.stop();
    await node.proven();
  });

  it('stays parked in a version that a rollback reactivates', async () => {
    await parked();
    isBroken = false;
    const { jobs } = node.projections;
    expect(await node.finished(await jobs.rebuild('resource', fromLog))).toMatchObject({
      state: 'done',
      version: 2,
    });
    await assign('node-2');
    expect(await node.finished(await jobs.rollback('resource'))).toMatchObject({ state: 'done' });
    await assign('node-3');
    expect(await waiting(1)).toEqual([1, 2, 3]);
    await retried(1);
  });

  it('stays parked in a rebuilt version that is activated later', async () => {
    await parked();
    const { jobs } = node.projections;
    const job = await jobs.rebuild('resource', { ...fromLog, activate: false });
    expect(await node.finished(job)).toMatchObject({ state: 'ready', version: 2 });
    isBroken = false;
    await assign('node-2');
    expect(await node.finished(await jobs.activate('resource'))).toMatchObject({ state: 'done' });
    await assign('node-3');
    expect(await waiting(2)).toEqual([1, 2, 3]);
    await retried(2);
  });

  it('is deleted with its version, and does not affect a new version with the same number', async () => {
    await parked();
    const { jobs } = node.projections;
    const job = await jobs.rebuild('resource', { ...fromLog, activate: false });
    await node.finished(job);
    expect(await waiting(2)).toEqual([1]);
    await jobs.cancel(job.jobId);
    expect(await waiting(2)).toEqual([]);
    isBroken = false;
    await node.finished(await jobs.rebuild('resource', fromLog));
    expect(node.status('resource')).toMatchObject({ version: 2 });
    await assign('node-3');
    expect(await waiting(2)).toEqual([]);
    expect(await node.sql('SELECT node FROM resource')).toEqual([{ node: 'node-3' }]);
    await node.proven();
  });
});
