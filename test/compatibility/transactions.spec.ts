import { createReadStream, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { beforeAll, expect, it } from '@jest/globals';
import { asLogIndex, asPartitionId, asRaftTerm } from '@metad/foundation';
import type { RequestStep } from '@metad/kinds/rules';
import {
  abortPart,
  commitPart,
  decideToCommit,
  decideToReject,
  encodeJsonLogEntry,
  hashRequest,
  type PartitionStateMachine,
  type PreparedResult,
} from '@metad/state-machine';
import {
  EMPTY_RAFT_CONFIG,
  machine,
  partitionWith,
  reservation,
} from '@metad/state-machine/testing';
import { createUnreleased } from './released-files.js';

// The golden files hold a log with every entry of two-phase commit, its results, and a snapshot with
// open parts and a commit record. Every later release must produce the same results from these bytes.
const LOG = join(import.meta.dirname, 'golden/transactions-level-4.json');
const SNAPSHOT = join(import.meta.dirname, 'golden/transactions-level-4.golden');
const term = asRaftTerm(1);

const account = {
  kind: 'account',
  about: 'A record with a unique value',
  key: ['name'],
  fields: { email: { type: 'text' } },
  uniqueInNamespace: [['email']],
};
const remote = (index: number) => ({ partition: asPartitionId(2), index: asLogIndex(index), term });
const putMachine = (name: string) => ({ command: 'PutMachine', data: { machine: name, cpu: 8 } });
const getMachine = { command: 'get', data: { kind: 'machine', id: 'm1' } };
const reserve = {
  command: 'PutReservation',
  data: { machine: 'm1', name: 'a', cpu: 3, ttlMs: 900 },
};
const acquire = {
  command: '_AcquireLock',
  data: { group: 'g', name: 'l', owner: 'a', ttlMs: 900 },
};

function writeLog() {
  const log = partitionWith(machine, reservation, account);
  const append = (type: Parameters<typeof encodeJsonLogEntry>[0], payload: object) => {
    log.now += 10;
    return log.commit(encodeJsonLogEntry(type, log.stamp(), payload));
  };
  const prepare = (payload: object) => (append('prepare', payload) as PreparedResult).part;
  const envelope = () => ({ namespace: 'prod', command: 'Transaction', commandId: log.freshId() });
  const partOf = (home: object | null, ...commands: RequestStep[]) => {
    const part = { ...envelope(), home, commands, positions: commands.map((_, at) => at * 2) };
    const request = { commandId: part.commandId, data: { commands } };
    return home === null ? { ...part, requestHash: hashRequest({ ...part, request }) } : part;
  };
  log.send('Transaction', { commands: [putMachine('m1'), acquire, getMachine] });
  const [accepted, rejected] = [partOf(null, putMachine('m2')), partOf(null, putMachine('m3'))];
  const decided = prepare(accepted).index;
  append('resolve', decideToCommit(decided, [remote(5)], { changed: true, version: 7, fence: 6 }));
  const cause = {
    code: 'NOT_FOUND',
    rule: 'record-exists',
    message: '',
    details: { at: 1 },
  } as const;
  append('resolve', decideToReject(prepare(rejected).index, cause));
  const steps = prepare({
    ...partOf(remote(6), reserve, acquire, getMachine),
    meta: { actor: 'ann' },
  });
  const unique = log.send('PutAccount', { name: 'ann', email: 'a@b' }) as unknown as PreparedResult;
  const claims = prepare({ ...envelope(), home: unique.part, claims: unique.claims });
  const snapshotIndex = log.entries.length;
  append('digest', { agreed: null });
  log.send(reserve.command, reserve.data);
  append('erase', { scope: { namespace: 'prod' }, now: false });
  log.now += 10_000;
  log.expire();
  for (const retry of [accepted, rejected]) prepare(retry);
  for (let copy = 0; copy < 2; copy += 1) append('resolve', commitPart(steps.index, remote(8)));
  append('resolve', decideToCommit(unique.part.index, [claims], unique.outcome));
  append('resolve', commitPart(claims.index, { ...claims, index: log.machine.appliedIndex() }));
  prepare({ ...envelope(), home: remote(9), claims: unique.claims });
  append('resolve', abortPart(prepare(partOf(remote(10), putMachine('m4'))).index));
  append('forget', { parts: [decided], needs: [remote(11)] });
  append('digest', { agreed: null });
  append('incarnation', { versionsSkipped: 100 });
  append('digest', { agreed: null });
  const entries = log.entries.map(({ data }) => Buffer.from(data).toString('base64'));
  return { snapshotIndex, entries, results: replay(partitionWith().machine, entries) };
}

const replay = (partition: PartitionStateMachine, entries: readonly string[]) =>
  entries.map((text) => {
    const [index, data] = [asLogIndex(partition.appliedIndex() + 1), Buffer.from(text, 'base64')];
    const result = partition.apply({ index, term, kind: 'command', change: null, data }, undefined);
    return { result, records: partition.digest(), state: partition.mark?.digest };
  });

let golden: ReturnType<typeof writeLog>;

beforeAll(async () => {
  await createUnreleased(LOG, 4, () => `${JSON.stringify(writeLog(), null, 2)}\n`);
  golden = JSON.parse(readFileSync(LOG, 'utf8'));
  await createUnreleased(SNAPSHOT, 4, () => {
    const partition = partitionWith().machine;
    replay(partition, golden.entries.slice(0, golden.snapshotIndex));
    return buffer(partition.capture().chunks());
  });
});

it('replays the entries of transactions, as written at feature level 4', () => {
  expect(replay(partitionWith().machine, golden.entries)).toEqual(golden.results);
});

it('continues from a snapshot with open parts and a commit record', async () => {
  const partition = partitionWith().machine;
  const index = asLogIndex(golden.snapshotIndex);
  await partition.restore({ index, term, conf: EMPTY_RAFT_CONFIG }, createReadStream(SNAPSHOT));
  expect(replay(partition, golden.entries.slice(index))).toEqual(golden.results.slice(index));
});
