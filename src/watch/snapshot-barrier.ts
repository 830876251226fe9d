import { Inject, Injectable } from '@nestjs/common';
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
   * NO_LEADER or POSITION_NOT_REACHED.
   */
  async wait(
    partitions: readonly PartitionId[],
    filter: WatchFilter,
  ): Promise<ReadonlyMap<PartitionId, number>> {
    const { consensusService, transactionBarrier, clusterEntrySource } = this;
    const { namespace, kind, id, partitionKeys } = filter;
    const scope: ListScope = {
      namespace,
      kind,
      id,
      partitionKeys,
      selects: (record) =>
        (id === null || id === record.key) && recordMatchesFilter(filter, record),
    };
    const indexes = await Promise.all(
      partitions.map(async (partition) => {
        const index = await transactionBarrier.listIndex(
          partition,
          scope,
          stepTimeoutMs,
          stepTimeoutMs,
        );
        if (!clusterEntrySource.isLocal(partition)) clusterEntrySource.raiseHead(partition, index);
        else await consensusService.reach(partition, index, stepTimeoutMs);
        return [partition, index] as const;
      }),
    );
    return new Map(indexes);
  }
}
