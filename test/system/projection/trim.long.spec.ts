import { afterAll, afterEach, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { asLogIndex, asPartitionId, seededRandom } from '@metad/foundation';
import { PgDatabase } from '@metad/projection';
import { KnownKinds } from '../../../src/consensus/state/known-kinds.js';
import { eventually } from '../../fixtures/eventually.js';
import { assigned, released } from '../../fixtures/projection/applied-log.js';
import { fromLog, ProjectedNode } from '../../fixtures/projection/projected-node.js';
import { openTestDatabase, type TestDatabase } from '../../fixtures/test-database.js';

const one = asPartitionId(1);

let database: TestDatabase;
let node: ProjectedNode;
let others: ProjectedNode[] = [];

beforeAll(async () => {
  database = await openTestDatabase();
});
afterAll(() => database.close());
afterEach(async () => {
  await Promise.all(others.map((other) => other.stop()));
  others = [];
  await node.dispose();
});

function begin(options = {}): void {
  node = new ProjectedNode({ url: database.url, partitions: 1, held: 50, ...options });
}

const head = () => node.log.head(one);
const timeAt = (index: number) => node.log.entryAt(one, asLogIndex(index)).time;

/** Moves the horizon, and removes the log up to it as the base keeper would. */
function moveHorizon(index: number, hasBase = true): void {
  for (const { replayed } of [node, ...others]) {
    replayed.horizons.set(one, { index, at: timeAt(index) });
    if (hasBase) replayed.snapshotsAt.push(index);
    replayed.first = Math.max(replayed.first, index + 1);
  }
}

async function trim(index: number, hasBase = true): Promise<void> {
  await node.settled();
  moveHorizon(index, hasBase);
  await trimmed(index);
}

const retentionFailures = () =>
  [node, ...others].flatMap(({ troubles }) => troubles.filter((one) => /failed to trim/.test(one)));

const trimmed = (index: number) =>
  eventually(`the history is trimmed through ${index}`, async () => {
    expect(retentionFailures()).toEqual([]);
    return (await node.projections.trimmedThrough(one)) >= index;
  });

async function rebuild(projection = 'history', options = {}) {
  await eventually('the previous job ends', () => !node.projections.jobs.isBusy(projection));
  return node.finished(await node.projections.jobs.rebuild(projection, { ...fromLog, ...options }));
}

const history = () =>
  node.sql('SELECT row_to_json(c)::text AS row FROM change c ORDER BY index, step, record_id');
const digest = () =>
  node.sql(`SELECT digest, row_count FROM checkpoint WHERE projection = 'history'`);
const horizons = () => node.sql('SELECT partition, index::integer, at FROM history_horizon');
const versions = (projection: string) =>
  node.sql(`SELECT state FROM projection_version WHERE projection = '${projection}'`);

async function expectRebuildToAgree(): Promise<void> {
  await node.proven();
  const before = [await history(), await digest(), await horizons()];
  const { state, reason, report } = await rebuild();
  expect({ state, reason, report }).toMatchObject({
    state: 'done',
    report: { equalsLive: true, lostHistoryRows: 0 },
  });
  expect([await history(), await digest(), await horizons()]).toEqual(before);
}

describe('trimmed history', () => {
  it.each([1, 2])('equals history rebuilt from the base (seed %i)', async (seed) => {
    begin();
    const { log } = node;
    const random = seededRandom(seed);
    const leaseUntil = (end) => ({ ttlMs: 1_000, end, endsAt: end, shownEnd: end });
    const withoutHistory = new Set<string>();
    const step = (): void => {
      const id = `r${random.below(60)}`;
      const before = log.records.get(`resource|prod|t/${id}`);
      const dice = random.below(20);
      if (dice < 3 && !before) {
        log.erase(one, { namespace: 'prod', kind: 'resource', key: `t/${id}` });
      } else if (dice < 12 && before?.lease) {
        const after = { ...before, lease: leaseUntil(before.lease.shownEnd + 500) };
        log.records.set(`resource|prod|t/${id}`, after);
        const prolonged = [{ ...after, type: 'LeaseProlonged', data: {}, before, after }];
        Object.assign(log.append(one), { prolonged });
      } else {
        const lease = random.below(3) === 0 ? leaseUntil(1_790_000_100_000) : null;
        const edit = { ...assigned('t', id, `a": \\\t${random.below(9)}`), lease };
        const edits =
          dice > 16 && before ? [released('t', id)] : dice === 16 ? [edit, edit] : [edit];
        if (random.below(40) === 0) withoutHistory.add(id);
        const { changes } = log.append(one, ...edits);
        for (const change of withoutHistory.has(id) ? changes : []) {
          Object.assign(change, { hasNoHistory: true });
          if (change.after) Object.assign(change.after, { hasNoHistory: true });
        }
      }
    };
    let horizon = 0;
    for (let round = 0; round < 4; round += 1) {
      for (let count = round === 0 ? 300 : 60; count > 0; count -= 1) step();
      node.catchUp();
      horizon = Math.max(horizon + 1, head() - random.below(40));
      await trim(horizon);
    }
    expect(await horizons()).toEqual([
      { partition: 1, index: horizon, at: new Date(timeAt(horizon)) },
    ]);
    expect(await node.sql(`SELECT DISTINCT type FROM change WHERE index <= ${horizon}`)).toEqual([
      { type: 'HistoryBegins' },
    ]);
    await expectRebuildToAgree();
  });

  it('equals rebuilt history if large records do not fit in one transaction', async () => {
    begin();
    const random = seededRandom(3);
    // PostgreSQL cannot compress random text, so the 200 rows take 6 MB.
    const text = () =>
      Array.from({ length: 6_000 }, () => random.below(36 ** 5).toString(36)).join('');
    for (let at = 0; at < 200; at += 1)
      node.log.append(one, assigned('t', `r${at % 3}`, 'n', { note: text() }));
    node.catchUp();
    await trim(head());
    expect(await node.sql('SELECT type FROM change')).toEqual(
      Array(3).fill({ type: 'HistoryBegins' }),
    );
    await expectRebuildToAgree();
  });

  it('lists a bounded number of records at a time if few entries have changed many', async () => {
    begin();
    for (let entry = 0; entry < 25; entry += 1) {
      const edits = Array.from({ length: 1_000 }, (_, at) => assigned('t', `r${entry}-${at}`, 'n'));
      node.log.append(one, ...edits);
    }
    node.catchUp();
    const run = jest.spyOn(PgDatabase.prototype, 'run');
    await trim(head());
    const lists = run.mock.results.filter((_, at) =>
      run.mock.calls[at][0].text.includes('AS key FROM'),
    );
    run.mockRestore();
    const results = await Promise.all(lists.map(({ value }) => value));
    expect(results.map(({ rows }) => rows.length)).toEqual([21_000, 4_000]);
    expect(await node.sql('SELECT type, count(*)::integer FROM change GROUP BY 1')).toEqual([
      { type: 'HistoryBegins', count: 25_000 },
    ]);
    await node.proven();
  });

  it.each([true, false])('handles the characters that COPY escapes (base: %s)', async (hasBase) => {
    begin();
    for (const text of ['\\N', 'a\tb\nc\rd\\', '\\t', 'é😀', '": ']) {
      for (const id of [text, 'shared']) node.log.append(one, assigned('t', id, text));
    }
    node.catchUp();
    await trim(head(), hasBase);
    if (!hasBase) node.replayed.snapshotsAt.push(head());
    expect(await node.sql('SELECT type FROM change')).toEqual(
      Array(6).fill({ type: 'HistoryBegins' }),
    );
    await expectRebuildToAgree();
  });

  it('stays readable and verifiable during a trim whose writer changes', async () => {
    let leader = 'n1';
    begin({ leaderOf: () => leader });
    const { schema, log } = node;
    const shared = { url: database.url, schema, log, node: 'n2', leaderOf: () => leader };
    others.push(new ProjectedNode(shared));
    for (let at = 0; at < 4_500; at += 1) log.append(one, assigned('t', 'busy', `n${at}`));
    node.work(4, 3_000, 2_000);
    others[0].catchUp();
    await node.settled();
    const horizon = head();
    const asOf = () =>
      node.sql(`SELECT count(*), md5(string_agg(record_id || version, ',' ORDER BY record_id))
        FROM record_as_of('resource', to_timestamp(${timeAt(horizon)} / 1000.0)) WHERE record IS NOT NULL`);
    const expected = await asOf();
    moveHorizon(horizon);
    await eventually('the horizon is published', async () => (await horizons()).length > 0);
    leader = 'n2';
    while ((await node.projections.trimmedThrough(one)) < horizon) {
      expect(await asOf()).toEqual(expected);
      node.work(5, 5);
      others[0].catchUp();
      const verified = await node.finished(await node.projections.jobs.verify('history'));
      expect(verified).toMatchObject({ state: 'done', reason: null });
      await eventually('the job ends', () => !node.projections.jobs.isBusy('history'));
    }
    expect(await asOf()).toEqual(expected);
    expect(retentionFailures()).toEqual([]);
    await expectRebuildToAgree();
  });

  it('is derived from the rows on a node that has no base', async () => {
    begin();
    node.work(6, 400, 50);
    await trim(300, false);
    node.replayed.snapshotsAt.push(300);
    await expectRebuildToAgree();
  });

  it('leaves the name history_horizon to a kind that has it', async () => {
    const kinds = new KnownKinds();
    const kind = 'history-horizon';
    const written = { kind, about: 'A kind of an earlier release', key: ['name'], fields: {} };
    kinds.learn({
      kinds: { generation: 1, applied: [{ kind, written, generation: 1, since: 1 }] },
    });
    begin({ kinds });
    node.log.append(one, { type: 'Put', kind, namespace: 'prod', key: 'a', value: { name: 'a' } });
    node.work(14, 20);
    await trim(10);
    expect(await node.sql('SELECT name FROM history_horizon')).toEqual([{ name: 'a' }]);
    expect(await node.sql('SELECT index::integer FROM history__horizon')).toEqual([{ index: 10 }]);
  });

  it('leaves no older rows in retired tables or in history__retained', async () => {
    begin();
    node.work(7, 400, 50);
    await node.settled();
    node.replayed.snapshotsAt.push(300);
    await rebuild('history', { source: 'snapshot', compareWithLive: false });
    await rebuild('history', { source: 'snapshot' });
    await rebuild('resource');
    const ready = await rebuild('tenant', { activate: false });
    const oldest = () => node.sql('SELECT min(valid_from_index)::integer FROM history__retained');
    expect(await oldest()).toEqual([{ min: expect.any(Number) }]);
    moveHorizon(200);
    await eventually('retained rows are trimmed', async () => (await oldest())[0].min > 200);
    node.work(8, 100, 50);
    await trim(450);
    expect(await oldest()).toEqual([{ min: null }]);
    await eventually('retired tables are dropped', async () => {
      for (const name of ['history', 'resource', 'tenant'])
        expect(await versions(name)).toEqual([{ state: 'live' }]);
      return (await node.projections.jobs.show(ready.jobId)).state === 'cancelled';
    });
  });
});

describe('a rebuild', () => {
  it.each(['history', 'resource'])(
    'of %s starts again when the horizon overtakes it',
    async (name) => {
      begin();
      node.work(9, 500, 50);
      await trim(100);
      const read = node.source.read.bind(node.source);
      node.source.read = (partition, after, most, reader) => {
        const { index } = node.source.horizon(one);
        if (reader?.readerType === 'rebuild' && after > index && index < 300)
          moveHorizon(after + 40);
        return read(partition, after, Math.min(most, 60), reader);
      };
      expect(await rebuild(name)).toMatchObject({ state: 'done', report: { equalsLive: true } });
      expect(node.source.horizon(one).index).toBe(300);
      await trimmed(300);
      await expectRebuildToAgree();
    },
  );

  it('keeps the history that the archive no longer holds', async () => {
    begin();
    node.work(10, 500, 50);
    await node.settled();
    node.replayed.snapshotsAt.push(300);
    node.replayed.first = 301;
    await expectRebuildToAgree();
    expect(await horizons()).toEqual([]);
    expect(await rebuild('resource')).toMatchObject({ state: 'done' });
    await trim(100, false);
    await expectRebuildToAgree();
  });

  it('reports damaged rows that it can only copy', async () => {
    begin();
    node.work(15, 200, 50);
    await node.settled();
    node.replayed.snapshotsAt.push(100);
    node.replayed.first = 101;
    await node.sql(`UPDATE history_v1 SET actor = 'nobody' WHERE valid_from_index < 10`);
    expect(await rebuild()).toMatchObject({
      reason: expect.stringContaining('may be wrong'),
      report: { equalsLive: false },
    });
  });

  it('starts by itself for a projection that was paused until the horizon passed', async () => {
    begin();
    node.work(11, 100, 50);
    await node.settled();
    for (const name of ['history', 'resource']) await node.projections.pause(name);
    // The entries must outnumber those that a cached replay keeps in memory.
    node.work(12, 2_000, 50);
    await node.becomes('tenant', { lagEntries: 0 });
    moveHorizon(2_000);
    for (const name of ['history', 'resource']) await node.projections.resume(name);
    for (const name of ['history', 'resource']) await node.becomes(name, { version: 2 });
    await node.proven();
    expect(await horizons()).toMatchObject([{ index: 2_000 }]);
    await expectRebuildToAgree();
  });

  it('from a snapshot publishes a horizon, also if an earlier release made it', async () => {
    begin();
    node.work(13, 400, 50);
    await node.settled();
    node.replayed.snapshotsAt.push(300);
    await rebuild('history', { source: 'snapshot' });
    const published = await horizons();
    expect(published).toMatchObject([{ index: 300 }]);
    await node.stop();
    await node.sql(`UPDATE projection_checkpoint
      SET horizon_index = NULL, horizon_time = NULL, trimmed_index = NULL`);
    begin({ schema: node.schema, log: node.log });
    await eventually('the horizon is published', async () => (await horizons()).length > 0);
    expect(await horizons()).toMatchObject([{ index: 300 }]);
  });
});
