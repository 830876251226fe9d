import { describe, expect, it } from '@jest/globals';
import { asNodeName } from '@metad/foundation';
import type { Clock, NodeName } from '@metad/foundation';
import type { RaftEngine } from '../raft-engine.js';
import type { NodeLimits } from '../node-options.js';
import { LeadershipTransfers } from './leadership-transfers.js';

const [n1, n2] = [asNodeName('n1'), asNodeName('n2')];

/** Sets up one partition of a draining node, with that node's view of the election. */
class Stage {
  now = 0;
  readonly given: NodeName[] = [];
  readonly partition = {
    role: 'leader' as 'leader' | 'follower',
    leader: n1 as NodeName | null,
    isLive: true,
    proposals: { queued: 0 },
    replica: {
      status: () => ({
        role: this.partition.role,
        transferTarget: null,
        confInForce: { voters: [n1, n2] },
        progress: new Map([[n2, { match: 7 }]]),
      }),
    },
  };
  private readonly engine = {
    draining: true,
    tickListeners: [] as (() => void)[],
    partitions: new Map([[1, this.partition]]),
    peers: {
      self: n1,
      mayLead: () => true,
      bestSuited: (nodes: NodeName[]) => nodes,
      mayReturn: () => false,
    },
    giveTo: (_partition: unknown, to: NodeName) => this.given.push(to),
  };
  readonly transfers = new LeadershipTransfers(
    this.engine as unknown as RaftEngine,
    { monotonic: () => this.now } as Clock,
    { electionMs: 1_000 } as NodeLimits,
  );

  async tick(ms: number): Promise<void> {
    this.now += ms;
    for (const listener of this.engine.tickListeners) listener();
    await Promise.resolve();
  }
}

describe('draining a node', () => {
  it('waits until another node has taken over, because the election may fail', async () => {
    const stage = new Stage();
    let isOver = false;
    const farewell = stage.transfers
      .giveAllAway(10_000, () => 0)
      .then(() => {
        isOver = true;
      });
    await stage.tick(100);
    expect(stage.given).toEqual([n2, n2]);
    Object.assign(stage.partition, { role: 'follower', leader: null });
    await stage.tick(100);
    expect(isOver).toBe(false);
    Object.assign(stage.partition, { role: 'leader', leader: n1 });
    await stage.tick(100);
    expect(stage.given).toEqual([n2, n2, n2]);
    Object.assign(stage.partition, { role: 'follower', leader: n2 });
    await stage.tick(100);
    expect(isOver).toBe(true);
    await farewell;
  });

  it('does not wait forever for a new leader', async () => {
    const stage = new Stage();
    Object.assign(stage.partition, { role: 'follower', leader: null });
    let isOver = false;
    void stage.transfers.giveAllAway(10_000, () => 0).then(() => (isOver = true));
    await stage.tick(1_900);
    expect(isOver).toBe(false);
    await stage.tick(200);
    expect(isOver).toBe(true);
  });
});
