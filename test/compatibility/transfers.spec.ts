import { expect, it } from '@jest/globals';
import {
  decodeSnapshotTransferReply,
  encodeSnapshotTransferReply,
} from '../../libs/raft/src/node/snapshot/snapshot-frames.js';
import { StreamServer } from '../../src/events/remote/stream-server.js';
import { readGoldenJson } from './released-files.js';

const REPLIES = {
  ofEarlierReleases: { status: 'next', next: 300 },
  withChunksInFlight: { status: 'next', next: 300, chunksInFlightMax: 64 },
} as const;

const encodeAll = () =>
  Object.fromEntries(
    Object.entries(REPLIES).map(([name, reply]) => [
      name,
      Buffer.from(encodeSnapshotTransferReply(reply)).toString('hex'),
    ]),
  );

it('reads and writes the replies of a snapshot transfer', async () => {
  const golden = await readGoldenJson('snapshot-transfer', 7, encodeAll);
  expect(encodeAll()).toEqual(golden);
  for (const [name, hex] of Object.entries(golden)) {
    expect(decodeSnapshotTransferReply(Buffer.from(hex, 'hex'))).toEqual(REPLIES[name]);
  }
  // Earlier releases ignore the bytes that follow the fields which they know.
  expect(golden['withChunksInFlight']).toBe(`${golden['ofEarlierReleases']}40`);
});

it('announces in the first page of an answer how many pages may be in flight', async () => {
  const server = new StreamServer({ after: () => () => undefined }, () => 6);
  const opened = await server.open(async function* () {
    yield 'null';
  });
  const page = { ...opened, stream: 'id' };
  expect(page).toEqual(await readGoldenJson('entry-stream', 7, () => page));
});
