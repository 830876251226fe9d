import type { PartitionId } from '@metad/foundation';
import { partitionsForFilter, selectedPartitionsOf, type WatchFilter } from '@metad/kinds/queries';
import {
  coversSelection,
  mergeSelectors,
  type ChangeSelection,
  type ChangeSelector,
} from '../../entries/change-selection.js';
import type { AllPartitionsEntrySource, LogReader } from '../../entries/event-source.js';
import { selectionOfFilter } from '../filter-selection.js';
import type { WatchPartitionStatusSource } from '../watch-ports.js';

type SelectingReader = LogReader & { selection: ChangeSelection };

/**
 * Holds the dispatcher's log reader of each partition, whose selection covers the filters that can
 * match in that partition. A node therefore fetches from other nodes only what is being watched.
 *
 * While there are filters, every partition is followed: a local replica can leave at any time, and
 * a change of the kinds can extend a filter to further partitions.
 */
export class PartitionReaders {
  private readonly readers = new Map<PartitionId, SelectingReader>();
  private readonly filters = new Set<WatchFilter>();
  /**
   * The generation of the kind declarations that was in force when this class last determined which
   * changes to fetch in each partition.
   */
  private generation = 0;
  private hasRemovedFilters = false;

  constructor(
    private readonly source: Pick<AllPartitionsEntrySource, 'follow' | 'release'>,
    private readonly partitions: WatchPartitionStatusSource,
  ) {}

  /** Returns a partition's reader, with a selection that is valid for the current kinds. */
  of(partition: PartitionId): SelectingReader {
    if (this.filters.size > 0 && this.generation !== this.partitions.kindsGeneration()) {
      this.recompute();
    }
    let reader = this.readers.get(partition);
    if (reader === undefined) {
      reader = { readerType: 'watch', mayReadBeforeHorizon: true, selection: [] };
      this.readers.set(partition, reader);
    }
    return reader;
  }

  add(filter: WatchFilter): void {
    this.filters.add(filter);
    if (this.filters.size === 1) return this.recompute();
    const needed = selectionOfFilter(filter);
    for (const partition of partitionsForFilter(filter, this.partitions)) {
      const { selection } = this.of(partition);
      if (!coversSelection(selection, needed)) this.select(partition, [...selection, ...needed]);
    }
  }

  remove(filter: WatchFilter): void {
    this.filters.delete(filter);
    this.hasRemovedFilters = true;
    if (this.filters.size > 0) return;
    for (const [partition, reader] of this.readers) this.source.release(reader, partition);
  }

  /**
   * Removes the namespaces and kinds of closed watches from each partition's reader. Called about
   * once per second.
   */
  sweep(): void {
    if (this.hasRemovedFilters && this.filters.size > 0) this.recompute();
  }

  private recompute(): void {
    this.generation = this.partitions.kindsGeneration();
    this.hasRemovedFilters = false;
    const everywhere: ChangeSelector[] = [];
    const narrow = new Map(
      this.partitions.partitions().map((one) => [one, [] as ChangeSelector[]]),
    );
    for (const filter of this.filters) {
      const covered = selectedPartitionsOf(filter, this.partitions);
      const needed = selectionOfFilter(filter);
      if (covered === null) everywhere.push(...needed);
      for (const partition of covered ?? []) narrow.get(partition)?.push(...needed);
    }
    const shared = mergeSelectors(everywhere);
    for (const [partition, own] of narrow) this.select(partition, [...shared, ...own]);
  }

  private select(partition: PartitionId, selectors: ChangeSelection): void {
    const reader = this.of(partition);
    reader.selection = mergeSelectors(selectors);
    this.source.follow(partition, reader);
  }
}
