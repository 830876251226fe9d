import { Injectable } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import type { PartitionId } from '@metad/foundation';
import { LeaderWaitQueue } from '../command/leader-wait-queue.js';
import { ConsensusService } from '../consensus/consensus.service.js';
import { PeerAdminClient } from '../consensus/membership/peer-admin-client.js';
import { mapInGroups } from './map-in-groups.js';

/** Runs an operation on the leaders of user partitions, whichever node received the request. */
@Injectable()
export class PartitionLeaderRouter {
  constructor(
    private readonly consensus: ConsensusService,
    private readonly peers: PeerAdminClient,
    private readonly leaderWaitQueue: LeaderWaitQueue,
  ) {}

  /**
   * Sends each body as the operation `noun.verb` to the leader of its partition, or calls `act` if no
   * other node is known to lead it. The operation must be idempotent. If a partition fails, the others
   * are still attempted, and the error names the failed partitions.
   */
  async runOnLeaders<Body extends { readonly partition: PartitionId }, Reply>(
    [noun, verb, bodies]: readonly [noun: string, verb: string, bodies: readonly Body[]],
    timeoutMs: number,
    act: (body: Body) => Promise<Reply>,
  ): Promise<Map<PartitionId, Reply>> {
    const send = (body: Body): Promise<Reply> => {
      const leader = this.consensus.leaderOf(body.partition);
      if (leader === null || leader === this.consensus.node.self) return act(body);
      return this.peers.ask<Reply>(leader, noun, verb, body, timeoutMs);
    };
    const results = new Map<PartitionId, Reply>();
    const errors = new Map<PartitionId, MetadError>();
    await mapInGroups(bodies, async (body) => {
      try {
        results.set(body.partition, await this.leaderWaitQueue.withRetries(() => send(body)));
      } catch (error) {
        if (!(error instanceof MetadError)) throw error;
        errors.set(body.partition, error);
      }
    });
    const [first] = errors.values();
    if (first === undefined) return results;
    const partitions = [...errors.keys()].sort((a, b) => a - b);
    const message =
      `the operation may have taken effect in part, and can be repeated safely; ` +
      `it is not confirmed in partition ${partitions.join(', ')}: ${first.code}, ${first.message}`;
    const code = first.code === 'STORAGE_FULL' ? first.code : 'OUTCOME_UNKNOWN';
    throw new MetadError(code, message, { partitions });
  }
}
