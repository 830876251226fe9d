import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { hashErasureScope, NO_ERASURES } from '@metad/state-machine';
import { eventually } from '../../../../fixtures/eventually.js';
import { tablesHolding } from '../../../../fixtures/marked-value.js';
import { AppliedLog, partitionsUpTo, placed } from '../../../../fixtures/projection/applied-log.js';
import { ProjectedNode } from '../../../../fixtures/projection/projected-node.js';
import { openTestDatabase, type TestDatabase } from '../../../../fixtures/test-database.js';

// The incarnation `old` has two partitions. Its backup has the first entry of each.

const timeOf = (index) => 1_790_000_000_000 + index * 10;
const ENDED = {
  incarnation: 'old',
  at: timeOf(100),
  restoredUntil: timeOf(2),
  lastIndexes: [1, 1, 1],
  erasureIndexes: [0, 0, 0],
  keepsHistory: true,
};
const target = { namespace: 'prod', kind: 'tenant', key: 'later2' };

let database: TestDatabase;
let node: ProjectedNode;

/** Returns logs that place the named tenants. Null stands for an empty entry. */
function logOf(...partitions) {
  const log = new AppliedLog(partitionsUpTo(partitions.length));
  for (const [at, names] of partitions.entries())
    for (const name of names) log.append(at + 1, ...(name ? [placed(name, 'eu')] : []));
  return log;
}

beforeAll(async () => {
  database = await openTestDatabase();
});
afterAll(() => database.close());
beforeEach(async () => {
  const log = logOf(['first1', 'later1'], ['first2', 'later2']);
  node = new ProjectedNode({ url: database.url, log, incarnation: 'old' });
  await node.settled();
  await node.stop();
});
afterEach(() => node.dispose());

async function restore(formerLayouts, options = {}) {
  const { log = logOf([null]), former = ['old'], erasures = NO_ERASURES, prepare } = options;
  const { forks } = options;
  const history = () => ({ clusterId: 'test', incarnation: 'new', former, formerLayouts, forks });
  const override = () => ({ history, erasures: async () => erasures });
  const { schema } = node;
  node = new ProjectedNode({
    url: database.url,
    schema,
    log,
    incarnation: 'new',
    held: 1,
    override,
  });
  prepare?.(node.replayed);
  await node.becomes('history', { version: 2 });
  await eventually('the rebuild has ended', () => !node.projections.jobs.isBusy('history'));
}

const retained = async () =>
  (await node.sql('SELECT * FROM history__retained ORDER BY incarnation, record_id')).map(
    (row) => `${row.incarnation} ${row.record_id}`,
  );
const LATER = ['old later1', 'old later2'];

const retainEarlier = (id) =>
  node.sql(`CREATE TABLE history__retained AS
    SELECT 'older'::text AS incarnation, * FROM history_v1 WHERE record_id = '${id}'`);

const targetDisappears = () =>
  eventually('no table holds the erased record', async () => {
    expect(await tablesHolding(database.url, node.schema, target.key)).toEqual([]);
    return true;
  });

/** Starts the log of partition 1 after a snapshot. */
const startAfter = (index) => (replayed) => {
  replayed.snapshotsAt.push(index);
  replayed.first = index + 1;
};

describe('a history table of a former layout', () => {
  it('leaves only its rows after the backup, under its own incarnation', async () => {
    await restore([ENDED], { log: logOf([null], [null], [null]) });
    expect(await retained()).toEqual(LATER);
  });

  it('is compared with its own restore point after further restores and changes', async () => {
    const next = { ...ENDED, lastIndexes: [9, 9, 9] };
    const layouts = [
      { ...next, incarnation: 'b', forks: [ENDED] },
      { ...next, incarnation: 'c' },
    ];
    await restore(layouts, { former: ['old', 'b', 'c', 'd'] });
    expect(await retained()).toEqual(LATER);
  });

  it('leaves those rows after --drop-history too, until the next trim', async () => {
    await retainEarlier('first2');
    await restore([{ ...ENDED, keepsHistory: false }], {
      log: logOf([null, null]),
      prepare: ({ horizons }) => horizons.set(1, { index: 1, at: ENDED.at }),
    });
    await eventually('the earlier row has ended', async () => (await retained()).length < 3);
    expect(await retained()).toEqual(LATER);
    node.replayed.horizons.set(1, { index: 2, at: ENDED.at + 1 });
    await eventually('all rows are trimmed', async () => (await retained()).length === 0);
  });

  it.each([
    ['is known', [ENDED], ['first1', null, null]],
    ['was abandoned', [], [null, 'first1', 'later1', null, null]],
  ])('is not inherited if the layout %s', async (_, layouts, names) => {
    await node.sql(
      `UPDATE history_v1 SET created_at = created_at + ${names.indexOf('first1') * 10}`,
    );
    await restore(layouts, { log: logOf(names), prepare: startAfter(names.length - 1) });
    expect(await node.sql('SELECT DISTINCT type FROM history')).toEqual([
      { type: 'HistoryBegins' },
    ]);
  });

  it('leaves only the changes that no partition has, if the layout was abandoned', async () => {
    await restore([], { log: logOf(['first2'], ['first1']) });
    expect(await retained()).toEqual(LATER);
  });
});

describe('an erasure in another partition', () => {
  it('reaches a table that could not be retained, and the results of its jobs', async () => {
    await retainEarlier('later2');
    const report = { verification: { differences: [{ partition: 2, key: [target.key] }] } };
    await node.sql(`ALTER TABLE history__retained ADD CHECK (incarnation = 'older');
      INSERT INTO projection_job (job_id, node, kind, projection, state, finished_at, report)
      VALUES ('j', 'n1', 'verify', 'tenant', 'done', now(), '${JSON.stringify(report)}')`);
    await restore([ENDED]);
    node.log.erase(1, target);
    node.catchUp();
    await targetDisappears();
    expect(await node.sql('SELECT FROM history_v1')).toHaveLength(3);
  });

  it.each(['history_v1', 'history__retained'])(
    'is repeated in an older copy of %s',
    async (table) => {
      if (table === 'history__retained') {
        await retainEarlier('later2');
        await node.sql(`DELETE FROM history_v1 WHERE record_id = 'later2'`);
      }
      const erasures = { ...NO_ERASURES, items: [{ hash: hashErasureScope(target), index: 1 }] };
      await restore([ENDED], { erasures, former: ['older', 'old'] });
      await targetDisappears();
      expect(await retained()).toEqual(['old later1']);
    },
  );

  it('is completed if the change has interrupted it', async () => {
    await retainEarlier('later2');
    await node.sql(`DELETE FROM history_v1 WHERE record_id = 'later2';
      INSERT INTO erasure__log VALUES ('old', 2, 1, 'tenant', 'prod', 'later2')`);
    await restore([ENDED]);
    await targetDisappears();
  });

  it.each([
    [2, ['old later1', 'older first2']],
    [3, ['old later1']],
  ])(
    'at index %i ends the earlier retained rows only if the database has missed it',
    async (index, rows) => {
      await retainEarlier('first2');
      await restore([{ ...ENDED, lastIndexes: [1, 1, 3], erasureIndexes: [0, 0, index] }]);
      expect(await retained()).toEqual(rows);
      expect(node.troubles.join().includes('has missed an erasure')).toBe(index === 3);
    },
  );
});

describe('an erasure in the restored log', () => {
  it.each([
    ['precedes the backup spares', 1, ['old first2', ...LATER]],
    ['follows the restore deletes', 0, ['old first2', 'old later1']],
  ])('that %s the rows after the backup', async (_, lastIndex, rows) => {
    const log = logOf(['first1'], []);
    log.erase(2, target);
    await restore([], { log, forks: [{ incarnation: 'old', lastIndexes: [1, 1, lastIndex] }] });
    await eventually('the erasure is complete', async () => {
      return (await node.sql('SELECT FROM erasure__log WHERE namespace IS NULL')).length === 1;
    });
    expect(await retained()).toEqual(rows);
  });
});
