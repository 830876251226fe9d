import { expect, it } from '@jest/globals';
import { asPartitionId } from '@metad/foundation';
import { placed } from '../fixtures/projection/applied-log.js';
import { PlacedLog } from '../fixtures/projection/placed-log.js';
import { readGoldenJson } from './released-files.js';

// A node without a replica receives these batches from nodes that may run another release.
it("reports a replica's entries and freshness as release 0.6 does", async () => {
  const cluster = new PlacedLog(1);
  const partition = asPartitionId(1);
  const [replica, , , reader] = cluster.nodes;
  cluster.append(partition, placed('acme', 'eu-1'));
  replica.freshness = { ageMs: 9_000, isStale: true };
  const answer = async (request) => {
    const body = { caller: reader.self, request };
    const { text } = await cluster.finish(reader.ask(replica.self, 'open', body, 5_000));
    return { request, batch: JSON.parse(text) };
  };
  const requests = [
    { type: 'heads', partitions: [partition] },
    { type: 'poll', groups: [{ selection: null, positions: [[partition, 0]] }] },
    { type: 'read', partition, after: 0, entriesMax: 10, selection: null, reader: null },
  ];
  const golden = await readGoldenJson('entry-batches', 6, () => Promise.all(requests.map(answer)));
  expect(golden.map(({ batch }) => batch.entries.length)).toEqual([0, 1, 1]);
  expect(await Promise.all(golden.map(({ request }) => answer(request)))).toMatchObject(golden);
});
