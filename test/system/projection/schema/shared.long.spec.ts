import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  it,
  jest,
} from '@jest/globals';
import { formatMultiPartitionPosition, parseLogPosition } from '@metad/contract';
import { seededRandom, type PartitionId } from '@metad/foundation';
import type { SharedTableChangeHint, SharedTableHintBroadcaster } from '@metad/projection';
import {
  AppliedLog,
  appendWorkload,
  partitionsUpTo,
} from '../../../fixtures/projection/applied-log.js';
import { KnownKinds } from '../../../../src/consensus/state/known-kinds.js';
import { eventually, patienceMs, pause } from '../../../fixtures/eventually.js';
import { ProjectedNode } from '../../../fixtures/projection/projected-node.js';
import { schemaName } from '../../../fixtures/projection/projection-schema.js';
import { testSeed } from '../../../fixtures/share.js';
import { openTestDatabase, type TestDatabase } from '../../../fixtures/test-database.js';

// Three nodes write one schema from the same log. Leadership keeps changing and the nodes disagree
// about it, but the rows must still equal the fold of the log.

const random = seededRandom(testSeed);
const NAMES = ['n1', 'n2', 'n3'];

let postgres: TestDatabase;
let log: AppliedLog;
let nodes: ProjectedNode[];
let kinds: KnownKinds;
/** True if `node` believes that it leads `partition`. */
let isLeader: (node: string, partition: PartitionId) => boolean;

beforeAll(async () => {
  postgres = await openTestDatabase();
});
afterAll(() => postgres.close());

const pool = { kind: 'gpu-pool', about: 'Pools', key: ['pool'], fields: {}, indexes: [] };

/** Hints between the nodes. Half of them are dropped at random. */
const listeners = new Set<(hint: SharedTableChangeHint) => void>();
const hints: SharedTableHintBroadcaster = {
  publish: (hint) => {
    if (random.below(2) === 0) return;
    for (const listener of listeners) setImmediate(() => listener(hint));
  },
  subscribe: (listener) => {
    listeners.add(listener);
    return () => listeners.delete(listener);
  },
};

beforeEach(() => {
  log = new AppliedLog(partitionsUpTo(4));
  isLeader = (node, partition) => node === NAMES[partition % 3];
  const schema = schemaName();
  kinds = new KnownKinds();
  nodes = NAMES.map((node) => {
    const leaderOf = (partition: PartitionId): string | null =>
      [node, ...NAMES].find((name) => isLeader(name, partition)) ?? null;
    return new ProjectedNode({ url: postgres.url, schema, log, node, leaderOf, hints, kinds });
  });
});
afterEach(async () => {
  await Promise.all(nodes.map((node) => node.stop()));
  await nodes[0]?.dispose();
});

/** Appends entries and lets the nodes apply them at slightly different times. */
async function work(seed: number, count: number, spread?: number): Promise<void> {
  appendWorkload(log, seed, count, spread);
  for (const node of nodes) {
    node.catchUp();
    await pause(random.below(10));
  }
}

const heads = (): string =>
  formatMultiPartitionPosition(
    'abc',
    log.partitions.map((partition) => [partition, log.head(partition)] as const),
  );

/** Lists at the latest position, and checks the rows against the position in the reply. */
async function listed(node: ProjectedNode): Promise<void> {
  const position = heads();
  const request = { consistency: 'session', position, limit: 1_000 } as const;
  const reply = await node.query('ListResources', request);
  const { indexes } = parseLogPosition(reply.position);
  for (const [partition, index] of parseLogPosition(position).indexes) {
    expect(indexes.get(partition)).toBeGreaterThanOrEqual(index);
  }
  const records = [...indexes].flatMap(([partition, index]) => [
    ...log.stateAt(partition, index, 'resource').records,
  ]);
  const expected = records.map(({ key, value }) => `${key} ${String(value['node'])}`);
  const rows = (reply.items ?? []).map(
    ({ id, data }) => `${String(id)} ${String((data as Row)['node'])}`,
  );
  expect(rows.sort()).toEqual(expected.sort());
}
type Row = Readonly<Record<string, unknown>>;

async function proven(): Promise<void> {
  for (const node of nodes) await node.proven();
  const logged = await Promise.all(log.partitions.map((one) => log.read(one, 0 as never, 1e9)));
  const changes = logged.flat().flatMap((entry) => entry.changes);
  expect(await nodes[0]?.sql('SELECT count(*)::int AS n FROM history')).toEqual([
    { n: changes.length },
  ]);
}

describe(`one schema for three nodes (METAD_SEED=${testSeed})`, () => {
  it('matches the log while leadership changes', async () => {
    for (let round = 0; round < 40; round += 1) {
      await work(round, 60);
      const shift = random.below(3);
      isLeader = (node, partition) => node === NAMES[(partition + shift) % 3];
    }
    await proven();
  });

  it('matches the log when every node acts as the leader of every partition', async () => {
    isLeader = () => true;
    for (let round = 0; round < 40; round += 1) await work(round, 60);
    await proven();
    expect(nodes.flatMap(({ troubles }) => troubles)).toEqual([]);
  });

  it('answers on every node with the rows up to the position in the reply', async () => {
    for (let round = 0; round < 10; round += 1) {
      await work(round, 40);
      const position = heads();
      const resources = [...log.records.values()].filter(({ kind }) => kind === 'resource');
      for (const node of nodes) {
        const request = { consistency: 'session', position, limit: 1_000 } as const;
        const reply = await eventually('an answer', () => node.query('ListResources', request));
        expect(reply.items).toHaveLength(resources.length);
        expect(parseLogPosition(reply.position)).toEqual(parseLogPosition(position));
      }
    }
  });

  it('can be listed without interruption while its versions are replaced and dropped', async () => {
    await work(0, 500, 200);
    await Promise.all(nodes.map((node) => node.settled()));
    let isOver = false;
    const lists = nodes.map(async (node) => {
      let count = 0;
      for (; !isOver; count += 1) await listed(node);
      return count;
    });
    const writes = (async () => {
      for (let round = 1; !isOver; round += 1) await work(round, 10, 200);
    })();
    void Promise.all(lists).catch(() => (isOver = true));
    for (let turn = 0; turn < 10; turn += 1) {
      const node = nodes[turn % 3] as ProjectedNode;
      const options = { source: 'log', throttle: null, activate: true } as const;
      // Without the comparison, the previous version is dropped instead of kept.
      const compareWithLive = turn % 2 === 0;
      const job = await eventually('a job begins', () =>
        node.projections.jobs.rebuild('resource', { ...options, compareWithLive }),
      );
      await Promise.race([node.finished(job), ...lists]);
      expect(await node.finished(job)).toMatchObject({ state: 'done', reason: null });
    }
    isOver = true;
    await writes;
    expect(Math.min(...(await Promise.all(lists)))).toBeGreaterThan(0);
    for (const node of nodes) await node.becomes('resource', { version: 11, state: 'live' });
    // A writer that is blocked by a slow switch reports a lock timeout (55P03) and retries.
    const troubles = nodes.flatMap((node) => node.troubles);
    expect(troubles.filter((one) => !one.startsWith('55P03'))).toEqual([]);
    await proven();
  });

  it('has the table of a kind on all nodes once one has filled it', async () => {
    await work(1, 100);
    await Promise.all(nodes.map((node) => node.settled()));
    for (const field of ['size', 'node']) {
      const written = { ...pool, fields: { ...pool.fields, [field]: { type: 'text' } } };
      const generation = kinds.now.generation + 1;
      const applied = { kind: pool.kind, written, generation, since: 1 };
      kinds.learn({ kinds: { generation, applied: [applied] } });
      const shown = nodes.map((node) => node.projections.shows({ generation }, patienceMs));
      expect(await Promise.all(shown)).toEqual([true, true, true]);
    }
  });

  it('builds the table of a kind once, even if a node is slow to start its own build', async () => {
    await Promise.all(nodes.map((node) => node.settled()));
    const delayedBuilds: (() => Promise<unknown>)[] = [];
    for (const node of nodes) {
      const { jobs } = node.projections;
      const rebuild = jobs.rebuild.bind(jobs);
      jest.spyOn(jobs, 'rebuild').mockImplementationOnce(
        (...args) =>
          new Promise((resolve) => {
            delayedBuilds.push(async () => {
              const started = rebuild(...args);
              resolve(started);
              return node.finished(await started);
            });
          }),
      );
    }
    const applied = [{ kind: pool.kind, written: pool, generation: 1, since: 1 }];
    kinds.learn({ kinds: { generation: 1, applied } });
    await eventually('every node has decided to build', () => delayedBuilds.length === 3);
    for (const build of delayedBuilds) await Promise.allSettled([build()]);
    for (const node of nodes) await node.becomes('gpu_pool', { state: 'live' });
    expect(
      await nodes[0]?.sql(
        `SELECT version, state FROM projection_job WHERE projection = 'gpu_pool'`,
      ),
    ).toEqual([{ version: 1, state: 'done' }]);
  });

  it('is rebuilt by one node, while the others write', async () => {
    await work(1, 500);
    await Promise.all(nodes.map((node) => node.settled()));
    const [first, second] = nodes as [ProjectedNode, ProjectedNode];
    const options = { throttle: 500, activate: true, compareWithLive: true } as const;
    const job = await first.projections.jobs.rebuild('resource', { source: 'log', ...options });
    const another = second.projections.jobs.rebuild('resource', { source: 'log', ...options });
    await expect(another).rejects.toMatchObject({ code: 'RULE_VIOLATED' });
    for (let round = 2; round < 8; round += 1) await work(round, 60);
    expect(await first.finished(job)).toMatchObject({ state: 'done' });
    await work(9, 60);
    for (const node of nodes) await node.becomes('resource', { version: 2, state: 'live' });
    await proven();
  });
});
