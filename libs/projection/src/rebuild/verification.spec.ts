import { describe, expect, it } from '@jest/globals';
import type { StoredRecord } from '@metad/eventsourcing';
import { asLogIndex, asLogTime, asPartitionId, asRaftTerm } from '@metad/foundation';
import type { ProjectionDefinition } from '../handler/projection-handler.js';
import { ProjectionVersion } from '../processor/projection-version.js';
import type { SqlDatabase, SqlSession } from '../postgres/sql-database.js';
import { RowDigest, tableHashSeed } from '../table/row-digest.js';
import { createTestRecord } from '@metad/eventsourcing/testing';
import type { Row, ProjectionTableDefinition } from '../table/table-shape.js';
import { verifyProjectionVersion, type StateMachineRecordSource } from './verification.js';

const shape: ProjectionTableDefinition = {
  name: 'thing',
  about: 'Things',
  keyColumns: 1,
  writes: 'upsert',
  filters: [],
  columns: [{ name: 'id', type: 'text' }],
};
const ids = (count: number): string[] => Array.from({ length: count }, (_, at) => `thing-${at}`);
const record = (key: string): StoredRecord => createTestRecord({ kind: 'thing', key });

/** A fake database with one partition, whose table and checkpoint both match `stored`. */
function tableOf(stored: readonly string[]): SqlDatabase {
  const digest = new RowDigest();
  for (const id of stored) digest.add(tableHashSeed(shape.name), [id]);
  const checkpoint = {
    projection: 'thing',
    partition: 1,
    index: '9',
    term: '1',
    log_time: '1',
    incarnation: 'abc',
    digest: digest.toString(),
    row_count: String(stored.length),
  };
  let unread: readonly object[] = [];
  const answer = (text: string): readonly object[] => {
    if (text.includes('FROM projection_checkpoint')) return [checkpoint];
    if (text.includes('DECLARE')) unread = stored.map((id) => ({ text: id, partition: 1 }));
    if (!text.startsWith('FETCH')) return [];
    const rows = unread.slice(0, 2_000);
    unread = unread.slice(2_000);
    return rows;
  };
  const session: SqlSession = {
    run: async ({ text }) => ({ rows: answer(text) as never, count: 0 }),
  };
  return { ...session, transaction: (work) => work(session), close: async () => undefined };
}

/** A projection whose handler advances `time` by one millisecond per record. */
function slowVersion(time: { now: number }): ProjectionVersion {
  const rowsOf = ({ key }: StoredRecord) => {
    time.now += 1;
    const row: Row = [key];
    return [{ table: shape, rows: [row] }];
  };
  const definition: ProjectionDefinition = {
    name: 'thing',
    tables: [shape],
    events: null,
    handler: { handle: () => undefined, rowsOf },
  };
  return new ProjectionVersion(definition, 1);
}

const sourceOf = (
  held: readonly string[],
  asked = (): void => undefined,
): StateMachineRecordSource => ({
  recordsAt: async () => {
    asked();
    const records = held.map(record).values();
    return { index: asLogIndex(9), term: asRaftTerm(1), time: asLogTime(1), records };
  },
  read: async () => [],
  lowestCursor: async () => asLogIndex(0),
});

/** Verifies `stored` against a state machine that holds `held`. */
async function verified(stored: readonly string[], held: readonly string[]) {
  const time = { now: 0 };
  let asked = 0;
  let [turnedAt, longestSlice, isOver] = [0, 0, false];
  const turn = (): void => {
    longestSlice = Math.max(longestSlice, time.now - turnedAt);
    turnedAt = time.now;
    if (!isOver) setImmediate(turn);
  };
  setImmediate(turn);
  const source = sourceOf(held, () => void (asked += 1));
  const ports = {
    database: tableOf(stored),
    source,
    clock: { monotonic: () => time.now },
    turn: async () => undefined,
  };
  const report = await verifyProjectionVersion(ports, slowVersion(time));
  isOver = true;
  return { report, asked, longestSlice: Math.max(longestSlice, time.now - turnedAt) };
}

describe('a verification', () => {
  it('yields the event loop every few milliseconds, however many records there are', async () => {
    const { report, longestSlice } = await verified(ids(3_000), ids(3_000));
    expect(report.partitions).toMatchObject([{ partition: asPartitionId(1), rows: 3_000 }]);
    expect(report.equal).toBe(true);
    expect(longestSlice).toBeLessThanOrEqual(10);
  });

  it('reads the records only once if the digests match', async () => {
    expect(await verified(ids(10), ids(10))).toMatchObject({ asked: 1, report: { equal: true } });
  });

  it('reads the records again in time slices if the digests differ, and reports the keys', async () => {
    const { report, asked, longestSlice } = await verified(
      [...ids(900), 'ghost'],
      [...ids(900), 'lost'],
    );
    expect(report.differences).toMatchObject([
      { key: ['ghost'], difference: 'unexpected' },
      { key: ['lost'], difference: 'missing' },
    ]);
    expect(asked).toBe(2);
    expect(longestSlice).toBeLessThanOrEqual(10);
  });

  it('waits for the previous verification, whether that succeeds or fails', async () => {
    const tables = tableOf(ids(10));
    let [open, openMax] = [0, 0];
    const transaction: SqlDatabase['transaction'] = async (work) => {
      openMax = Math.max(openMax, (open += 1));
      await new Promise(setImmediate);
      return tables.transaction(work).finally(() => (open -= 1));
    };
    const ports = {
      database: { ...tables, transaction },
      source: sourceOf(ids(10)),
      clock: { monotonic: () => 0 },
      turn: async () => undefined,
    };
    const turn = () => Promise.reject(new Error('cancelled'));
    const begun = [{}, { turn }, {}, {}].map((one) =>
      verifyProjectionVersion({ ...ports, ...one }, slowVersion({ now: 0 })),
    );
    const ends = (await Promise.allSettled(begun)).map(({ status }) => status);
    expect(ends).toEqual(['fulfilled', 'rejected', 'fulfilled', 'fulfilled']);
    expect(openMax).toBe(1);
  });
});
