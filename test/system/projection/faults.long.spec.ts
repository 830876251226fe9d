import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import type { CommittedEvent } from '@metad/eventsourcing';
import { asPartitionId } from '@metad/foundation';
import type { ProjectionDefinition, RowSink } from '@metad/projection';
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

/** Returns all projections, with a `resource` handler that throws for the changes that `refuses` selects. */
function refusing(refuses: (change: CommittedEvent) => boolean): readonly ProjectionDefinition[] {
  return allDefinitions().map((definition) => {
    if (definition.name !== 'resource') return definition;
    const { handler } = definition;
    const handle = (change: CommittedEvent, rows: RowSink): void => {
      if (refuses(change)) throw new Error(`will not have ${change.id}`);
      handler.handle(change, rows);
    };
    const rowsOf = handler.rowsOf?.bind(handler);
    return { ...definition, handler: { handle, ...(rowsOf && { rowsOf }) } };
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
    const definitions = refusing(({ id }) => isBroken && id === 'acme/bad');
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
});
