import { describe, expect, it } from '@jest/globals';
import { asLogIndex, asNodeName, asPartitionId, asRaftTerm, type Clock } from '@metad/foundation';
import { entryToJson, type Entry } from '@metad/raft';
import type { PeerAdminClient } from '../../transport/nats/peer-admin-client.js';
import { PeerLogReader } from './peer-log-reader.js';

const entryAt = (index: number): Entry => ({
  index: asLogIndex(index),
  term: asRaftTerm(3),
  kind: 'command',
  data: Uint8Array.of(index, 0, 255),
  change: null,
});

/**
 * Creates peers, each with the first log index that it holds, or null if it does not reply. All
 * logs end at index 20.
 */
function peerLog(held: Readonly<Record<string, number | null>>, replaced?: string) {
  const asked: string[] = [];
  const peers = {
    askOrNull: async (peer: string, _noun: string, _verb: string, { from }: { from: number }) => {
      asked.push(peer);
      const first = held[peer] ?? null;
      if (first === null) return null;
      const begin = Math.max(from, first);
      const entries = Array.from({ length: 21 - begin }, (_, at) =>
        entryToJson(entryAt(begin + at)),
      );
      return { entries, source: { disk: peer, incarnation: 'a' } };
    },
  } as unknown as PeerAdminClient;
  let now = 0;
  const clock: Clock = { now: () => now, monotonic: () => now, after: () => () => undefined };
  const others = () => Object.keys(held).map(asNodeName);
  const pass = (ms: number): void => void (now += ms);
  return {
    asked,
    pass,
    log: new PeerLogReader(peers, others, clock, (_peer, { disk }) => disk !== replaced),
  };
}

describe('log entries that a node lacks', () => {
  it('are fetched unchanged from the first peer that has them', async () => {
    const { log, asked } = peerLog({ n1: null, n2: 1, n3: 1 });
    const entries = await log.read(asPartitionId(1), asLogIndex(7));
    expect(entries?.map((entry) => ({ ...entry, data: [...entry.data] }))).toEqual(
      Array.from({ length: 14 }, (_, at) => ({ ...entryAt(7 + at), data: [7 + at, 0, 255] })),
    );
    expect(asked).toEqual(['n1', 'n2']);
  });

  it('are not taken from a disk that is no longer a member', async () => {
    const { log } = peerLog({ n2: 1 }, 'n2');
    await expect(log.read(asPartitionId(1), asLogIndex(7))).rejects.toThrow('may be on n2');
  });

  it('are not taken from a reply that starts at a later index', async () => {
    const { log, asked } = peerLog({ n2: 12, n3: 15 });
    expect(await log.read(asPartitionId(1), asLogIndex(7))).toBeNull();
    expect(asked).toEqual(['n2', 'n3']);
  });

  it('are awaited for a limited time while a peer that may have them is unreachable', async () => {
    const { log, pass } = peerLog({ n2: 12, n3: null });
    const read = () => log.read(asPartitionId(1), asLogIndex(7));
    await expect(read()).rejects.toThrow('may be on n3');
    pass(299_000);
    await expect(read()).rejects.toThrow('may be on n3');
    pass(1_000);
    expect(await read()).toBeNull();
  });
});
