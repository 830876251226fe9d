import { Inject, Injectable } from '@nestjs/common';
import type { PartitionId } from '@metad/foundation';
import { ConsensusService } from '../consensus/consensus.service.js';
import { ClusterEntrySource } from '../events/cluster-entry-source.js';

/** The limit for each of the two steps. Together they fit into a client's timeout for opening. */
const stepTimeoutMs = 2_000;

/** The read barrier before the snapshot of a linearizable watch. */
@Injectable()
export class SnapshotBarrier {
  constructor(
    @Inject(ConsensusService)
    private readonly consensusService: Pick<ConsensusService, 'readIndex' | 'reach'>,
    private readonly clusterEntrySource: ClusterEntrySource,
  ) {}

  /**
   * Ensures that every later snapshot of the partitions contains all writes that were acknowledged
   * before this call. A snapshot is never older than its partition's head, so it is enough that the
   * head reaches the read index. Throws NO_LEADER or POSITION_NOT_REACHED.
   */
  async wait(partitions: readonly PartitionId[]): Promise<void> {
    const { consensusService, clusterEntrySource } = this;
    await Promise.all(
      partitions.map(async (partition) => {
        const index = await consensusService.readIndex(partition, stepTimeoutMs);
        if (!clusterEntrySource.isLocal(partition)) clusterEntrySource.raiseHead(partition, index);
        else await consensusService.reach(partition, index, stepTimeoutMs);
      }),
    );
  }
}
