import { MetadError } from '@metad/contract';
import type { LogIndex, PartitionId } from '@metad/foundation';
import { recordMatchesFilter, type WatchFilter } from '@metad/kinds/queries';
import type { ListScope } from '@metad/state-machine';

/**
 * The limit for obtaining a read index, and for reaching it. With the wait for transactions, both
 * fit into a client's timeout for opening.
 */
const stepTimeoutMs = 2_000;

/** The read barrier before the snapshot of a linearizable watch. */
export class SnapshotBarrier {
  constructor(
    private readonly consensus: {
      /** Resolves when the local replica has applied `index`. */
      reach(partition: PartitionId, index: LogIndex, timeoutMs: number): Promise<void>;
    },
    private readonly transactions: {
      /** Returns a read index that also covers the decided transactions in the scope. */
      listIndex(
        partition: PartitionId,
        scope: ListScope,
        leaderMs: number,
        partsMs: number,
      ): Promise<LogIndex>;
    },
    private readonly source: {
      isLocal(partition: PartitionId): boolean;
      raiseHead(partition: PartitionId, index: LogIndex): void;
    },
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
    const { consensus, transactions, source } = this;
    const index = await transactions.listIndex(partition, scope, stepTimeoutMs, stepTimeoutMs);
    if (!source.isLocal(partition)) source.raiseHead(partition, index);
    else await consensus.reach(partition, index, stepTimeoutMs);
    return index;
  }
}
