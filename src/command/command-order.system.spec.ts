import { randomUUID } from 'node:crypto';
import { beforeEach, expect, it } from '@jest/globals';
import { TRANSACTION_LIMITS } from '@metad/state-machine';
import { createTransactingNodes, put, transaction } from '../../test/fixtures/transacting-nodes.js';

const early = { code: 'OVERLOADED', details: { limit: 'after' } };
const applied = { outcome: 'applied' };
const ids = (count: number) => Array.from({ length: count }, () => randomUUID());
const behind = (commandId: string, partition: number) => ({
  afterInPartitions: [{ commandId, partition }],
});
/** Succeeds only directly after the step with the previous number. */
const count = (at: number) => ({
  ...put('shared-3', { cpu: at + 1 }),
  expect: at === 0 ? { absent: true } : { cpu: at },
});

let nodes: ReturnType<typeof createTransactingNodes>;

beforeEach(() => {
  nodes = createTransactingNodes();
});

it('orders transactions with different homes and single commands that arrive in reverse', async () => {
  const all = ids(30);
  const homeOf = (at: number) => 1 + (at % 3);
  const calls = all.map((commandId, at) => () => {
    const step =
      homeOf(at) === 3 ? count(at) : transaction(put(`own${at}-${homeOf(at)}`), count(at));
    return nodes.start(step, { commandId, ...(at > 0 && behind(all[at - 1], homeOf(at - 1))) });
  });
  const replies = await nodes.finish(Promise.all(calls.toReversed().map((call) => call())));
  expect(replies).toMatchObject(all.map(() => applied));
});

it('runs behind a transaction that another partition has rejected', async () => {
  const [first] = ids(1);
  const calls = [
    nodes.start(transaction(put('a-1'), count(7)), { commandId: first }),
    nodes.start(count(0), behind(first, 1)),
  ];
  expect(await nodes.finish(Promise.all(calls))).toMatchObject([
    { code: 'PRECONDITION_FAILED' },
    applied,
  ]);
});

it('refuses all successors of a command that does not arrive, and logs none', async () => {
  const [lost, second, third] = ids(3);
  const calls = [
    nodes.start(transaction(put('a-2'), count(0)), { commandId: second, ...behind(lost, 1) }),
    nodes.start(count(0), { commandId: third, ...behind(second, 2) }),
    nodes.start(count(0), { after: [third] }),
  ];
  expect(await nodes.finish(Promise.all(calls))).toMatchObject(
    calls.map(() => ({ ...early, ms: 100 })),
  );
  expect([1, 2, 3].flatMap((partition) => nodes.node(partition).log)).toEqual([]);
});

it('ends the wait of commands that name each other', async () => {
  const [first, second] = ids(2);
  const calls = [
    nodes.start(put('a-1'), { commandId: first, ...behind(second, 2) }),
    nodes.start(put('b-2'), { commandId: second, ...behind(first, 1) }),
  ];
  const ended = { ...early, ms: TRANSACTION_LIMITS.lockWaitMs };
  expect(await nodes.finish(Promise.all(calls))).toMatchObject([ended, ended]);
});

it('refuses a command while the leader of its predecessor does not answer, but answers a retry', async () => {
  const [first, second] = ids(2);
  await nodes.send(put('a-1'), { commandId: first });
  const envelope = { commandId: second, ...behind(first, 1) };
  expect(await nodes.send(put('b-2'), envelope)).toMatchObject(applied);
  nodes.lost.requests.add('await-outcomes@1');
  expect(await nodes.send(put('c-2'), behind(first, 1))).toMatchObject(early);
  expect(await nodes.send(put('b-2'), envelope)).toMatchObject({ outcome: 'duplicate' });
});

it.each([
  ['a command', put('b-2')],
  ['a transaction', transaction(put('b-2'), put('c-3'))],
])(
  'gives the barrier of a repeated %s an outcome only behind its predecessors',
  async (_, step) => {
    const [first, commandId, barrierId] = ids(3);
    const envelope = { commandId, barrierId, ...behind(first, 1) };
    await nodes.send(step, { commandId });
    expect(await nodes.send(step, envelope)).toMatchObject(early);
    expect(await nodes.send(put('d-3'), behind(barrierId, 2))).toMatchObject(early);
    await nodes.send(put('a-1'), { commandId: first });
    expect(await nodes.send(step, envelope)).toMatchObject({ outcome: 'duplicate' });
    expect(await nodes.send(put('d-3'), behind(barrierId, 2))).toMatchObject(applied);
  },
);

it('rejects a partition that does not exist, and a barrier with the id of its command', async () => {
  const [id] = ids(1);
  const invalid = (field) => ({ code: 'INVALID_ARGUMENT', details: { faults: [{ field }] } });
  expect(await nodes.send(put('a-1'), behind(id, 4))).toMatchObject(
    invalid('afterInPartitions.0.partition'),
  );
  expect(await nodes.send(put('a-1'), { commandId: id, barrierId: id })).toMatchObject(
    invalid('barrierId'),
  );
});

it('asks no other node about its own partition, even after it has lost the leadership', async () => {
  const { driver, state } = nodes.node(1);
  state.isLeader = false;
  const request = { commandId: randomUUID(), data: {}, after: ids(1) };
  const driven = { partition: 1, namespace: 'prod', command: 'PutMachine', request };
  const result = driver.afterPredecessors(driven, async () => 'ran');
  await expect(result).rejects.toMatchObject({ code: 'NO_LEADER' });
});
