import { describe, expect, it } from '@jest/globals';
import { createNatsSubjectBuilders } from '@metad/contract';
import { asNodeName } from '@metad/foundation';
import { formatIncarnation } from '@metad/raft';
import { PeerHandshake } from './peer-handshake.js';

const restoredAt = (startedAt: number) => ({
  incarnation: formatIncarnation({ startedAt, family: 'aaaaaa', random: '000000' }),
  former: ['first'],
});
const own = restoredAt(2);

/** Returns the handshake of a restored node to which every peer gives `reply`. */
function handshakeOf(asOf: number, reply: object | null = null) {
  const recorded: unknown[] = [];
  const raft = {
    disk: { own: 'a', forgotten: [], members: null },
    log: { recovered: () => [] },
    node: { status: () => null, partitions: () => [0] },
  };
  const machines = {
    members: { disks: { n1: 'a' }, asOf, ...own },
    system: { state: () => (asOf === 0 ? null : own) },
    recordMembers: (list: unknown) => recorded.push(list),
  };
  const handshake = new PeerHandshake(
    { node: 'n1', cluster: 'c', members: ['n1'], partitions: 1 } as never,
    raft as never,
    machines as never,
    { askOrNull: async () => reply } as never,
    null as never,
    createNatsSubjectBuilders('metad.v1'),
    {} as never,
  );
  return { handshake, recorded };
}

describe('the handshake of a restored node', () => {
  it('claims no incarnation before its first start', () => {
    const { incarnation, former, restored } = handshakeOf(0).handshake.hello();
    expect([incarnation, former, restored]).toEqual([undefined, undefined, own]);
  });

  it('does not adopt the members of a newer incarnation', async () => {
    const reply = { disks: { n2: 'b' }, asOf: 1, gathered: '*', ...restoredAt(3) };
    const { handshake, recorded } = handshakeOf(5, reply);
    expect(await handshake.greet(asNodeName('n2'))).toBe(reply);
    expect(recorded).toEqual([]);
  });
});
