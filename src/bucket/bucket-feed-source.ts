import { Inject, Injectable } from '@nestjs/common';
import {
  formatMultiPartitionPosition,
  unknownNameError,
  SYSTEM_PARTITION,
  type BucketSettings,
} from '@metad/contract';
import type { Clock, PartitionId } from '@metad/foundation';
import { parseWatchFilter, partitionsForFilter, type WatchFilter } from '@metad/kinds/queries';
import { CLOCK } from '../common/tokens.js';
import { ConsensusService } from '../consensus/consensus.service.js';
import { KnownKinds } from '../consensus/state/known-kinds.js';
import { PartitionDirectory } from '../consensus/state/partition-directory.js';
import { SnapshotBarrier, WatchService, type WatchSink } from '@metad/reads';
import { BucketFeed } from './bucket-feed.js';
import { BucketMapping } from './bucket-mapping.js';

const linearizeMs = 2_000;

/** Opens the watches from which buckets are written and verified. */
@Injectable()
export class BucketFeedSource {
  constructor(
    @Inject(WatchService)
    private readonly watches: Pick<WatchService, 'open' | 'close' | 'positionOf'>,
    @Inject(SnapshotBarrier) private readonly barrier: Pick<SnapshotBarrier, 'wait'>,
    @Inject(ConsensusService) private readonly consensus: Pick<ConsensusService, 'linearize'>,
    @Inject(PartitionDirectory) private readonly directory: Pick<
      PartitionDirectory,
      'map' | 'cluster'
    >,
    private readonly kinds: KnownKinds,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {}

  /**
   * Opens a feed with a linearizable snapshot. The feed ends when the kind's defaults change, because
   * that alters records without events. Throws MetadError.
   */
  async open(bucket: BucketSettings): Promise<BucketFeed> {
    const { watches, clock } = this;
    const { namespace, kind, where } = bucket;
    await this.consensus.linearize(SYSTEM_PARTITION, linearizeMs);
    const declaration = this.kinds.registry.kind(kind)?.declaration;
    if (declaration === undefined) throw unknownNameError('UNKNOWN_KIND', kind, []);
    const conditions = { ...where, kind };
    const filter = parseWatchFilter(namespace, conditions, this.kinds);
    const feed = new BucketFeed(new BucketMapping(bucket, declaration), {
      watches,
      clock,
      readIndexes: () => this.readIndexes(filter),
    });
    // No snapshot is older than the indexes that a read barrier has returned.
    const indexes = await this.readIndexes(filter);
    const start = formatMultiPartitionPosition(this.directory.cluster().incarnation, indexes);
    const openFrom = (from: string) => (sink: WatchSink) =>
      watches.open(namespace, conditions, from, sink, undefined, true);
    try {
      await feed.attach('changes', openFrom(start));
      await feed.attach('snapshot', openFrom('snapshot'));
      return feed;
    } catch (error) {
      feed.end();
      throw error;
    }
  }

  /**
   * Also catches up with partition 0. A node that has lost its leadership, or has missed a change of
   * the kind or the bucket, thus ends its feed before it can confirm anything.
   */
  private async readIndexes(filter: WatchFilter): Promise<ReadonlyMap<PartitionId, number>> {
    const [indexes] = await Promise.all([
      this.barrier.wait(partitionsForFilter(filter, this.directory.map()), filter),
      this.consensus.linearize(SYSTEM_PARTITION, linearizeMs),
    ]);
    return indexes;
  }
}
