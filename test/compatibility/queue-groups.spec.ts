import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';
import { nodeReportSchema } from '@metad/contract/node-report';
import { readQueueGroup, writeQueueGroup } from '../../src/node/queue-group/group-file.js';
import { decodeGroupFrame, encodeGroupFrame } from '../../src/node/queue-group/group-frame.js';
import { queueNameOf } from '../../src/transport/nats/queue-group/group-status.js';
import { readGoldenJson } from './released-files.js';

const directory = mkdtempSync(join(tmpdir(), 'metad-queue-group-'));
const file = join(directory, 'queue-group');
afterAll(() => rmSync(directory, { recursive: true }));

const status = {
  group: 3,
  isCleared: true,
  isListening: false,
  mayMove: true,
  leaseMs: 1_000,
  silent: ['n2', 'n3'],
  stranded: ['n3'],
  brokerId: 'NABC',
  reached: ['n4'],
  isServing: true,
};

it('keeps the file and the names of queue groups', async () => {
  await writeQueueGroup(directory, 3);
  const current = {
    file: readFileSync(file, 'utf8'),
    queues: [0, 1, 2, 3].map((group) => queueNameOf('metad', group)),
  };
  expect(await readGoldenJson('queue-groups', 6, () => current)).toMatchObject(current);
  expect(readQueueGroup(directory)).toBe(3);
});

it('keeps the frame, and the links in a report', async () => {
  const current = {
    frame: Buffer.from(encodeGroupFrame(status)).toString('hex'),
    facts: { links: [{ peer: 'n2', isCut: true, roundTripMs: null }], leaderZones: ['a'] },
  };
  expect(current).toEqual(await readGoldenJson('queue-groups', 7, () => current));
  expect(decodeGroupFrame(Buffer.from(current.frame, 'hex'))).toEqual(status);
  const facts = nodeReportSchema.shape.facts.pick({ links: true, leaderZones: true });
  expect(facts.parse(current.facts)).toEqual(current.facts);
});

it('ignores the further fields of a later release, a malformed frame and a damaged file', () => {
  const later = { ...status, zone: 'a' };
  expect(decodeGroupFrame(encodeGroupFrame(later))).toEqual(status);
  expect(decodeGroupFrame(encodeGroupFrame(status).subarray(0, 20))).toBeNull();
  expect(decodeGroupFrame(encodeGroupFrame({ ...status, group: -1 }))).toBeNull();
  writeFileSync(file, '\0\0');
  expect(readQueueGroup(directory)).toBe(0);
});
