import { Inject, Injectable, type OnApplicationShutdown, type OnModuleInit } from '@nestjs/common';
import type { NatsConnection } from '@nats-io/transport-node';
import { SYSTEM_PARTITION, type NatsSubjectBuilders } from '@metad/contract';
import {
  asNodeName,
  asPartitionId,
  delay,
  type Clock,
  type LogIndex,
  type NodeName,
  type PartitionId,
} from '@metad/foundation';
import type { RaftNode } from '@metad/raft';
import { z } from 'zod';
import {
  CLOCK,
  NATS_CONNECTION,
  NATS_SUBJECTS_TOKEN,
  NODE_CONFIGURATION_TOKEN,
} from '../../common/tokens.js';
import type { Configuration } from '@metad/settings/configuration.js';
import { BestEffortBroadcaster } from '../../transport/nats/best-effort-broadcaster.js';
import { RAFT_NODE } from '../raft/raft-node-resources.js';
import { PartitionDirectory } from '../state/partition-directory.js';
import { ReplicaLocator } from './replica-locator.js';
import {
  noReplicaAnswersError,
  type ConfirmedIndex,
  type ReadIndexReport,
  type ReplicaReport,
} from './replica-requests.js';

/** Minimum interval between two background requests for the leaders of remote partitions. */
const leaderRefreshMs = 1_000;
/** Time limit for a replica's status. */
const replyMs = 1_000;
/**
 * Maximum time that one replica waits for its leader to confirm a read index. A follower needs two
 * round trips, and a leader that cannot confirm in this time loses its leadership anyway.
 */
const confirmMsMax = 1_000;
/** Time limit for the reply with a read index. It leaves time to ask a second replica. */
const confirmReplyMs = 1_500;
const retryMs = 50;

const leaderHintSchema = z.object({ partition: z.number().int(), leader: z.string().max(64) });

interface ReadIndexBatch {
  readonly partitions: Set<PartitionId>;
  readonly reports: Promise<Map<PartitionId, ReadIndexReport>>;
}

/**
 * Obtains the leaders, read indexes and progress of the partitions that this node cannot serve.
 * Other nodes are asked only on demand, so an idle cluster sends no requests.
 */
@Injectable()
export class RemotePartitions implements OnModuleInit, OnApplicationShutdown {
  private readonly hints: BestEffortBroadcaster<z.infer<typeof leaderHintSchema>>;
  private unsubscribe: (() => void) | null = null;
  private leadersRequestedAt = -Infinity;
  private batch: ReadIndexBatch | null = null;
  private isStopped = false;

  constructor(
    @Inject(RAFT_NODE) private readonly node: RaftNode,
    private readonly locator: ReplicaLocator,
    private readonly directory: PartitionDirectory,
    @Inject(NATS_CONNECTION) connection: NatsConnection,
    @Inject(NATS_SUBJECTS_TOKEN) subjects: NatsSubjectBuilders,
    @Inject(NODE_CONFIGURATION_TOKEN) { cluster }: Configuration,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {
    const subject = subjects.hints(cluster, 'leaders');
    this.hints = new BestEffortBroadcaster(connection, subject, leaderHintSchema);
  }

  onModuleInit(): void {
    const { node, directory, hints, locator } = this;
    node.onLeaderChange(({ partition, serving }) => {
      if (!serving || partition === SYSTEM_PARTITION || !directory.known) return;
      if (directory.cluster().placement !== undefined)
        hints.publish({ partition, leader: node.self });
    });
    directory.onChange(({ placement }) => {
      if (placement === undefined || this.isStopped) return;
      this.unsubscribe ??= hints.subscribe((hint) => {
        const [partition, leader] = [asPartitionId(hint.partition), asNodeName(hint.leader)];
        if (locator.isLocal(partition) || !directory.members().includes(leader)) return;
        locator.noteLeader(partition, leader);
      });
    });
  }

  onApplicationShutdown(): void {
    this.isStopped = true;
    this.unsubscribe?.();
  }

  /**
   * Returns the last known leader of a partition. A new leader announces itself, but the
   * announcement can be lost, so the call also starts a refresh in the background.
   */
  leaderOf(partition: PartitionId): NodeName | null {
    const now = this.clock.monotonic();
    if (!this.locator.isLocal(partition) && now - this.leadersRequestedAt >= leaderRefreshMs) {
      this.leadersRequestedAt = now;
      this.refreshLeaders().catch(() => undefined);
    }
    return this.locator.knownLeaderOf(partition);
  }

  /** Asks a replica of each remote partition for its leader. */
  async refreshLeaders(): Promise<void> {
    const partitions = this.locator.remotePartitions();
    if (partitions.length === 0) return;
    this.leadersRequestedAt = this.clock.monotonic();
    await this.reports(partitions);
  }

  /** Returns the status of one replica of each partition. Omits a partition if none answers. */
  async reports(partitions: readonly PartitionId[]): Promise<Map<PartitionId, ReplicaReport>> {
    const { locator } = this;
    const reports = await locator.askEach<ReplicaReport>(
      partitions,
      'replica',
      'status',
      {},
      replyMs,
    );
    for (const id of partitions) locator.noteLeader(id, reports.get(id)?.leader ?? null);
    return reports;
  }

  /**
   * Returns a read index that the partition's leader has confirmed after the call began. Throws
   * NO_LEADER if there is none within `timeoutMs`.
   */
  async readIndex(partition: PartitionId, timeoutMs: number): Promise<LogIndex> {
    return (await this.confirm(partition, timeoutMs)).index;
  }

  /** Like `readIndex`, but also tells whether transactions may be open at the index. */
  async confirm(partition: PartitionId, timeoutMs: number): Promise<ConfirmedIndex> {
    const { locator, clock } = this;
    const dueAt = clock.monotonic() + timeoutMs;
    do {
      // The replica may have moved to this node since the last attempt.
      const confirmed = locator.isLocal(partition)
        ? await this.node.readIndex(partition, confirmMsMax).then(
            (index): ConfirmedIndex => ({ index, mayHaveOpenParts: true }),
            () => undefined,
          )
        : await this.readIndexInBatch(partition);
      if (confirmed !== undefined) return confirmed;
      await delay(clock, retryMs);
    } while (clock.monotonic() < dueAt && !this.isStopped);
    const reason = 'no leader confirmed the read; retry';
    throw noReplicaAnswersError(partition, locator.replicasOf(partition), reason);
  }

  /** Combines the calls that are made before the next microtask into one request per node. */
  private async readIndexInBatch(partition: PartitionId): Promise<ConfirmedIndex | undefined> {
    if (this.batch === null) {
      const partitions = new Set<PartitionId>();
      const reports = Promise.resolve().then(() => {
        this.batch = null;
        const body = { waitMs: confirmMsMax };
        return this.locator.askEach<ReadIndexReport>(
          [...partitions],
          'replica',
          'read-index',
          body,
          confirmReplyMs,
        );
      });
      this.batch = { partitions, reports };
    }
    this.batch.partitions.add(partition);
    const report = (await this.batch.reports).get(partition);
    if (report !== undefined) this.locator.noteLeader(partition, report.leader);
    return report;
  }
}
