import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { beforeAll, expect, it } from '@jest/globals';
import { asLogIndex, asRaftTerm } from '@metad/foundation';
import { encodeJsonLogEntry, type PartitionStateMachine } from '@metad/state-machine';
import { EMPTY_RAFT_CONFIG, partitionWith } from '@metad/state-machine/testing';
import { ChangingSites } from '../fixtures/changing-constraints.js';
import { readGoldenJson } from './released-files.js';

// The golden file holds a log in which unique constraints are rejected, added and dropped, its
// results, and a snapshot from the last step of a change, with the open parts of a `_SyncClaims`.
const term = asRaftTerm(1);

async function generate() {
  const sites = new ChangingSites();
  const { log } = sites;
  sites.useLevel(4);
  sites.declare({ uniqueInNamespace: ['domain'] });
  await sites.put({ a: 'x', b: 'y', c: 'z' });
  sites.useLevel(5);
  await sites.put({ a: 'y', b: 'x' });
  await sites.put({ d: 'h', e: 'h' }, 'host');
  await sites.change({ uniqueInNamespace: ['host'] });
  sites.declare({ uniqueInNamespace: ['host'] });
  await sites.put({ e: 'i' }, 'host');
  await sites.finishStep();
  await sites.put({ a: 'x' });
  const snapshotIndex = asLogIndex(log.entries.length + 2);
  await sites.finishStep();
  log.commit(encodeJsonLogEntry('digest', log.stamp(), { agreed: null }));
  const entries = log.entries.map(({ data }) => Buffer.from(data).toString('base64'));
  const snapshot = (await buffer(log.replay(snapshotIndex).capture().chunks())).toString('base64');
  return { snapshotIndex, snapshot, entries, results: replay(partitionWith().machine, entries) };
}

const replay = (partition: PartitionStateMachine, entries: readonly string[]) =>
  entries.map((text) => {
    const [index, data] = [asLogIndex(partition.appliedIndex() + 1), Buffer.from(text, 'base64')];
    const result = partition.apply({ index, term, kind: 'command', change: null, data }, undefined);
    return { result, records: partition.digest(), state: partition.mark?.digest };
  });

let golden: Awaited<ReturnType<typeof generate>>;

beforeAll(async () => {
  golden = await readGoldenJson('claim-holders', 5, generate);
});

it('replays changes of unique constraints, as written at feature level 5', () => {
  expect(replay(partitionWith().machine, golden.entries)).toEqual(golden.results);
});

it('continues from a snapshot in which claims are being released', async () => {
  const partition = partitionWith().machine;
  const index = golden.snapshotIndex;
  const chunks = Readable.from([Buffer.from(golden.snapshot, 'base64')]);
  await partition.restore({ index, term, conf: EMPTY_RAFT_CONFIG }, chunks);
  expect(partition.transactions.openPartCount).toBe(2);
  expect(partition.kinds.find('site')).toMatchObject({
    releasing: [['domain']],
    constraintsSince: { host: 6 },
  });
  expect(replay(partition, golden.entries.slice(index))).toEqual(golden.results.slice(index));
});
