import { Inject, Injectable } from '@nestjs/common';
import type { ErasureScope } from '@metad/eventsourcing';
import { asLogIndex, type Clock, type LogIndex, type PartitionId } from '@metad/foundation';
import {
  countRecordsInScope,
  hashErasureScope,
  type Horizon,
  type RememberedErasures,
  type RetentionEntryResult,
  type PartitionStateMachine,
} from '@metad/state-machine';
import { LeaderWaitQueue } from '../../command/leader-wait-queue.js';
import { CLOCK } from '../../common/tokens.js';
import { ConsensusService } from '../../consensus/consensus.service.js';
import { PartitionStateMachines } from '../../consensus/state/partition-state-machines.js';
import { requireLocalMachine } from '../../consensus/replicas/local-machine.js';
import { ReplicaLocator } from '../../consensus/replicas/replica-locator.js';
import { HorizonSearch } from '../../consensus/retention/horizon-search.js';
import { PeerOperation } from '../admin-operation.js';
import {
  horizonBody,
  planErasureBody,
  planTrimBody,
  type HorizonBody,
  type PlanErasureBody,
  type PlanTrimBody,
} from './request-schemas.js';

const catchUpMs = 2_000;
/** Time limit for a replica to confirm a read index, to apply the log up to it, and to reply. */
const askMs = 2 * catchUpMs + 1_000;

/** A planned or completed move of one partition's horizon. */
export type HorizonMove = Pick<RetentionEntryResult, 'horizonBefore' | 'horizon'>;

export interface TrimPlan extends HorizonMove {
  /** False if the search stopped at its time limit, so that a later horizon may also qualify. */
  readonly isComplete: boolean;
}

/** The state of a partition before an erasure. The move is the one that `now` would cause. */
export interface ErasurePlan extends HorizonMove {
  readonly applied: LogIndex;
  readonly existingRecords: number;
  /** The index of the latest erasure of the same scope, if the partition remembers one. */
  readonly erasedAt?: LogIndex | undefined;
  /** Set if a read model of the namespace is registered, which only the namespace's home partition knows. */
  readonly hasReadModels?: true;
  /** Set if the partition has the registration of a read model that reads all namespaces. */
  readonly hasModelOverAll?: true;
  /** Set if the results that are kept for retries may have values whose history has been trimmed. */
  readonly hasTrimmedOutcomes?: true;
}

/** Reads the horizon of a partition and plans trims and erasures, on any replica of the partition. */
@Injectable()
export class HistoryInspector {
  constructor(
    private readonly machines: PartitionStateMachines,
    private readonly consensus: ConsensusService,
    private readonly locator: ReplicaLocator,
    private readonly search: HorizonSearch,
    private readonly leaderWaitQueue: LeaderWaitQueue,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {}

  /** Returns the horizon that one replica has applied. No leader is needed. */
  horizonOf(partition: PartitionId): Promise<Horizon> {
    return this.run('horizon', { partition }, () =>
      requireLocalMachine(this.machines, partition).horizon(),
    );
  }

  /**
   * Finds the new horizon of a partition, at most at index `limit`. A null `before` means now.
   * `endsAt` is the monotonic time at which the search stops.
   */
  planTrim(
    partition: PartitionId,
    before: number | null,
    limit: number | null,
    endsAt: number,
  ): Promise<TrimPlan> {
    const searchMs = Math.max(0, endsAt - this.clock.monotonic());
    const request = { partition, before, limit, searchMs };
    return this.run('plan-trim', request, (body) => this.localTrimPlan(body), askMs + searchMs);
  }

  planErasure(partition: PartitionId, scope: ErasureScope): Promise<ErasurePlan> {
    const request = { partition, scope };
    return this.run('plan-erasure', request, (body) => this.localErasurePlan(body), askMs);
  }

  @PeerOperation('retention.horizon', horizonBody)
  horizonForPeer({ partition }: HorizonBody): Horizon {
    this.locator.requireStarted();
    return requireLocalMachine(this.machines, partition).horizon();
  }

  @PeerOperation('retention.erasures', horizonBody)
  erasuresForPeer({ partition }: HorizonBody): RememberedErasures {
    this.locator.requireStarted();
    return requireLocalMachine(this.machines, partition).erasures();
  }

  @PeerOperation('retention.plan-trim', planTrimBody)
  async localTrimPlan({ partition, before, limit, searchMs }: PlanTrimBody): Promise<TrimPlan> {
    const machine = await this.currentMachine(partition);
    const horizonBefore = machine.horizon();
    const full = machine.fullHorizon();
    const last = asLogIndex(Math.min(limit ?? Infinity, full.index));
    if (before === null) {
      const horizon = last > horizonBefore.index ? { ...full, index: last } : horizonBefore;
      return { horizonBefore, horizon, isComplete: true };
    }
    const endsAt = this.clock.monotonic() + searchMs;
    const query = { partition, horizon: horizonBefore, last, before, endsAt };
    return { horizonBefore, ...(await this.search.find(query)) };
  }

  @PeerOperation('retention.plan-erasure', planErasureBody)
  async localErasurePlan({ partition, scope }: PlanErasureBody): Promise<ErasurePlan> {
    const machine = await this.currentMachine(partition);
    const hash = hashErasureScope(scope);
    return {
      erasedAt: machine.erasures().items.find((erasure) => erasure.hash === hash)?.index,
      ...(machine.readers.models.list(scope.namespace).length > 0 && { hasReadModels: true }),
      ...(machine.readers.models.hasModelOverAll() && { hasModelOverAll: true }),
      ...(machine.hasTrimmedOutcomes(scope.namespace) && { hasTrimmedOutcomes: true }),
      applied: machine.appliedIndex(),
      existingRecords: countRecordsInScope(machine.records, scope),
      horizonBefore: machine.horizon(),
      horizon: machine.fullHorizon(),
    };
  }

  /** Returns the local state machine once it has applied every acknowledged entry. */
  private async currentMachine(partition: PartitionId): Promise<PartitionStateMachine> {
    await this.consensus.linearize(partition, catchUpMs);
    return requireLocalMachine(this.machines, partition);
  }

  private run<Body extends HorizonBody, Reply>(
    verb: string,
    body: Body,
    local: (body: Body) => Reply | Promise<Reply>,
    timeoutMs?: number,
  ): Promise<Reply> {
    return this.leaderWaitQueue.withRetries(() =>
      this.locator.runOnReplica(
        body.partition,
        ['retention', verb, body],
        () => local(body),
        timeoutMs,
      ),
    );
  }
}
