import { expect, it } from '@jest/globals';
import {
  decodeSnapshotTransferReply,
  encodeSnapshotTransferReply,
} from '../../libs/raft/src/node/snapshot/snapshot-frames.js';
import { StreamServer } from '../../src/events/remote/stream-server.js';
import { readGoldenJson } from './released-files.js';

const reply = { status: 'next', next: 300, chunksInFlightMax: 64 } as const;

it('reads and writes the reply of a snapshot transfer', async () => {
  const withChunksInFlight = Buffer.from(encodeSnapshotTransferReply(reply)).toString('hex');
  const golden = await readGoldenJson('snapshot-transfer', 7, () => ({ withChunksInFlight }));
  expect(withChunksInFlight).toBe(golden.withChunksInFlight);
  expect(decodeSnapshotTransferReply(Buffer.from(golden.withChunksInFlight, 'hex'))).toEqual(reply);
});

it('announces in the first page of an answer how many pages may be in flight', async () => {
  const server = new StreamServer({ after: () => () => undefined }, () => 6);
  const opened = await server.open(async function* () {
    yield 'null';
  });
  const page = { ...opened, stream: 'id' };
  expect(page).toEqual(await readGoldenJson('entry-stream', 7, () => page));
});
