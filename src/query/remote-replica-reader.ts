import { Inject, Injectable } from '@nestjs/common';
import { MetadError, type QueryReply, type QueryRequest } from '@metad/contract';
import type { Clock, LogIndex, PartitionId } from '@metad/foundation';
import { leaderSearchTimeoutMs } from '../command/leader-wait-queue.js';
import { CLOCK } from '../common/tokens.js';
import { ConsensusService } from '../consensus/consensus.service.js';
import { ReplicaLocator } from '../consensus/replicas/replica-locator.js';
import {
  noReplicaAnswersError,
  type TablesReport,
} from '../consensus/replicas/replica-requests.js';
import { consistencyWaitMs } from './query-ports.js';

/** Time limit for a replica's reply, in addition to the time for which the query may wait there. */
const replyMs = 1_000;

/** A log index of a remote partition, which includes all writes up to a known time. */
export interface RemoteHead {
  readonly index: LogIndex;
  /** The time, in milliseconds, by which the index may lag behind the partition's leader. */
  readonly lagMs: number;
}

export interface RemoteTablesHead extends RemoteHead {
  /** Returns the current estimate of how far the tables lag if they have not reached `index`. */
  tablesLagMs(): number;
}

/** Performs the steps of a query that concern a partition which this node cannot serve. */
@Injectable()
export class RemoteReplicaReader {
  /** For each partition, the last read index and the monotonic time at which it was requested. */
  private readonly confirmed = new Map<PartitionId, { index: LogIndex; at: number }>();

  constructor(
    private readonly locator: ReplicaLocator,
    private readonly consensus: ConsensusService,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {}

  isRemote(partition: PartitionId): boolean {
    return !this.locator.isLocal(partition);
  }

  /** Runs a look-up on another replica, which enforces the requested consistency. */
  async lookUp(
    partition: PartitionId,
    namespace: string,
    name: string,
    request: QueryRequest,
  ): Promise<QueryReply> {
    const { consistency, position } = request;
    const leaderMs = consistency === 'any' ? 0 : leaderSearchTimeoutMs;
    const mayWaitLong = consistency === 'bounded' || position !== undefined;
    const timeoutMs = (mayWaitLong ? consistencyWaitMs : leaderMs) + replyMs;
    const body = { partition, namespace, name, request };
    // Reading the leader starts a background refresh of it. Look-ups try the known leader first.
    this.consensus.leaderOf(partition);
    try {
      return await this.locator.ask<QueryReply>(partition, 'replica', 'look-up', body, timeoutMs);
    } catch (error) {
      // The transport cannot tell that an operation between nodes has no effect.
      if (!(error instanceof MetadError) || error.details['limit'] !== 'max_payload') throw error;
      const message = `the record is in partition ${partition} on another node, and exceeds the broker's max_payload`;
      throw new MetadError('TOO_LARGE', message, error.details);
    }
  }

  /**
   * Returns a read index with a guaranteed bound on its age. The leader is asked again unless the
   * last read index is at most `enoughMs` old. Without a leader, the result is the last read index,
   * or has an infinite lag if there is none.
   */
  async bound(partition: PartitionId, enoughMs: number): Promise<RemoteHead> {
    const { clock } = this;
    const at = clock.monotonic();
    const last = this.confirmed.get(partition) ?? { index: 0 as LogIndex, at: -Infinity };
    if (at - last.at <= enoughMs) return { index: last.index, lagMs: at - last.at };
    try {
      const index = await this.consensus.readIndex(partition, leaderSearchTimeoutMs);
      this.confirmed.set(partition, { index, at });
      return { index, lagMs: 0 };
    } catch (error) {
      if (!(error instanceof MetadError)) throw error;
      return { index: last.index, lagMs: clock.monotonic() - last.at };
    }
  }

  /**
   * Asks one replica of each partition for its applied index and for the lag of a projection. No
   * leader is needed. Throws NO_LEADER if a partition has no replica that can answer, because the
   * lag of the tables is then unknown.
   */
  async estimate(
    partitions: readonly PartitionId[],
    projection: string,
  ): Promise<Map<PartitionId, RemoteTablesHead>> {
    const { locator, clock } = this;
    const askedAt = clock.monotonic();
    const reports = await locator.askEach<TablesReport>(
      partitions,
      'replica',
      'tables',
      { projection },
      replyMs,
    );
    const heads = new Map<PartitionId, RemoteTablesHead>();
    for (const partition of partitions) {
      const report = reports.get(partition);
      if (report === undefined) {
        const reason = 'the lag of its tables is unknown';
        throw noReplicaAnswersError(partition, locator.replicasOf(partition), reason);
      }
      heads.set(partition, {
        index: report.applied,
        lagMs: report.lagMs,
        tablesLagMs: () => report.tablesLagMs + clock.monotonic() - askedAt,
      });
    }
    return heads;
  }
}
