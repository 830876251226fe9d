import { Inject, Injectable } from '@nestjs/common';
import { MetadError } from '@metad/contract';
import type { PartitionId } from '@metad/foundation';
import { recordMatchesFilter, type WatchFilter } from '@metad/kinds/queries';
import type { ListScope } from '@metad/state-machine';
import { ConsensusService } from '../consensus/consensus.service.js';
import { TransactionBarrier } from '../consensus/transactions/transaction-barrier.js';
import { ClusterEntrySource } from '../events/cluster-entry-source.js';

/**
 * The limit for obtaining a read index, and for reaching it. With the wait for transactions, both
 * fit into a client's timeout for opening.
 */
const stepTimeoutMs = 2_000;

/** The read barrier before the snapshot of a linearizable watch. */
@Injectable()
export class SnapshotBarrier {
  constructor(
    @Inject(ConsensusService) private readonly consensusService: Pick<ConsensusService, 'reach'>,
    @Inject(TransactionBarrier)
    private readonly transactionBarrier: Pick<TransactionBarrier, 'listIndex'>,
    private readonly clusterEntrySource: ClusterEntrySource,
  ) {}

  /**
   * Ensures that every later snapshot of the partitions contains all matching writes that
   * took effect before this call. A snapshot is never older than its partition's head, so it is
   * enough to advance the head. Returns the index that covers those writes in each partition. Throws
   * NO_LEADER or POSITION_NOT_REACHED, whose `unavailablePartitions` names every partition that failed.
   */
  async wait(
    partitions: readonly PartitionId[],
    filter: WatchFilter,
  ): Promise<ReadonlyMap<PartitionId, number>> {
    const indexes = new Map<PartitionId, number>();
    const errors = new Map<PartitionId, MetadError>();
    for (const [partition, outcome] of await this.attempt(partitions, filter)) {
      if (outcome instanceof MetadError) errors.set(partition, outcome);
      else indexes.set(partition, outcome);
    }
    const [first] = errors.values();
    if (first === undefined) return indexes;
    const unavailablePartitions = [...errors.keys()];
    throw new MetadError(first.code, first.message, { ...first.details, unavailablePartitions });
  }

  /** Returns the partitions for which `wait` would fail. */
  async findUnavailable(
    partitions: readonly PartitionId[],
    filter: WatchFilter,
  ): Promise<PartitionId[]> {
    const outcomes = await this.attempt(partitions, filter);
    return outcomes.filter(([, outcome]) => outcome instanceof MetadError).map(([one]) => one);
  }

  private attempt(
    partitions: readonly PartitionId[],
    filter: WatchFilter,
  ): Promise<(readonly [PartitionId, number | MetadError])[]> {
    const { namespace, kind, id, partitionKeys } = filter;
    const scope: ListScope = {
      namespace,
      kind,
      id,
      partitionKeys,
      selects: (record) =>
        (id === null || id === record.key) && recordMatchesFilter(filter, record),
    };
    return Promise.all(
      partitions.map(async (partition) => {
        try {
          return [partition, await this.advanceHead(partition, scope)] as const;
        } catch (error) {
          if (error instanceof MetadError) return [partition, error] as const;
          throw error;
        }
      }),
    );
  }

  private async advanceHead(partition: PartitionId, scope: ListScope): Promise<number> {
    const { consensusService, transactionBarrier, clusterEntrySource } = this;
    const index = await transactionBarrier.listIndex(
      partition,
      scope,
      stepTimeoutMs,
      stepTimeoutMs,
    );
    if (!clusterEntrySource.isLocal(partition)) clusterEntrySource.raiseHead(partition, index);
    else await consensusService.reach(partition, index, stepTimeoutMs);
    return index;
  }
}
