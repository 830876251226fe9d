import { createReadStream, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { beforeAll, expect, it } from '@jest/globals';
import { asLogIndex, asRaftTerm } from '@metad/foundation';
import type { ApplyResult, PartitionStateMachine } from '@metad/state-machine';
import {
  EMPTY_RAFT_CONFIG,
  machine,
  partitionWith,
  reservation,
  workload,
} from '@metad/state-machine/testing';
import { createUnreleased } from './released-files.js';

// The golden files hold a log with the decisions about capacity and lifecycle, its results, and a
// snapshot from its middle. Every later release must produce the same results from these bytes.
const LOG = join(import.meta.dirname, 'golden/managed-fields-level-4.json');
const SNAPSHOT = join(import.meta.dirname, 'golden/managed-fields-level-4.golden');
const term = asRaftTerm(1);

function writeLog() {
  const plain = { ...reservation, fields: { cpu: { type: 'integer', min: 0 } } };
  const log = partitionWith(
    { ...machine, reconciled: true, finalizers: ['drain'] },
    plain,
    workload,
  );
  const [m1, web] = [{ machine: 'm1' }, { name: 'web' }];
  const put = (name: string, cpu: number) => ({
    command: 'PutReservation',
    data: { ...m1, name, cpu },
  });
  log.send('PutMachine', { ...m1, cpu: 10, freeCpu: 99 });
  log.send('PutReservation', { ...m1, name: 'a', cpu: 4, ttlMs: 1_000 });
  log.send('PutWorkload', { ...web, cpu: 1 });
  log.send('PatchWorkload', { ...web, status: { address: 'a' }, observedGeneration: 3 });
  log.send('PutWorkload', { ...web, cpu: 2 });
  log.send('SetRecord', { kind: 'workload', id: 'web', data: { ...web, cpu: 1, generation: 3 } });
  log.send('FinalizeWorkload', { ...web, finalizer: 'dns' });
  log.send('DeleteWorkload', web);
  log.kinds({ type: 'ApplyKind', written: reservation });
  const snapshotIndex = log.entries.length;
  log.send('PutReservation', { ...m1, name: 'b', cpu: 7 });
  log.settleKinds();
  log.send('Batch', { commands: [put('b', 3), put('c', 4)] });
  log.send('Batch', { commands: [put('b', 3), put('b', 5)] });
  log.send('PatchMachine', { ...m1, cpu: 8 });
  log.send('DeleteMachine', m1);
  log.send('PutReservation', { ...m1, name: 'c', cpu: 1 });
  log.send('FinalizeMachine', { ...m1, finalizer: 'drain' });
  log.now += 10_000;
  log.expire();
  log.send('DeleteReservation', { ...m1, name: 'b' });
  log.send('DeleteWorkload', web);
  log.send('PatchWorkload', { ...web, cpu: 3 });
  log.send('SetRecord', { kind: 'workload', id: 'web', data: { ...web, cpu: 1 } });
  for (const finalizer of ['typo', 'dns', 'dns', 'cloud'])
    log.send('FinalizeWorkload', { ...web, finalizer });
  log.send('PutWorkload', { ...web, cpu: 1 });
  log.kinds({ type: 'ApplyKind', written: { ...workload, finalizers: ['dns'] } });
  log.send('DeleteWorkload', web);
  log.settleKinds();
  log.kinds({ type: 'RemoveKind', kind: 'workload', withRecords: true });
  log.send('DeleteWorkload', web);
  const entries = log.entries.map(({ data }) => Buffer.from(data).toString('base64'));
  return { snapshotIndex, entries, results: replay(partitionWith().machine, entries) };
}

const replay = (partition: PartitionStateMachine, entries: readonly string[]) =>
  entries.map((data) => {
    const entry = {
      index: asLogIndex(partition.appliedIndex() + 1),
      term,
      change: null,
      data: Buffer.from(data, 'base64'),
    };
    const result = partition.apply({ ...entry, kind: 'command' }, undefined);
    const outcome = (result as ApplyResult | undefined)?.outcome;
    const decision = outcome?.accepted
      ? { version: outcome.version, events: outcome.events }
      : outcome?.rejection;
    return { ...decision, digest: partition.digest() };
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

it('replays the commands of kinds with managed fields, as written at feature level 4', () => {
  expect(replay(partitionWith().machine, golden.entries)).toEqual(golden.results);
});

it('continues from a snapshot with a pending deletion and a pending kind change', async () => {
  const partition = partitionWith().machine;
  const index = asLogIndex(golden.snapshotIndex);
  await partition.restore({ index, term, conf: EMPTY_RAFT_CONFIG }, createReadStream(SNAPSHOT));
  expect(replay(partition, golden.entries.slice(index))).toEqual(golden.results.slice(index));
});
