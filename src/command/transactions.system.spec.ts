import { randomUUID } from 'node:crypto';
import { describe, expect, it, jest } from '@jest/globals';
import { asPartitionId } from '@metad/foundation';
import { TRANSACTION_LIMITS } from '@metad/state-machine';
import { machine as machineKind, partitionWith } from '@metad/state-machine/testing';
import {
  asPeer,
  commitMs,
  createTransactingNodes,
  put,
  transaction,
} from '../../test/fixtures/transacting-nodes.js';

const { lockWaitMs, decisionWaitMs, preparationMsMax } = TRANSACTION_LIMITS;
const { openPartsMax, namespaceShare, runningPerKeyMax } = TRANSACTION_LIMITS;

const get = (id: string) => ({ command: 'get', data: { kind: 'machine', id } });
const failing = (machine: string) => ({ ...put(machine), expect: { version: 999 } });
const putUser = (name: string, email: string, more = {}) => ({
  command: 'PutUser',
  data: { name, email, ...more },
});
const times = <T>(count: number, one: (at: number) => T) =>
  Array.from({ length: count }, (_, at) => one(at));
const limited = (code: string, limit: string) => ({ code, details: { limit } });
const both = transaction(put('a-1'), put('b-2'));
const once = { commandId: randomUUID() };
const secondPart = {
  ...once,
  namespace: 'prod',
  command: 'Transaction',
  home: { partition: 1, index: 1, term: 1 },
  commands: [put('b-2')],
  positions: [1],
};
const applied = { outcome: 'applied' };
const NONE = [0, 0, 0];

describe('a transaction', () => {
  it('takes four commits over two partitions, and answers in the order of its steps', async () => {
    const { send, node, clock } = createTransactingNodes();
    expect(await send(transaction(get('b-2'), put('b-2'), put('a-1'), get('b-2')))).toMatchObject({
      outcome: 'applied',
      events: [{ data: { machine: 'b-2' } }, { data: { machine: 'a-1' } }],
      record: { id: 'a-1' },
      reads: [null, { id: 'b-2' }],
      position: 'm1.aa.1.3,2.3',
      ms: 4 * commitMs,
    });
    await clock.advance(2_000);
    expect(node(1).log).toEqual(['kinds', 'prepare', 'resolve', 'forget']);
    expect(node(2).log).toEqual(['kinds', 'prepare', 'resolve']);
    expect(node(1).driver.partLeader.decisions).toEqual({ committed: 1, rejected: 0, aborted: 0 });
  });

  it.each([0, 1_000])('answers a retry after %d ms with the whole position', async (ms) => {
    const { send, clock } = createTransactingNodes();
    const { position } = await send(both, once);
    await clock.advance(ms);
    const retry = await send(both, once);
    expect(retry).toMatchObject({ outcome: 'duplicate', position });
    expect(retry).not.toHaveProperty('reads');
    expect(await send(transaction(put('a-1'), put('c-2')), once)).toMatchObject({
      code: 'COMMAND_ID_REUSED',
    });
  });

  it('is applied once if its retry arrives while it runs', async () => {
    const { start, finish } = createTransactingNodes();
    expect(await finish(Promise.all([start(both, once), start(both, once)]))).toMatchObject([
      applied,
      { outcome: 'duplicate' },
    ]);
  });

  it.each(['x-1', 'x-3'])('remembers the rejection of %s, and leaves nothing', async (name) => {
    const { send, openParts, records, node } = createTransactingNodes();
    const request = transaction(put('a-1'), put('b-2'), failing(name));
    const rejection = { code: 'VERSION_CONFLICT', details: { at: 2 } };
    expect(await send(request, once)).toMatchObject(rejection);
    expect([openParts(), records()]).toEqual([NONE, NONE]);
    expect(await send(request, once)).toMatchObject(rejection);
    expect(node(1).driver.partLeader.decisions.rejected).toBe(1);
  });

  it('is evaluated in a dry run without waiting for locks', async () => {
    const { send, lock, node } = createTransactingNodes();
    await lock(put('b-2'));
    expect(
      await send(transaction(put('c-3'), put('b-2'), get('c-3')), { dryRun: true }),
    ).toMatchObject({
      changes: [{ key: 'c-3' }, { key: 'b-2', before: null }],
      reads: [{ id: 'c-3' }],
    });
    expect(await send(transaction(put('a-1'), failing('c-3')), { dryRun: true })).toMatchObject({
      details: { at: 1 },
    });
    expect(node(3).log).toEqual(['kinds']);
  });

  it('names the step that a change of the kinds has made invalid while it ran', async () => {
    const { start, finish, shared, openParts } = createTransactingNodes();
    const pending = start(transaction(put('a-1'), put('b-1'), putUser('ann-2', 'a')));
    shared.kinds = partitionWith(machineKind).machine.kinds;
    expect(await finish(pending)).toMatchObject({ code: 'UNKNOWN_COMMAND', details: { at: 2 } });
    expect(openParts()).toEqual(NONE);
  });
});

describe('a transaction that meets a failure', () => {
  it.each(['requests', 'replies'] as const)(
    'is aborted and not remembered if %s are lost',
    async (what) => {
      const { send, lost, clock, openParts, records } = createTransactingNodes();
      lost[what].add('prepare@2');
      expect(await send(both, once)).toMatchObject({
        code: 'OVERLOADED',
        details: { limit: 'transactionWait', max: decisionWaitMs, partition: 2 },
      });
      await clock.advance(1_000);
      expect([openParts(), records()]).toEqual([NONE, NONE]);
      lost[what].clear();
      expect(await send(both, once)).toMatchObject(applied);
    },
  );

  it('gets no definite error once it has committed, however long a part is cut off', async () => {
    const { send, lost, clock, openParts, records, node } = createTransactingNodes();
    const request = transaction(put('a-1'), put('b-2'), put('c-3'));
    lost.requests.add('resolve@2').add('status@1');
    expect(await send(request, once)).toMatchObject({ code: 'OUTCOME_UNKNOWN' });
    expect(await send(request, once)).toMatchObject({ code: 'OUTCOME_UNKNOWN' });
    await clock.advance(20_000);
    expect(openParts()).toEqual([0, 1, 0]);
    expect(node(3).log).toEqual(['kinds', 'prepare', 'resolve']);
    lost.requests.delete('status@1');
    await clock.advance(1_000);
    expect(records()).toEqual([1, 1, 1]);
  });

  it.each([
    ['prepare', NONE],
    ['resolve', [1, 1, 0]],
  ])("is finished by the sweep if the result of the home's %s is lost", async (type, expected) => {
    const { send, clock, openParts, records, node } = createTransactingNodes();
    node(1).state.losesResultOf = type;
    expect(await send(both)).toMatchObject({ code: 'OUTCOME_UNKNOWN' });
    await clock.advance(1_000);
    expect([openParts(), records()]).toEqual([NONE, expected]);
    expect(node(1).machine.transactions.commitRecords()).toEqual([]);
  });

  it.each([
    ['is busy with other parts', 1, 1_250],
    ['has been replaced by one that is busy', 2, 250],
  ])('asks about a part whose coordinator %s', async (_, term, leftAloneMs) => {
    const { finish, clock, node } = createTransactingNodes();
    const prepare = (index: number, term: number) => {
      const home = { partition: 1, index, term };
      const part = { ...secondPart, home, commands: [put(`b${index}-2`)] };
      return finish(node(2).driver.partLeader.prepare(asPartitionId(2), part as never));
    };
    const { part } = await prepare(1, 1);
    const isOpen = () => node(2).machine.transactions.openPart(part.index) !== null;
    const startedAt = clock.now();
    for (let index = 2; isOpen(); index += 1) await prepare(index, term);
    expect(clock.now() - startedAt).toBeGreaterThan(leftAloneMs);
    expect(clock.now() - startedAt).toBeLessThan(leftAloneMs + 300);
  });

  it('releases its other parts if its coordinator is deposed before the decision', async () => {
    const { start, finish, clock, openParts, node } = createTransactingNodes();
    const pending = start(both);
    await clock.advance(commitMs);
    node(1).state.isLeader = false;
    expect(await finish(pending)).toMatchObject({ code: 'NO_LEADER' });
    expect(openParts()).toEqual([1, 0, 0]);
  });

  it('locks nothing while one of its partitions has no leader', async () => {
    const { send, start, finish, node } = createTransactingNodes();
    node(2).state.isLeader = false;
    expect(await send(both)).toMatchObject(limited('OVERLOADED', 'transactionWait'));
    const pending = start(both);
    expect(node(1).log).toEqual([]);
    node(2).state.isLeader = true;
    expect(await finish(pending)).toMatchObject(applied);
  });

  it('commits although Raft has too many entries in flight for a moment', async () => {
    const { send, node } = createTransactingNodes();
    node(1).state.resolvesToDrop = node(2).state.resolvesToDrop = 3;
    expect(await send(both)).toMatchObject(applied);
  });

  it('gets the same part for a prepare that it repeats before or after the result', async () => {
    const { finish, node } = createTransactingNodes();
    const prepare = () => node(2).driver.partLeader.prepare(asPartitionId(2), secondPart as never);
    const [first, early] = await finish(Promise.all([prepare(), prepare()]));
    expect([early, await finish(prepare())]).toEqual([first, first]);
  });

  it('ends when its node stops', async () => {
    const { start, finish, lost, node, openParts } = createTransactingNodes();
    lost.requests.add('prepare@2');
    const pending = start(both);
    node(1).driver.stop();
    expect(await finish(pending)).toMatchObject({ retryable: true, ms: 2 * commitMs });
    expect(openParts()).toEqual(NONE);
  });
});

describe('a transaction over many distant partitions', () => {
  const roundTripMs = 150;
  const count = 30;
  const createDistantNodes = (ms = roundTripMs) =>
    createTransactingNodes(undefined, { count, roundTripMs: ms });
  const wide = transaction(...times(count, (at) => put(`m-${at + 1}`)), get('m-2'));
  const none = times(count, () => 0);

  it('commits, and later answers a retry in one round trip', async () => {
    const { send, clock, records } = createDistantNodes();
    const reply = await send(wide, once);
    expect([reply['outcome'], records()]).toEqual(['applied', times(count, () => 1)]);
    expect(reply['ms']).toBeGreaterThan(decisionWaitMs);
    await clock.advance(1_000);
    expect(await send(wide, once)).toMatchObject({
      outcome: 'duplicate',
      position: expect.stringMatching(/,29\.\d+,30\.\d+$/),
      ms: commitMs + 2 * roundTripMs,
    });
  });

  it('is joined by its retries, which get the whole reply and log nothing', async () => {
    const { start, finish, clock, node } = createDistantNodes();
    const attempts = [start(wide, once)];
    await clock.advance(2_500);
    attempts.push(start(wide, once));
    expect(await finish(Promise.all(attempts))).toMatchObject([
      applied,
      { outcome: 'duplicate', reads: [{ id: 'm-2' }] },
    ]);
    expect(node(1).log.filter((type) => type === 'prepare')).toHaveLength(1);
  });

  it('is not joined by another command with its id', async () => {
    const { start, finish } = createTransactingNodes();
    const attempts = [start(both, once), start(transaction(put('x-1'), put('x-2')), once)];
    expect(await finish(Promise.all(attempts))).toMatchObject([
      applied,
      { code: 'COMMAND_ID_REUSED' },
    ]);
  });

  it('is joined by its retries if it is a command with a unique value', async () => {
    const { start, finish, clock, node } = createDistantNodes(1_000);
    const attempts = [start(putUser('ann-2', 'a'), once)];
    await clock.advance(1_100);
    attempts.push(start(putUser('ann-2', 'a'), once));
    expect(await finish(Promise.all(attempts))).toMatchObject([applied, { outcome: 'duplicate' }]);
    expect(node(2).log.filter((type) => type === 'command')).toHaveLength(1);
  });

  it('is aborted, with its retries, once it has made no progress for a while', async () => {
    const { start, finish, clock, lost, openParts } = createDistantNodes();
    lost.requests.add('prepare@3');
    const replies = await finish(Promise.all([start(wide, once), start(wide, once)]));
    const aborted = { code: 'OVERLOADED', details: { max: decisionWaitMs } };
    expect(replies).toMatchObject([aborted, aborted]);
    expect(replies[0]['ms']).toBeLessThan(2 * decisionWaitMs);
    await clock.advance(1_000);
    expect(openParts()).toEqual(none);
  });

  it('is aborted after the overall limit, although it makes progress', async () => {
    const { start, finish, clock, openParts } = createDistantNodes(1_200);
    const pending = start(wide);
    await clock.advance(preparationMsMax);
    expect(await finish(pending)).toMatchObject({
      code: 'OVERLOADED',
      details: { limit: 'transactionWait', max: preparationMsMax },
    });
    expect(openParts()).toEqual(none);
  });

  it('prepares no further part once its coordinator is deposed', async () => {
    const { start, finish, clock, node } = createDistantNodes();
    const pending = start(wide);
    await clock.advance(1_000);
    node(1).state.isLeader = false;
    expect(await finish(pending)).toMatchObject({ code: 'NO_LEADER' });
    expect(node(5).log).toEqual([]);
  });

  it('evaluates all other parts of a dry run at once', async () => {
    const { send } = createDistantNodes();
    const reply = await send(wide, { dryRun: true });
    expect(reply['changes']).toHaveLength(count);
    expect(reply['ms']).toBeLessThan(4 * roundTripMs);
  });
});

describe('a locked key', () => {
  it('makes commands and parts fail after the time limit, unlogged and unremembered', async () => {
    const { send, lock, node, openParts } = createTransactingNodes();
    const unlock = await lock(put('b-2', { cpu: 9 }));
    const overloaded = limited('OVERLOADED', 'transactionWait');
    expect(await send(put('b-2'), once)).toMatchObject({ ...overloaded, ms: lockWaitMs });
    expect(await send(both)).toMatchObject(overloaded);
    expect(node(2).log).toEqual(['kinds', 'prepare']);
    expect(openParts()).toEqual([0, 1, 0]);
    expect(await send(put('other-2'))).toMatchObject({ ms: commitMs });
    unlock();
    expect(await send(put('b-2'), once)).toMatchObject(applied);
  });

  it('serves commands, settings and parts in order of arrival, outside the fair queue', async () => {
    const { start, finish, lock, shared, node } = createTransactingNodes();
    const unlock = await lock(put('b-2'));
    shared.leftFairQueue = 0;
    const pending = times(5, (at) => [
      start(put('b-2', { cpu: 10 + at })),
      start(transaction(get('c-3'), put('b-2', { cpu: 20 + at }))),
      start({
        command: 'SetRecord',
        data: { kind: 'machine', id: 'b-2', data: { machine: 'b-2', cpu: 30 + at } },
      }),
    ]).flat();
    expect(shared.leftFairQueue).toBe(10);
    unlock();
    expect(await finish(Promise.all(pending))).toMatchObject(
      times(15, (at) => ({ version: at + 2 })),
    );
    expect(node(2).log.filter((type) => type === 'command' || type === 'prepare')).toHaveLength(16);
  });

  it('reserves the other keys of a waiting part, so that the part cannot starve', async () => {
    const { start, finish, lock } = createTransactingNodes();
    const unlock = await lock(put('b-2'));
    const pending = [start(transaction(get('b-2'), get('x-2'), get('c-3'))), start(put('x-2'))];
    unlock();
    expect(await finish(Promise.all(pending))).toMatchObject([
      { reads: [{ id: 'b-2' }, null, null] },
      applied,
    ]);
  });

  it('lets a renewal in between two transactions', async () => {
    const { start, finish, lock } = createTransactingNodes();
    const instance = { service: 'web-2', instanceId: 'i' };
    const unlock = await lock({
      command: 'RegisterInstance',
      data: { ...instance, address: 'a', port: 1, ttlMs: 60_000 },
    });
    const pending = [
      start({ command: 'RenewInstances', data: { service: 'web-2', instanceIds: ['i'] } }),
      start(transaction({ command: 'DeregisterInstance', data: instance }, get('c-3'))),
    ];
    unlock();
    expect(await finish(Promise.all(pending))).toMatchObject([applied, applied]);
  });

  it.each(['hot-1', 'hot-3'])('passes %s on every two commits', async (hot) => {
    const { start, send, finish } = createTransactingNodes();
    await send(put(hot));
    const replies = await finish(
      Promise.all(times(20, (at) => start(transaction(put(hot), put(`m${at}-2`))))),
    );
    expect(replies).toMatchObject(times(20, (at) => ({ ...applied, ms: (4 + 2 * at) * commitMs })));
  });
});

describe('a partition without a leader', () => {
  it.each([
    ['a put', putUser('ann-2', 'b')],
    ['a transaction', transaction(get('x-2'), putUser('ann-2', 'a'), putUser('bob-3', 'b'))],
  ])('makes %s with a unique value there wait without locks', async (_, request) => {
    const { send, start, finish, clock, node, openParts } = createTransactingNodes();
    await send(putUser('ann-2', 'a'));
    node(1).state.isLeader = false;
    expect(await send(request, once)).toMatchObject({
      details: { limit: 'transactionWait', max: decisionWaitMs, partition: 1 },
    });
    const pending = start(request, once);
    await clock.advance(3 * commitMs);
    const { length } = node(2).log;
    await clock.advance(1_000);
    expect([openParts(), node(2).log.length]).toEqual([NONE, length]);
    expect(await send(putUser('ann-2', 'a'))).toMatchObject({ ms: commitMs });
    node(1).state.isLeader = true;
    expect(await finish(pending)).toMatchObject(applied);
  });

  it('blocks no other key while the coordinator still calls its former leader', async () => {
    const { start, finish, clock, lost, node } = createTransactingNodes();
    lost.requests.add('prepare@2').add('status@2');
    const pending = start(both);
    await clock.advance(1_000);
    expect(node(1).log).toEqual(['kinds', 'prepare', 'resolve']);
    lost.requests.clear();
    expect(await finish(pending)).toMatchObject(applied);
  });

  it('blocks no other key if its leader was lost during a call', async () => {
    const { start, finish, clock, node, openParts } = createTransactingNodes();
    jest
      .spyOn(node(2).driver.partLeader, 'prepare')
      .mockReturnValueOnce(new Promise(() => undefined));
    const pending = start(both);
    await clock.advance(200);
    expect(openParts()).toEqual([1, 0, 0]);
    node(2).state.isLeader = false;
    await clock.advance(200);
    expect(openParts()).toEqual(NONE);
    node(2).state.isLeader = true;
    expect(await finish(pending)).toMatchObject(applied);
  });

  it('does not let a waiting command evade admission', async () => {
    const { start, finish, clock, node } = createTransactingNodes();
    node(1).state.isLeader = false;
    const pending = start(putUser('ann-2', 'a'));
    await clock.advance(200);
    node(2).state.quota.records = 0;
    node(1).state.isLeader = true;
    expect(await finish(pending)).toMatchObject(limited('QUOTA_EXCEEDED', 'records'));
  });
});

describe('a hot key', () => {
  it('costs no entries for callers that wait, and delays no other key or namespace', async () => {
    const { send, start, finish, node, openParts } = createTransactingNodes();
    await send(both);
    const pending = times(1_400, (at) => start(transaction(put(`m${at}-1`), get('hot-2'))));
    const prompt = { ...applied, ms: 4 * commitMs };
    expect(
      await send({ ...transaction(put('a-1'), get('hot-2')), namespace: 'test' }),
    ).toMatchObject(prompt);
    expect(await send(transaction(put('m999-1'), get('b-2')))).toMatchObject(prompt);
    expect(openParts()[0]).toBeLessThanOrEqual(runningPerKeyMax);
    const replies = await finish(Promise.all(pending));
    const commits = replies.findIndex(({ outcome }) => outcome !== 'applied');
    expect(commits).toBeGreaterThanOrEqual(lockWaitMs / (2 * commitMs));
    expect(replies.slice(commits)).toMatchObject(
      times(1_400 - commits, () => ({ details: { limit: 'transactionWait', partition: 2 } })),
    );
    expect(node(1).log.filter((type) => type === 'prepare')).toHaveLength(commits + 3);
    expect(await send(transaction(put('last-1'), get('hot-2')))).toMatchObject(prompt);
  });

  it('serves a transaction that needs a second hot key', async () => {
    const { send, start, finish } = createTransactingNodes();
    await send(transaction(put('a-1'), put('b-2'), put('c-3')));
    let isDone = false;
    const callers = times(4 * runningPerKeyMax, async (at) => {
      while (!isDone) await start(transaction(get(`m${at}-1`), get(`hot-${2 + (at % 2)}`)));
    });
    const reply = await send(transaction(put('x-1'), get('hot-2'), get('hot-3')));
    isDone = true;
    await finish(Promise.all(callers));
    expect(reply).toMatchObject(applied);
  });
});

describe('the limits of a transaction', () => {
  it.each([
    [4, 0],
    [5, openPartsMax * namespaceShare],
  ])('at level %d leave a namespace %d parts in a full partition', async (level, share) => {
    const { start, clock, shared, node } = createTransactingNodes();
    shared.featureLevel = level;
    for (const [namespace, count] of Object.entries({ prod: openPartsMax + 1, test: share + 1 })) {
      times(count, (at) => void start({ ...putUser(`u${at}-2`, `${at}`), namespace }));
    }
    await clock.advance(commitMs);
    const owners = node(2)
      .machine.transactions.openParts()
      .map(({ namespace }) => namespace);
    expect(owners).toEqual([...times(openPartsMax, () => 'prod'), ...times(share, () => 'test')]);
  });

  it("include the quota and the disk reserve of each part's leader", async () => {
    const { send, node, openParts } = createTransactingNodes();
    await send(both);
    node(2).state.quota.records = 1;
    expect(await send(transaction(put('x-1'), put('x-2')))).toMatchObject(
      limited('QUOTA_EXCEEDED', 'records'),
    );
    node(2).state.isDiskLow = true;
    expect(await send(both)).toMatchObject(limited('STORAGE_FULL', 'disk'));
    expect(openParts()).toEqual(NONE);
    const removals = ['a-1', 'b-2'].map((machine) => ({
      command: 'DeleteMachine',
      data: { machine },
    }));
    expect(await send(transaction(...removals))).toMatchObject(applied);
  });

  it('count the reads of all parts together', async () => {
    const { send, openParts } = createTransactingNodes();
    const note = 'x'.repeat(60_000);
    await send(transaction(put('a-1', { note }), put('b-2', { note })));
    const reads = times(5, () => [get('a-1'), get('b-2')]).flat();
    expect(await send(transaction(...reads))).toMatchObject(limited('TOO_LARGE', 'work'));
    expect(openParts()).toEqual(NONE);
  });

  it("count another part's rejection towards the quota of rejected bytes", async () => {
    const { send, node } = createTransactingNodes();
    node(1).state.quota.recordBytes = 10_000;
    const large = put('a-1', { note: 'x'.repeat(20_000) });
    await send(transaction(large, failing('b-2')));
    expect(await send(transaction(large, failing('b-2')))).toMatchObject(
      limited('QUOTA_EXCEEDED', 'rejectedBytes'),
    );
    expect(await send(transaction(large, put('b-2')))).toMatchObject(applied);
  });

  it.each([
    ['a key of another partition', { commands: [put('c-3')] }],
    ['an invalid step', { commands: [put('b-2', { cpu: 'many' })] }],
    ['too few positions', { positions: [] }],
    ['no home', { home: null }],
  ])("keep a peer's part with %s out of the log", async (_, fault) => {
    const { node } = createTransactingNodes();
    const payload = { ...secondPart, ...fault };
    await expect(
      node(2).operations.execute('transaction', 'prepare', { partition: 2, payload }, asPeer),
    ).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
    expect(node(2).log).toEqual([]);
  });
});

describe('a change of a unique value', () => {
  const taken = { code: 'RULE_VIOLATED', details: { rule: 'unique', fields: ['email'] } };

  it('succeeds for one of two commands, whose reply names one partition', async () => {
    const { start, send, finish } = createTransactingNodes();
    const race = [start(putUser('ann-2', 'a')), start(putUser('bob-3', 'a'))];
    expect(await finish(Promise.all(race))).toMatchObject([{ position: 'm1.aa.2.3' }, taken]);
    expect(await send(putUser('bob-3', 'a'), { dryRun: true })).toMatchObject(taken);
  });

  it.each(['records', 'recordBytes'] as const)('is accepted at the quota of %s', async (limit) => {
    const { send, node, records } = createTransactingNodes((id) => (id < '8' ? 1 : 3));
    await send(transaction(put('a-1'), putUser('ann-2', 'first'), put('c-3')));
    for (const partition of [1, 3]) node(partition).state.quota[limit] = 1;
    node(2).state.quota.records = 1;
    const layouts = new Set<string>();
    for (const email of 'abcdef') {
      expect(await send(putUser('ann-2', email))).toMatchObject(applied);
      layouts.add(records().join());
      expect(await send(putUser('ann-2', 'z', { phone: email }))).toMatchObject(
        limited('QUOTA_EXCEEDED', limit),
      );
    }
    expect(layouts).toEqual(new Set(['2,1,1', '1,1,2']));
  });

  it('can be swapped in one transaction', async () => {
    const { send } = createTransactingNodes();
    await send(transaction(putUser('ann-2', 'a'), putUser('bob-3', 'b')));
    expect(await send(transaction(putUser('ann-2', 'b'), putUser('bob-3', 'a')))).toMatchObject(
      applied,
    );
    expect(await send(putUser('cay-2', 'a'))).toMatchObject({ details: { rule: 'unique' } });
  });

  it('keeps the order of a burst on one record, and logs each command at most twice', async () => {
    const { start, finish, node } = createTransactingNodes();
    const replies = await finish(Promise.all(times(20, (at) => start(putUser('ann-2', `a${at}`)))));
    expect(replies).toMatchObject(times(20, (at) => ({ version: at + 1 })));
    expect(node(2).log.filter((type) => type === 'command').length).toBeLessThan(40);
  });

  it('finds room for its claims in a partition that is full of open parts', async () => {
    const { start, finish } = createTransactingNodes();
    const replies = await finish(
      Promise.all(times(openPartsMax + 1, (at) => start(putUser(`u${at}-1`, `a${at}`)))),
    );
    expect(replies.filter(({ outcome }) => outcome !== 'applied')).toMatchObject([
      limited('OVERLOADED', 'transactionsMax'),
    ]);
  });

  it('may be in step 1,000 of one partition', async () => {
    const { send } = createTransactingNodes();
    const long = transaction(...times(999, (at) => put(`m${at}-2`)), putUser('ann-2', 'a'));
    await send(putUser('bob-3', 'a'));
    expect(await send(long)).toMatchObject({ details: { rule: 'unique', at: 999 } });
    await send({ command: 'DeleteUser', data: { name: 'bob-3' } });
    expect(await send(long)).toMatchObject(applied);
  });

  it('is limited in the number of values, and by the quota and disk of its claims', async () => {
    const { send, node, openParts } = createTransactingNodes();
    const users = times(86, (at) =>
      putUser(`u${at}-2`, `${at}`, { phone: `${at}`, login: `${at}` }),
    );
    expect(await send(transaction(...users))).toMatchObject(
      limited('TOO_LARGE', 'uniqueValuesMax'),
    );
    await send(putUser('ann-2', 'a'));
    node(1).state.isDiskLow = true;
    expect(await send(putUser('bob-2', 'b'))).toMatchObject(limited('STORAGE_FULL', 'disk'));
    node(1).state.quota.records = 1;
    expect(await send(putUser('bob-2', 'b'))).toMatchObject(limited('QUOTA_EXCEEDED', 'records'));
    expect(openParts()).toEqual(NONE);
    expect(await send({ command: 'DeleteUser', data: { name: 'ann-2' } })).toMatchObject(applied);
  });
});
