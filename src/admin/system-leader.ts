import { Injectable } from '@nestjs/common';
import { LeaderSearches } from '../command/leader-search.js';
import { Consensus } from '../consensus/consensus.js';
import { PeerAdmin } from '../consensus/membership/peer-admin.js';
import { SYSTEM_PARTITION } from '../consensus/system-partition.js';
import { droppedError } from '../consensus/proposal-outcome.js';

/** Until this node has applied what partition 0 had committed before a request. */
const catchUpMs = 2_000;

/** What the leader of partition 0 does for the cluster, whichever node was asked. */
@Injectable()
export class SystemLeader {
  constructor(
    private readonly consensus: Consensus,
    private readonly peers: PeerAdmin,
    private readonly searches: LeaderSearches,
  ) {}

  /**
   * Makes this node know every change that was acknowledged before the call, through any node: it
   * would judge the next one by what is over. Throws NO_LEADER, POSITION_NOT_REACHED.
   */
  async caughtUp(): Promise<void> {
    const { consensus, searches } = this;
    await searches.through(() => consensus.linearize(SYSTEM_PARTITION, catchUpMs));
  }

  /** Does `act` if this node leads. Throws NOT_LEADER. */
  async here<Reply>(act: () => Promise<Reply>): Promise<Reply> {
    const { consensus } = this;
    if (consensus.serves(SYSTEM_PARTITION)) return act();
    throw droppedError(SYSTEM_PARTITION, 'notLeader', consensus.leaderOf(SYSTEM_PARTITION));
  }

  /**
   * Does `act` on the leader, wherever that is: another node does it as its `noun.verb`, and may
   * be asked again, so that what comes twice must change nothing.
   */
  do<Reply>(
    [noun, verb, body]: readonly [noun: string, verb: string, body: object],
    timeoutMs: number,
    act: () => Promise<Reply>,
  ): Promise<Reply> {
    const { consensus, peers, searches } = this;
    return searches.through(() => {
      const leader = consensus.leaderOf(SYSTEM_PARTITION);
      if (leader === null || leader === consensus.node.self) return this.here(act);
      return peers.ask<Reply>(leader, noun, verb, body, timeoutMs);
    });
  }
}
