import { Injectable } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import { type PartitionId, mapInGroups } from '@metad/foundation';
import { LeaderRouter } from '../command/leader-router.js';
import { PeerAdminClient } from '../transport/nats/peer-admin-client.js';

/** Runs an operation on the leaders of user partitions, whichever node received the request. */
@Injectable()
export class PartitionLeaderRouter {
  constructor(
    private readonly peers: PeerAdminClient,
    private readonly leaderRouter: LeaderRouter,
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
    const runOnLeader = (body: Body): Promise<Reply> =>
      this.leaderRouter.run(() => ({
        partition: body.partition,
        runLocally: () => act(body),
        sendTo: (leader) => this.peers.ask<Reply>(leader, noun, verb, body, timeoutMs),
      }));
    const results = new Map<PartitionId, Reply>();
    const errors = new Map<PartitionId, MetadError>();
    await mapInGroups(bodies, async (body) => {
      try {
        results.set(body.partition, await runOnLeader(body));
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
