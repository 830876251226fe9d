import { describe, expect, it, jest } from '@jest/globals';
import { MetadError, type QueryReply, type QueryRequest } from '@metad/contract';
import { asLogIndex, asPartitionId } from '@metad/foundation';
import { hashQueryForPageCursor } from '@metad/kinds/queries';
import { KnownKinds } from '../consensus/state/known-kinds.js';
import { encodeJson } from '@metad/contract/requests';
import { LocalReadBarrier } from './local/local-read-barrier.js';
import type { ReadBarrier, ProjectionTables } from './query-ports.js';
import { createQueryService } from './testing/create-query-service.js';
import { spreadMap } from './testing/spread-map.js';
import type { RecordLookup } from '@metad/reads';

const checkpoints = new Map([1, 2].map((partition) => [asPartitionId(partition), asLogIndex(9)]));
/** Partition 1 has lost its quorum. */
const barrier = {
  incarnation: () => 'abc',
  partitions: () => [...checkpoints.keys()],
  appliedIndex: () => asLogIndex(9),
  listIndex: async (partition) => {
    if (partition === 2) return asLogIndex(9);
    throw new MetadError('NO_LEADER', 'this partition has no leader now; retry', { partition });
  },
  lagMs: () => 0,
} as Partial<ReadBarrier> as ReadBarrier;
const tables: ProjectionTables = {
  select: async () => ({ rows: [], at: checkpoints }),
  waitUntilOpened: () => undefined,
  awaitAbsorbed: async () => undefined,
  writtenIndex: () => 0,
  lagMs: () => 0,
};
/** All records of acme are in partition 2, and all others in partition 1. */
const lookup = {
  map: spreadMap((key) => asPartitionId(key.includes('acme') ? 2 : 1)),
} as Partial<RecordLookup> as RecordLookup;
const service = createQueryService(new KnownKinds(), lookup, barrier, tables);

const answerTo = (name: string, request: QueryRequest) =>
  service.execute('prod', name, request).then(
    (reply) => {
      const { items, position } = JSON.parse(encodeJson(reply)) as QueryReply;
      return { items, position };
    },
    ({ code, message, details }: MetadError) => ({ code, message, details }),
  );

describe('a list query with default consistency', () => {
  it('needs only the partitions that can hold matching records', async () => {
    for (const [name, params] of [
      ['ListResources', { tenantId: 'acme', node: 'n1' }],
      ['ListInstances', { service: 'acme' }],
      ['ListShards', { map: 'acme' }],
      ['GetHistory', { kind: 'resource', id: 'acme/db-1' }],
    ] as const) {
      expect(await answerTo(name, { params })).toEqual({ items: [], position: 'm1.abc.2.9' });
    }
  });

  it('fails with the partition that cannot confirm it, and suggests a weaker consistency', async () => {
    const refused = await answerTo('ListResources', { params: { node: 'n1' } });
    expect(refused).toMatchObject({
      code: 'NO_LEADER',
      message: expect.stringMatching(/^partition 1 .* "session" or "any" /),
      details: { partition: 1 },
    });
    const request = { params: { node: 'n1' }, consistency: 'any' } as const;
    expect(await answerTo('ListResources', request)).toEqual({
      items: [],
      position: 'm1.abc.1.9,2.9',
    });
  });
});

it('encodes the items of a page once, and gives HTTP the same reply as NATS', async () => {
  const toJSON = jest.fn(() => 1);
  const rows = ['a', 'b', 'c'].map((service) => ({
    namespace: 'prod',
    service,
    instances: { toJSON },
  }));
  const select = async () => ({ rows, at: checkpoints });
  const service = createQueryService(new KnownKinds(), lookup, barrier, { ...tables, select });
  const reply = await service.execute('prod', 'ListServices', { limit: 2, consistency: 'any' });
  const text = encodeJson(reply);
  expect(toJSON).toHaveBeenCalledTimes(2);
  expect(Object.keys(JSON.parse(text))).toEqual(['items', 'cursor', 'position', 'lagMs']);
  expect(JSON.stringify(reply)).toBe(text);
});

describe('a cursor from another incarnation', () => {
  const record = { kind: 'resource', id: 'acme/db-1' };
  const change = { kind: 'resource', namespace: 'prod', record_id: 'acme/db-1', record: null };
  const historyRow = {
    ...change,
    partition: 2,
    valid_from_index: 5,
    step: 0,
    valid_from: new Date(0),
  };
  const changedRow = { ...change, now: { ...historyRow, type: 'ResourceReleased' } };

  async function page(cluster, name, params, row, cursor?) {
    const directory = { cluster: () => cluster };
    const { incarnation, sharesEntry } = LocalReadBarrier.prototype;
    const logs = {
      incarnation: incarnation.bind({ directory }),
      sharesEntry: sharesEntry.bind({ directory }),
    };
    const select = async () => ({ rows: [row, row], at: checkpoints });
    const node = createQueryService(
      new KnownKinds(),
      lookup,
      { ...barrier, ...logs },
      { ...tables, select },
    );
    const reply = await node.execute('prod', name, {
      params,
      limit: 1,
      cursor,
      consistency: 'any',
    });
    return JSON.parse(encodeJson(reply)).cursor;
  }
  const history = (cluster, cursor?) => page(cluster, 'GetHistory', record, historyRow, cursor);
  const old = { incarnation: 'old' };
  const newLayout = { incarnation: 'new', former: ['old'] };
  const restoredUpTo = (...indexes) => ({
    incarnation: 'new',
    forks: indexes.map((index, at) => ({
      incarnation: at === 0 ? 'old' : `between${at}`,
      lastIndexes: [9, 9, index],
    })),
  });

  it.each([
    ['a change of the layout', newLayout],
    ['a restore that dropped its row', restoredUpTo(4)],
    ['a second restore that dropped its row', restoredUpTo(9, 4)],
  ])('is refused by the history after %s', async (_event, cluster) => {
    await expect(history(cluster, await history(old))).rejects.toMatchObject({
      code: 'INCARNATION_CHANGED',
      details: { incarnation: 'new', available: 'm1.new.2.0' },
    });
  });

  it('continues after restores that kept its row, and then belongs to the new incarnation', async () => {
    const cluster = restoredUpTo(5, 8);
    expect(await history(cluster, await history(old))).toBe(await history(cluster));
  });

  it('continues if it is of release 0.8, which names no incarnation', async () => {
    const hash = hashQueryForPageCursor('GetHistory', 'prod', record);
    const keys = ['prod', 'acme/db-1', 2, '5', 0];
    const cursor = Buffer.from(JSON.stringify({ v: 1, q: hash, k: keys })).toString('base64url');
    expect(await history(newLayout, cursor)).toBe(await history(newLayout));
  });

  it.each([
    ['ListServices', {}, { namespace: 'prod', service: 'a', instances: 1 }],
    ['ChangedSince', { since: '2026-01-01T00:00:00Z' }, changedRow],
  ])('continues %s, whose order does not depend on the logs', async (name, params, row) => {
    const cursor = await page(old, name, params, row);
    expect(await page(newLayout, name, params, row, cursor)).toBe(cursor);
  });
});

describe('a point in time in a query', () => {
  const ask = (name: string, params: object) =>
    answerTo(name, { params: { kind: 'resource', id: 'acme/db-1', ...params } });
  const MOMENTS = [
    ['GetHistory', 'from'],
    ['GetHistory', 'to'],
    ['GetAsOf', 'at'],
  ] as const;

  it.each(MOMENTS)('of another incarnation is rejected: %s %s', async (name, moment) => {
    expect(await ask(name, { [moment]: 'm1.xyz.2.4' })).toMatchObject({
      code: 'INCARNATION_CHANGED',
      details: { incarnation: 'abc', available: 'm1.abc.2.0' },
    });
  });

  it.each(MOMENTS)('is invalid unless it can apply to the record: %s %s', async (name, moment) => {
    // A time without a zone could mean a different instant on each node.
    const places = ['m1.abc.1.4', 'm1.abc.3.4', 'm1.abc.9999999999.1', 'm1.abc.2.4,3.4'];
    for (const given of [...places, '2026-01-01T00:00:00', '2026-13-01']) {
      expect(await ask(name, { [moment]: given })).toMatchObject({
        code: 'INVALID_ARGUMENT',
        details: { faults: [{ field: `params.${moment}` }] },
      });
    }
  });

  it('is passed to the tables if it is a time or a position of this incarnation', async () => {
    const period = { from: 'm1.abc.2.4', to: '2026-01-01T00:00:00Z' };
    expect(await ask('GetHistory', period)).toMatchObject({ items: [] });
    expect(await ask('GetAsOf', { at: 'm1.abc.2.4' })).toMatchObject({ code: 'NOT_FOUND' });
  });

  it.each(MOMENTS)("may be a transaction's position: %s %s", async (name, moment) => {
    expect(await ask(name, { [moment]: 'm1.abc.1.7,2.4' })).toEqual(
      await ask(name, { [moment]: 'm1.abc.2.4' }),
    );
  });

  it.each([
    ['m1.abc.1.1,2.4', 'm1.abc.2.3'],
    ['m1.abc.2.4', 'm1.abc.2.3'],
    ['2026-01-02', '2026-01-01'],
  ])('is rejected if the range is empty: from %s to %s', async (from, to) => {
    expect(await ask('GetHistory', { from, to })).toMatchObject({
      details: {
        faults: [{ field: 'params.to', reason: 'must not be earlier than the "from" parameter' }],
      },
    });
  });
});
