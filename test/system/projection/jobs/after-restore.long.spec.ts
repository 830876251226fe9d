import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { asPartitionId } from '@metad/foundation';
import { KnownKinds } from '../../../../src/consensus/state/known-kinds.js';
import { applyTestKind } from '../../../../src/consensus/kinds/testing/applied.js';
import { eventually, patienceMs } from '../../../fixtures/eventually.js';
import { AppliedLog, appendWorkload, assigned } from '../../../fixtures/projection/applied-log.js';
import { fromLog, ProjectedNode } from '../../../fixtures/projection/projected-node.js';
import { openTestDatabase, type TestDatabase } from '../../../fixtures/test-database.js';

// A restored cluster takes over the schema that the lost history has written.

const one = asPartitionId(1);
/** Number of log entries that the restore keeps. The rows do not fit into one chunk. */
const kept = 2_300;

let database: TestDatabase;
let node: ProjectedNode;

beforeAll(async () => {
  database = await openTestDatabase();
});
afterAll(() => database.close());
afterEach(() => node.dispose());

function logOf(entries: number): AppliedLog {
  const log = new AppliedLog([one]);
  appendWorkload(log, 1, entries);
  return log;
}

async function begin(log: AppliedLog, kinds = new KnownKinds()): Promise<void> {
  node = new ProjectedNode({ url: database.url, log, kinds, incarnation: 'old' });
  await node.settled();
}

/** Continues as a new incarnation whose log has the first `entries` entries and a restore marker. */
async function restore(entries: number, hasArchive: boolean, kinds = new KnownKinds()) {
  await node.stop();
  const log = logOf(entries);
  log.append(one);
  log.append(one, assigned('acme', 'after-restore', 'node-1'));
  const incarnations = { incarnation: 'new', former: ['old'] };
  const { schema } = node;
  node = new ProjectedNode({ url: database.url, schema, log, kinds, held: 1, ...incarnations });
  node.replayed.snapshotsAt.push(entries + 1);
  if (!hasArchive) node.replayed.first = entries + 2;
  await eventually('only tables of the new incarnation are live', async () => {
    const foreign = await node.sql(`SELECT FROM checkpoint WHERE incarnation <> 'new'`);
    return foreign.length === 0;
  });
  await node.proven();
}

const rowsOf = (table: string, where = 'true') =>
  node.sql(`SELECT valid_from_index::int, record_id, type, version, record::text, command_id
    FROM ${table} WHERE ${where} ORDER BY 1, 2`);

const historyTables = () =>
  node.sql(`SELECT tablename FROM pg_tables
    WHERE schemaname = current_schema() AND tablename ~ '^history_v'`);

describe('the history after a restore', () => {
  it.each([true, false])('loses no row (the archive survives: %s)', async (hasArchive) => {
    await begin(logOf(kept + 50));
    const earlier = await rowsOf('history', `valid_from_index <= ${kept}`);
    const later = await rowsOf('history', `valid_from_index > ${kept}`);
    await restore(kept, hasArchive);
    expect(await rowsOf('history')).toEqual([
      ...earlier,
      expect.objectContaining({ record_id: 'acme/after-restore' }),
    ]);
    expect(await rowsOf('history__retained', `incarnation = 'old'`)).toEqual(later);
    expect(await historyTables()).toHaveLength(1);
    expect(node.troubles.join()).toContain(`${later.length} history rows that the new table lacks`);
  });

  it('retains the old rows separately if they do not lead to the restored records', async () => {
    await begin(logOf(200));
    const before = await rowsOf('history');
    await restore(300, false);
    expect(await rowsOf('history__retained')).toEqual(before);
    expect(await rowsOf('history', `type <> 'HistoryBegins'`)).toHaveLength(1);
  });

  it('keeps the old table if its rows cannot be retained', async () => {
    await begin(logOf(200));
    const before = await rowsOf('history');
    await node.sql('CREATE TABLE history__retained (blocked integer)');
    await restore(100, true);
    expect(await rowsOf('history_v1')).toEqual(before);
    await expect(node.projections.jobs.rollback('history')).rejects.toThrow('no previous version');
    await node.sql('DROP TABLE history__retained');
    await node.finished(await node.projections.jobs.rebuild('history', fromLog));
    expect(await rowsOf('history__retained')).toEqual(
      before.filter((row) => Number(row['valid_from_index']) > 100),
    );
  });
});

describe('a rebuild of the history', () => {
  it('retains the rows that a rollback has left in the previous table', async () => {
    await begin(logOf(200));
    const before = await rowsOf('history', 'valid_from_index <= 100');
    const { jobs } = node.projections;
    const fromSnapshot = { ...fromLog, source: 'snapshot' } as const;
    const run = async (start: () => ReturnType<typeof jobs.rollback>) => {
      await eventually('no job runs', () => !jobs.isBusy('history'));
      expect(await node.finished(await start())).toMatchObject({ state: 'done' });
    };
    node.replayed.snapshotsAt.push(100);
    await run(() => jobs.rebuild('history', fromSnapshot));
    await run(() => jobs.rebuild('history', fromLog));
    await run(() => jobs.rollback('history'));
    await run(() => jobs.rebuild('history', fromSnapshot));
    expect(await rowsOf('history__retained')).toEqual(before);
  });
});

describe('the kinds of the lost history', () => {
  const kind = (name: string, fields = {}) => ({ kind: name, about: name, key: ['name'], fields });

  it('are removed from SQL, so that wait_for accepts new positions', async () => {
    const [lost, restored] = [new KnownKinds(), new KnownKinds()];
    for (const kinds of [lost, restored]) applyTestKind(kinds, kind('pool'));
    applyTestKind(lost, kind('pool', { size: { type: 'integer', optional: true } }));
    applyTestKind(lost, kind('rack'));
    await begin(logOf(50), lost);
    await eventually('the kinds are shown', () => node.projections.shows(lost.now, patienceMs));
    const ready = await node.projections.jobs.rebuild('resource', { ...fromLog, activate: false });
    await node.finished(ready);

    await restore(40, true, restored);
    expect(await node.sql(`SELECT to_regclass('rack') AS rack`)).toEqual([{ rack: null }]);
    expect(await node.sql('SELECT name FROM pool')).toEqual([]);
    const position = `m1.new.1.${node.log.head(one)}`;
    const [waited] = await node.sql(`SELECT wait_for('${position}', ${patienceMs}) AS held`);
    expect(waited).toEqual({ held: true });
    await expect(node.projections.jobs.activate('resource')).rejects.toThrow('no version');
  });
});
