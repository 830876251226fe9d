import { randomBytes } from 'node:crypto';
import { describe, expect, it } from '@jest/globals';
import { asLogIndex, asNodeName, asPartitionId } from '@metad/foundation';
import { requestWholeEntries } from '@metad/raft';
import { encodeCarriedEntry } from '@metad/state-machine';
import { AdminApiBackupSource } from '@metad/backup/create/admin-api-backup-source.js';
import { PeerLogReader } from '../../consensus/log/peer-log-reader.js';
import { LogOperations } from './log.operations.js';

const PAYLOAD_BYTES_MAX = 8_192;
const [partition, from] = [asPartitionId(1), asLogIndex(1)];
const clock = { now: () => 0, monotonic: () => 0, after: () => () => undefined };

/** Returns the log operations of a node whose archive holds one entry of the given size. */
function nodeWithEntry(bytes: number) {
  const entry = { index: 1, term: 2, kind: 'command', change: null, data: randomBytes(bytes) };
  const archived = [entry];
  const raft = {
    node: { readCommitted: () => null, status: () => ({}) },
    archive: { files: () => [{ first: 1, last: 1, writtenAt: 5 }] },
    readArchived: async () => archived,
    source: () => ({ disk: 'disk', incarnation: 'incarnation' }),
  };
  const connection = { info: { max_payload: PAYLOAD_BYTES_MAX } };
  const operations = new LogOperations(raft as never, null as never, connection as never);
  const ask = async (operation: 'entries' | 'history', body: object) => {
    const text = JSON.stringify(await operations[operation]({ offset: 0, ...body } as never));
    expect(text.length).toBeLessThanOrEqual(PAYLOAD_BYTES_MAX);
    return JSON.parse(text);
  };
  return { entry, archived, ask };
}

describe.each([10, 5_376, 5_377, 6_144, 30_000])('a log entry of %d bytes', (bytes) => {
  it('reaches a peer that replays the log', async () => {
    const { entry, ask } = nodeWithEntry(bytes);
    const peers = { askOrNull: (_peer, _noun, operation, body) => ask(operation, body) };
    const reader = new PeerLogReader(
      peers as never,
      () => [asNodeName('n1')],
      clock,
      () => true,
    );
    expect(await reader.read(partition, from)).toEqual([entry]);
  });

  it('reaches a backup', async () => {
    const { entry, ask } = nodeWithEntry(bytes);
    const source = new AdminApiBackupSource({
      ask: (_node, _act, body) => ask('entries', body),
      clock,
    });
    expect(await source.entries(partition, from)).toEqual([entry]);
  });

  it('is returned by log.history', async () => {
    const { entry, ask } = nodeWithEntry(bytes);
    const answer = await requestWholeEntries((continuation) =>
      ask('history', { partition, from, writtenSince: 0, ...continuation }),
    );
    expect(answer).toEqual({ entries: [entry], reply: expect.objectContaining({ writtenAt: 5 }) });
  });
});

it('does not join the parts of two different entries', async () => {
  const { entry, archived, ask } = nodeWithEntry(30_000);
  const answer = await requestWholeEntries((continuation) => {
    if (continuation.offset !== undefined) archived[0] = { ...entry, term: 3 };
    return ask('entries', { partition, from, ...continuation });
  });
  expect(answer).toBeNull();
});

it('names the original command of a carried entry in log.read', () => {
  const cause = { commandId: 'id', command: 'PlaceTenant', actor: null, reason: null };
  const data = encodeCarriedEntry({ ...cause, time: 1, rejected: null, changes: [], commands: [] });
  const raft = { node: { readCommitted: () => [{ index: 1, term: 1, kind: 'command', data }] } };
  const operations = new LogOperations(raft as never, null as never, null as never);
  expect(operations.readHere({ partition, from, limit: 1 })).toMatchObject({
    items: [{ type: 'carried', commandId: 'id', command: 'PlaceTenant' }],
  });
});
