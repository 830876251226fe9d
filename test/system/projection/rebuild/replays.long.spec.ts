import { afterAll, afterEach, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { PgDatabase } from '@metad/projection';
import { PlacedLog, type PlacedNode } from '../../../fixtures/projection/placed-log.js';
import { fromLog, ProjectedNode } from '../../../fixtures/projection/projected-node.js';
import { openTestDatabase, type TestDatabase } from '../../../fixtures/test-database.js';

// One node writes the live tables. Another runs the rebuild job over the entry sources of a real
// node, so every replayed entry is replayed for the rebuild.

const bufferedEntries = 60;

let postgres: TestDatabase;
let cluster: PlacedLog;
let writer: ProjectedNode;
let rebuilder: ProjectedNode;
let seed = 0;

beforeAll(async () => {
  postgres = await openTestDatabase();
});
afterAll(() => postgres.close());
afterEach(async () => {
  jest.restoreAllMocks();
  await rebuilder.stop();
  await writer.dispose();
});

/** Stands for a long step, during which the nodes apply twice as many entries as they buffer. */
async function outgrowBuffer(): Promise<void> {
  for (let round = 0; round < 8; round += 1) {
    writer.work((seed += 1), bufferedEntries / 4);
    rebuilder.catchUp();
    for (const node of cluster.nodes) node.applyAll();
    await cluster.run(250);
  }
}

async function start(placed: PlacedNode): Promise<void> {
  const common = { url: postgres.url, log: cluster.log, leaderOf: () => 'n2' };
  writer = new ProjectedNode({ ...common, node: 'n2' });
  await writer.settled();
  rebuilder = new ProjectedNode({
    ...common,
    schema: writer.schema,
    node: placed.self,
    override: ({ source: localSource }) => ({
      source: placed.source,
      present: async (partition, kind) => {
        const records = await placed.source.currentRecords(partition, null, kind);
        await outgrowBuffer();
        return records;
      },
      placement: {
        localSource,
        isLocal: (partition) => placed.isLocal(partition),
        hasHistory: (partition) => placed.hasHistory(partition),
        isMoving: () => false,
        standIns: () => ['n2'],
      },
    }),
  });
  for (let round = 0; round < 5; round += 1) await outgrowBuffer();
  await writer.settled();
  await rebuilder.settled();
}

/** Makes each index and each scan of a table a long step. */
function prolongStatements(): void {
  const { transaction } = PgDatabase.prototype;
  jest.spyOn(PgDatabase.prototype, 'transaction').mockImplementation(function (
    this: PgDatabase,
    body,
    options,
  ) {
    const prolonged: typeof body = (session) =>
      body({
        ...session,
        run: async (statement) => {
          if (/^(CREATE INDEX "IDX|DECLARE)/.test(statement.text)) await outgrowBuffer();
          return session.run(statement);
        },
      });
    return transaction.call(this, prolonged, options);
  });
}

describe.each([
  ['holds every partition', 0],
  ['holds no partition', 3],
] as const)('a rebuild with long steps, on a node that %s', (_, position) => {
  it.each(['resource', 'history'])('replays no entry twice for %s', async (projection) => {
    cluster = new PlacedLog(3, bufferedEntries);
    const placed = cluster.nodes[position];
    await start(placed);
    prolongStatements();
    let entriesBeforeLoad = 0;
    jest.spyOn(placed.source, 'atOldestSnapshot').mockImplementation(async (partition) => {
      await outgrowBuffer();
      await writer.settled();
      await rebuilder.settled();
      entriesBeforeLoad += cluster.log.head(partition);
      return null;
    });

    const job = await rebuilder.projections.jobs.rebuild(projection, fromLog);

    expect(await rebuilder.finished(job)).toMatchObject({
      state: 'done',
      report: { equalsLive: true, verification: { equal: true } },
    });
    const total = (count: 'entries' | 'machines') =>
      cluster.nodes.reduce((sum, { replayed }) => sum + replayed[count], 0);
    expect(total('entries')).toBeLessThanOrEqual(entriesBeforeLoad);
    expect(total('machines')).toBe(cluster.log.partitions.length);
  });
});
