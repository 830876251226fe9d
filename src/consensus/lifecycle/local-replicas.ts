import { Inject, Injectable } from '@nestjs/common';
import { MetadError, SYSTEM_PARTITION } from '@metad/contract';
import { asLogIndex, delay, type Clock, type PartitionId } from '@metad/foundation';
import type { ConfState, InitialClusterConfig } from '@metad/raft';
import { initialPartitionReplicas, placementOf } from '@metad/state-machine';
import { FatalErrorReporter } from '../../common/fatal-error-reporter.js';
import type { Logger } from '../../common/logger.js';
import { CLOCK, LOGGER } from '../../common/tokens.js';
import { catchUpTimeoutMs } from '../catch-up-timeout.js';
import { ConsensusService } from '../consensus.service.js';
import { RulesAgreement } from '../rules/rules-agreement.js';
import { RaftNodeResources } from '../raft/raft-node-resources.js';
import { PartitionDirectory } from '../state/partition-directory.js';
import { isHolder, isSteadyHolder } from '../replica-holders.js';

const catchUpRetryMs = 50;
const deletionRetryMs = 5_000;

/** The last entry of a replica's log. */
interface LogEnd {
  readonly lastIndex: number;
  readonly lastTerm: number;
}

/**
 * Creates the replicas that partition 0 places on this node, and deletes the replicas that a settled
 * move has taken away.
 *
 * A starting node replays placements that are long out of date, so no replica is created or deleted
 * before the node has caught up with partition 0. The Raft node opens the replicas that are already
 * on disk without waiting for partition 0, so a cold start of the whole cluster cannot deadlock.
 */
@Injectable()
export class LocalReplicas {
  /** The partitions whose deletion is running, or has failed and is waiting to be repeated. */
  private readonly deleting = new Set<PartitionId>();
  private isRunning = false;
  /** True if the placement may have changed since the current pass began. */
  private isDue = false;
  private isStopped = false;

  constructor(
    private readonly raft: RaftNodeResources,
    @Inject(ConsensusService) private readonly consensus: Pick<ConsensusService, 'linearize'>,
    private readonly directory: PartitionDirectory,
    @Inject(RulesAgreement)
    private readonly rules: Pick<RulesAgreement, 'mayDecide'>,
    @Inject(FatalErrorReporter) private readonly fatalErrors: Pick<FatalErrorReporter, 'report'>,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {}

  /** Starts to bring the replicas on this node in line with the placement. */
  reconcile(): void {
    this.isDue = true;
    if (this.isRunning) return;
    this.isRunning = true;
    this.run().catch((error: Error) => {
      if (!this.isStopped) this.fatalErrors.report(error);
    });
  }

  stop(): void {
    this.isStopped = true;
  }

  /**
   * Returns true if this node is ready only while its replica of a partition works. A replica that is
   * arriving or leaving may lack a leader for a long time, and other nodes serve the partition.
   */
  isRequired(partition: PartitionId): boolean {
    if (!this.directory.known) return true;
    const state = this.directory.cluster();
    const { node } = this.raft;
    if (placementOf(state, partition) === null) return true;
    return (
      isSteadyHolder(state, partition, node.self) && node.status(partition)?.state !== 'joining'
    );
  }

  /**
   * Opens this node's replica of a partition. Unless this data directory is in the partition's first
   * configuration, the replica must catch up with the leader before it may vote.
   */
  open(partition: PartitionId, began: Omit<InitialClusterConfig, 'partitions'>): Promise<void> {
    const { node, disk } = this.raft;
    const { voters, learners } = initialPartitionReplicas(began, partition);
    const conf: ConfState = {
      voters,
      learners,
      votersOutgoing: [],
      learnersNext: [],
      autoLeave: false,
    };
    const isFounder =
      began.disks[node.self] === disk.own && [...voters, ...learners].includes(node.self);
    return node.openPartition(partition, conf, !isFounder);
  }

  private async run(): Promise<void> {
    try {
      while (this.isDue && !this.isStopped) {
        this.isDue = false;
        await this.pass();
      }
    } finally {
      this.isRunning = false;
    }
  }

  private async pass(): Promise<void> {
    const { directory, raft } = this;
    if (!directory.known || !this.rules.mayDecide) return;
    const partitions = directory.map().partitions();
    const surplus = raft.node.storedPartitions().filter((one) => this.isSurplus(one));
    if (surplus.length === 0 && !partitions.some((one) => this.isMissing(one))) return;
    const logEnds = new Map(surplus.map((one) => [one, raft.node.status(one)]));
    if (!(await this.catchUp())) return;
    for (const [partition, logEnd] of logEnds) {
      if (!this.isStopped && this.isSurplus(partition)) void this.delete(partition, logEnd);
    }
    for (const partition of partitions) {
      if (this.isStopped || !this.isMissing(partition)) continue;
      await this.open(partition, directory.cluster().began);
    }
  }

  private isMissing(partition: PartitionId): boolean {
    const { node } = this.raft;
    if (this.deleting.has(partition) || node.status(partition) !== null) return false;
    return isHolder(this.directory.cluster(), partition, node.self);
  }

  private isSurplus(partition: PartitionId): boolean {
    if (this.deleting.has(partition)) return false;
    return !isHolder(this.directory.cluster(), partition, this.raft.node.self);
  }

  /** Catches up with partition 0. If that fails, schedules another pass and returns false. */
  private async catchUp(): Promise<boolean> {
    try {
      await this.consensus.linearize(SYSTEM_PARTITION, catchUpTimeoutMs);
      return true;
    } catch (error) {
      if (!(error instanceof MetadError)) throw error;
      await delay(this.clock, catchUpRetryMs);
      this.isDue = true;
      return false;
    }
  }

  /**
   * Deletes a replica that the placement leaves out. `logEnd` is the end of the replica's log before
   * this node caught up with partition 0. Never rejects.
   *
   * The Raft node keeps a replica whose log names this node after the settled index, because a newer
   * placement may have added the node again. An entry that was stored before the catch-up cannot come
   * from a newer placement. Such an entry may be an uncommitted one that no leader will ever
   * overwrite, so it must not prevent the deletion.
   */
  private async delete(partition: PartitionId, logEnd: LogEnd | null): Promise<void> {
    const { node } = this.raft;
    const now = node.status(partition);
    const isUnchanged = now?.lastIndex === logEnd?.lastIndex && now?.lastTerm === logEnd?.lastTerm;
    const settledIndex = Math.max(
      placementOf(this.directory.cluster(), partition)?.settledIndex ?? 0,
      isUnchanged ? (logEnd?.lastIndex ?? 0) : 0,
    );
    const finish = (): void => {
      this.deleting.delete(partition);
      this.reconcile();
    };
    this.deleting.add(partition);
    try {
      if (await node.deletePartition(partition, asLogIndex(settledIndex))) {
        this.logger.info({ partition }, 'deleted a replica that has moved to another node');
        return finish();
      }
    } catch (err) {
      if (!this.isStopped)
        this.logger.warn({ partition, err }, 'failed to delete a replica; retrying');
    }
    if (!this.isStopped) this.clock.after(deletionRetryMs, finish);
  }
}
