import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { afterAll, expect, it } from '@jest/globals';
import { asLogIndex, asPartitionId, asTerm } from '@metad/foundation';
import { openSnapshotStore } from './file-snapshot-store.js';

const directory = mkdtempSync(join(tmpdir(), 'metad-snapshots-'));
afterAll(() => rmSync(directory, { recursive: true }));

it('stores a snapshot whose state machine yields a chunk above the limit', async () => {
  const store = openSnapshotStore({ directory });
  const conf = { voters: [], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
  const meta = { index: asLogIndex(1), term: asTerm(1), conf };
  const chunks = [randomBytes(1_100_000), randomBytes(5)];
  await store.write(asPartitionId(1), meta, Readable.from(chunks));
  const read = await buffer(store.read(asPartitionId(1), meta.index));
  expect(read.equals(Buffer.concat(chunks))).toBe(true);
});
