import { describe, expect, it } from '@jest/globals';
import { asNodeName, asPartitionId } from '@metad/foundation';
import { ManualClock } from '../../libs/client/src/testing/index.js';
import { PeerMemoryPressure } from './peer-memory-pressure.js';

const NODES = ['n1', 'n2', 'n3', 'n4'];
const [withN4, withoutN4] = [asPartitionId(1), asPartitionId(2)];

/** Creates the trackers of n1 and n4. The memory of n4 is full while `state.isFull` is set. */
function twoNodes() {
  const clock = new ManualClock();
  const state = { isFull: false, sent: 0 };
  const cluster = {
    members: NODES.map((node) => ({ node, disk: node, zone: null })),
    placement: { partitions: [{ target: ['n1', 'n2', 'n4'] }, { target: ['n1', 'n2', 'n3'] }] },
  };
  const directory = {
    cluster: () => cluster,
    members: () => NODES,
    onChange: (listener: (state: object) => void) => listener(cluster),
  };
  const leader = new PeerMemoryPressure(
    null as never,
    directory as never,
    null as never,
    'n1',
    clock,
  );
  const peers = {
    ask: async (to: string, _noun: string, _verb: string, { node }: { node: string }) => {
      state.sent += 1;
      if (to === 'n1') leader.noteFull(asNodeName(node));
    },
  };
  const memory = { isFull: () => state.isFull };
  new PeerMemoryPressure(
    memory as never,
    directory as never,
    peers as never,
    'n4',
    clock,
  ).onModuleInit();
  return { clock, state, leader };
}

describe("another node's memory", () => {
  it('causes no messages while it is not full', async () => {
    const { clock, state } = twoNodes();
    await clock.advance(10_000);
    expect(state.sent).toBe(0);
  });

  it('limits only the partitions of that node, and only while it is full', async () => {
    const { clock, state, leader } = twoNodes();
    state.isFull = true;
    await clock.advance(10_000);
    expect(leader.fullReplicaOf(withN4)).toBe('n4');
    expect(leader.fullReplicaOf(withoutN4)).toBeNull();
    state.isFull = false;
    await clock.advance(4_000);
    expect(leader.fullReplicaOf(withN4)).toBeNull();
  });
});
