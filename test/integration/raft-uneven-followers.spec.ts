import { afterEach, describe, expect, it } from '@jest/globals';
import { asNodeName, asPartitionId, type NodeName } from '@metad/foundation';
import type { RaftCluster } from './raft/raft-cluster.js';
import { startVirtualCluster } from './raft/virtual-cluster.js';

const [LEADER, NEAR, FAR] = [asNodeName('n1'), asNodeName('n2'), asNodeName('n3')];
const ID = asPartitionId(1);
/** Round-trip time between the leader and the more distant follower. */
const roundTripMs = 4;

describe('a near and a distant follower, in virtual time', () => {
  let cluster: RaftCluster;
  let now: () => number;
  let texts: string[];
  let cutOff: NodeName | null;

  async function start(): Promise<void> {
    const limits = { heartbeatMs: 500, electionMs: 5_000 };
    const started = await startVirtualCluster({ partitions: 1, limits, coreUse: () => 0 });
    [cluster, texts, cutOff] = [started.cluster, [], null];
    now = () => started.time.clock.monotonic();
    expect(await cluster.leader(ID)).toBe(LEADER);
    await cluster.pass(20 * roundTripMs);
    started.hub.route = (from, to) => {
      if (to === cutOff) return [];
      return [from === FAR || to === FAR ? roundTripMs / 2 : 1];
    };
  }

  afterEach(() => cluster.stopAll());

  /** Writes `count` commands sequentially and returns the latency of each. */
  async function write(count: number): Promise<number[]> {
    const times: number[] = [];
    while (times.length < count) {
      const [began, text] = [now(), `c${texts.length}`];
      texts.push(text);
      expect(await cluster.propose(LEADER, ID, text)).toMatchObject({ kind: 'applied' });
      times.push(now() - began);
    }
    return times;
  }

  it('keep committing at once when the near follower becomes unreachable', async () => {
    await start();
    await write(10);
    cutOff = NEAR;
    expect(Math.max(...(await write(10)))).toBeLessThanOrEqual(roundTripMs + 1);
  });

  it('serve a linearizable read on the distant follower within a round trip', async () => {
    await start();
    await write(10);
    await cluster.until(cluster.member(FAR).node.readIndex(ID, 1_000));
    await cluster.pass(roundTripMs);
    expect(cluster.appliedOn(FAR, ID)).toEqual(texts);
  });

  it('keep all acknowledged commands when the leader is killed', async () => {
    await start();
    await write(10);
    await cluster.kill(LEADER);
    expect(await cluster.leader(ID)).toBe(NEAR);
    await cluster.agreed(ID, texts);
  });

  it('do not delay the election when the follower that campaigns first lacks entries', async () => {
    await start();
    cutOff = NEAR;
    await write(10);
    await cluster.kill(LEADER);
    cutOff = null;
    await cluster.eventually(() => cluster.member(FAR).node.leaderOf(ID) !== LEADER || null);
    await cluster.pass(5 * roundTripMs); // A tick takes 250 ms.
    expect(cluster.member(FAR).node.leaderOf(ID)).toBe(FAR);
  });
});
