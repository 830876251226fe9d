import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { ProjectionDefinition, ProjectionTableDefinition } from '@metad/projection';
import {
  AppliedLog,
  appendWorkload,
  partitionsUpTo,
} from '../../../fixtures/projection/applied-log.js';
import { eventually } from '../../../fixtures/eventually.js';
import {
  ProjectedNode,
  type ProjectedNodeOptions,
} from '../../../fixtures/projection/projected-node.js';
import { allDefinitions, schemaName } from '../../../fixtures/projection/projection-schema.js';
import { openTestDatabase, type TestDatabase } from '../../../fixtures/test-database.js';

// Tests how nodes that share a schema coordinate through the schema itself.

let postgres: TestDatabase;
let schema: string;
let log: AppliedLog;
let nodes: ProjectedNode[];

beforeAll(async () => {
  postgres = await openTestDatabase();
});
afterAll(() => postgres.close());

beforeEach(() => {
  schema = schemaName();
  log = new AppliedLog(partitionsUpTo(3));
  nodes = [];
});
afterEach(async () => {
  await Promise.all(nodes.map((node) => node.stop()));
  await nodes[0]?.dispose();
});

/**
 * Starts a node. n1 leads partition 1, n2 leads partition 2, and partition 3's leader is absent.
 */
function begin(node: string, options: Partial<ProjectedNodeOptions> = {}): ProjectedNode {
  const leaderOf = (partition: number): string => `n${partition}`;
  const made = new ProjectedNode({ url: postgres.url, schema, log, node, leaderOf, ...options });
  nodes.push(made);
  return made;
}

function work(seed: number): void {
  appendWorkload(log, seed, 300);
  for (const node of nodes) node.catchUp();
}

/** Returns the projections of a later release, in which tenants have no secondary index. */
const later = (): readonly ProjectionDefinition[] =>
  allDefinitions().map((definition) => {
    if (definition.name !== 'tenant') return definition;
    const { handler } = definition;
    const tables = definition.tables.map((table) => ({ ...table, filters: [] }));
    const laterOf = (table: ProjectionTableDefinition) =>
      tables.find(({ name }) => name === table.name) ?? table;
    return {
      ...definition,
      tables,
      handler: {
        handle: (event, sink) =>
          handler.handle(event, {
            replace: (table, before, after) => sink.replace(laterOf(table), before, after),
            append: (table, row) => sink.append(laterOf(table), row),
          }),
        rowsOf: (record) =>
          (handler.rowsOf?.(record) ?? []).map(({ table, rows }) => ({
            table: laterOf(table),
            rows,
          })),
      },
    };
  });

describe('nodes that share a schema', () => {
  it('write the rows of partitions whose leader is absent', async () => {
    const [first, second] = [begin('n1'), begin('n2')];
    work(1);
    await first.proven();
    await second.proven();
    expect(first.projections.schema()).toEqual({ schema, nodes: ['n1', 'n2'] });
    const id = await eventually('the id of the schema', () => first.projections.schemaId);
    await eventually('the same id on n2', () => second.projections.schemaId === id);
    await second.stop();
    work(2);
    await first.proven();
  });

  it('all pause and resume a projection when an operator asks one of them', async () => {
    const [first, second] = [begin('n1'), begin('n2')];
    work(1);
    await first.settled();
    await first.projections.pause('resource');
    await second.becomes('resource', { state: 'paused' });
    work(2);
    expect(await second.projections.resume('resource')).toBe(true);
    await first.becomes('resource', { state: 'live' });
    await first.proven();
  });

  it('keep the tables of the earlier release until its last node has stopped', async () => {
    const earlier = begin('n1');
    work(1);
    await earlier.settled();
    const next = begin('n2', { definitions: later() });
    await next.becomes('tenant', { state: 'detached' });
    work(2);
    await earlier.proven();
    const position = { consistency: 'any' } as const;
    const [there, here] = await Promise.all(
      [earlier, next].map((node) => node.query('ListResources', position)),
    );
    expect(here?.items).toEqual(there?.items);
    expect(next.status('tenant')).toMatchObject({ version: 1 });
    await earlier.stop();
    work(3);
    await next.becomes('tenant', { state: 'live', version: 2 });
    await next.proven();
  });
});

describe('a slow node that is the first by name', () => {
  let slow: string[];
  /** The nodes that have written rows. */
  let writers: Set<string>;
  let leader: string | null;

  beforeEach(async () => {
    [slow, writers, leader] = [['n1'], new Set(), 'n3'];
    for (const node of ['n1', 'n2', 'n3']) {
      const override = () => ({
        mayLead: (one: string) => !slow.includes(one),
        onWritten: () => writers.add(node),
      });
      begin(node, { leaderOf: () => leader, override });
    }
    await Promise.all(nodes.map((node) => node.settled()));
    await eventually('every node knows the others', () =>
      nodes.every((node) => node.projections.schema().nodes.length === 3),
    );
  });

  /**
   * Appends entries until `node` alone writes their rows. One attempt is not enough, because the nodes
   * may disagree while a heartbeat is late.
   */
  const becomesOnlyWriter = (node: string) =>
    eventually(`${node} is the only writer`, async () => {
      writers.clear();
      appendWorkload(log, log.head(log.partitions[0]), 30);
      for (const one of nodes) one.catchUp();
      await Promise.all(nodes.map((one) => one.settled()));
      expect([...writers]).toEqual([node]);
      return true;
    });

  it.each([
    ['there is no leader, as during a transfer', null],
    ['the leader does not write the schema', 'absent'],
  ])('leaves the rows to another node if %s', async (_, next) => {
    leader = next;
    await becomesOnlyWriter('n2');
    slow = [];
    await becomesOnlyWriter('n1');
  });

  it('writes the rows if it leads, or if all nodes are slow', async () => {
    leader = 'n1';
    await becomesOnlyWriter('n1');
    [leader, slow] = [null, ['n1', 'n2', 'n3']];
    await becomesOnlyWriter('n1');
  });
});

describe('a schema that another cluster adopts', () => {
  it('is no longer used by the cluster that owned it', async () => {
    const first = begin('n1');
    work(1);
    await first.settled();
    const taking = begin('n1', { incarnation: 'def', log: new AppliedLog(partitionsUpTo(3)) });
    await eventually('it is refused', () => taking.troubles.length > 0);
    await taking.projections.adopt();
    await eventually('it lets go', () => first.troubles.join().includes('schema adopt'));
    await expect(first.query('ListResources')).rejects.toMatchObject({ code: 'RESTORING' });
    appendWorkload(taking.log, 5, 200);
    taking.catchUp();
    await taking.proven();
  });
});
