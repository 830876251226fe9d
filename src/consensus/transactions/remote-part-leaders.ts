import { Injectable } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import type { PartitionId } from '@metad/foundation';
import {
  TRANSACTION_LIMITS,
  type ApplyResult,
  type DryRunResult,
  type OutcomesRequest,
  type PartOperations,
  type PartStatus,
  type PreparedResult,
  type PrepareEntryPayload,
  type Probe,
  type ProbeAnswer,
  type ResolveEntryPayload,
  type ResolveResult,
  type StatusRequest,
} from '@metad/state-machine';
import { ConsensusService } from '../consensus.service.js';
import { ReplicaLocator } from '../replicas/replica-locator.js';
import { proposalDroppedError } from '../proposal-outcome.js';

/** Time limit for a leader's reply, in addition to any time that it waits for a key or an outcome. */
const replyMs = 1_500;

/** The result is nested, so that the transport never takes it for the reply to a command. */
export interface PartReply<Result> {
  readonly result: Result;
}

/** Sends the peer operations `transaction.*` to the last known leader of a partition, once. */
@Injectable()
export class RemotePartLeaders implements PartOperations {
  constructor(
    private readonly consensusService: ConsensusService,
    private readonly replicaLocator: ReplicaLocator,
  ) {}

  prepare(
    partition: PartitionId,
    payload: PrepareEntryPayload,
  ): Promise<ApplyResult | PreparedResult> {
    return this.ask(partition, 'prepare', payload, TRANSACTION_LIMITS.lockWaitMs + replyMs);
  }

  resolve(partition: PartitionId, payload: ResolveEntryPayload): Promise<ResolveResult> {
    return this.ask(partition, 'resolve', payload);
  }

  status(partition: PartitionId, request: StatusRequest): Promise<PartStatus> {
    return this.ask(partition, 'status', request);
  }

  dryRun(partition: PartitionId, payload: PrepareEntryPayload): Promise<DryRunResult> {
    return this.ask(partition, 'dry-run', payload);
  }

  probe(partition: PartitionId, probe: Probe): Promise<ProbeAnswer> {
    return this.ask(partition, 'probe', probe);
  }

  awaitOutcomes(partition: PartitionId, request: OutcomesRequest): Promise<boolean> {
    return this.ask(partition, 'await-outcomes', request, TRANSACTION_LIMITS.lockWaitMs + replyMs);
  }

  private async ask<Result>(
    partition: PartitionId,
    verb: string,
    payload: object,
    timeoutMs = replyMs,
  ): Promise<Result> {
    const leader = this.consensusService.leaderOf(partition);
    if (leader === null || leader === this.consensusService.node.self) {
      throw proposalDroppedError(partition, 'noLeader', null);
    }
    try {
      const body = { partition, payload };
      const reply = await this.replicaLocator.askNode<PartReply<Result>>(
        leader,
        null,
        'transaction',
        verb,
        body,
        timeoutMs,
      );
      return reply.result;
    } catch (error) {
      // Only a `resolve` has a shorter reply when it is repeated.
      const isTooLarge = error instanceof MetadError && error.details['limit'] === 'max_payload';
      if (!isTooLarge || verb === 'resolve') throw error;
      const message = `the steps in partition ${partition}, or their results, exceed the broker's max_payload`;
      throw new MetadError('TOO_LARGE', message, error.details);
    }
  }
}
