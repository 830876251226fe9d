import { Inject, Injectable } from '@nestjs/common';
import type { ErasureScope } from '@metad/eventsourcing';
import type { Clock, LogIndex, PartitionId } from '@metad/foundation';
import { CLOCK } from '../../common/tokens.js';
import { ClusterEntrySource } from '../../events/cluster-entry-source.js';
import { PositionCompacted, type LogReader } from '../../events/event-source.js';
import { ProjectionService } from '../../projection/projection.service.js';

/** Time limit for reading the logs of all partitions. */
const searchMs = 10_000;
const entriesPerRead = 1_000;

/** The result is `unknown` if a place that may hold the target could not be searched to its end. */
export type SearchResult = 'found' | 'absent' | 'unknown';

/** What is left of the limits of one search. */
interface SearchBudget {
  readonly endsAt: number;
  entries: number;
}

/** Searches for the target of an erasure in the places other than the live history table. */
@Injectable()
export class ErasureTargetSearch {
  constructor(
    private readonly clusterEntrySource: ClusterEntrySource,
    @Inject(ProjectionService) private readonly projectionService: ProjectionService | null,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {}

  /**
   * Searches the tables, and then the log of each given partition up to the given index. Stops once
   * it has read `entriesMax` entries.
   */
  async find(
    scope: ErasureScope,
    ends: ReadonlyMap<PartitionId, LogIndex>,
    entriesMax: number,
  ): Promise<SearchResult> {
    const isInTables = await this.projectionService?.hasCopiesOf(scope).catch(() => null);
    if (isInTables === true) return 'found';
    let isComplete = isInTables !== null;
    const budget = { endsAt: this.clock.monotonic() + searchMs, entries: entriesMax };
    for (const [partition, end] of ends) {
      const result = await this.findInLog(scope, partition, end, budget);
      if (result === 'found') return result;
      isComplete &&= result === 'absent';
    }
    return isComplete ? 'absent' : 'unknown';
  }

  private async findInLog(
    scope: ErasureScope,
    partition: PartitionId,
    end: LogIndex,
    budget: SearchBudget,
  ): Promise<SearchResult> {
    const source = this.clusterEntrySource;
    const reader: LogReader = { readerType: 'other' };
    const isInScope = ({ namespace, kind, key }: ErasureScope): boolean =>
      namespace === scope.namespace &&
      (scope.kind === undefined || (kind === scope.kind && key === scope.key));
    try {
      await source.refresh([partition]);
      const start = await source.lowestCursor(partition);
      for (let at = start; at < end;) {
        if (budget.entries <= 0 || this.clock.monotonic() > budget.endsAt) return 'unknown';
        const entries = await source.read(partition, at, entriesPerRead, reader);
        if (entries.some(({ changes }) => changes.some(isInScope))) return 'found';
        const last = entries.at(-1);
        if (last === undefined) return 'unknown';
        budget.entries -= entries.length;
        at = last.index;
      }
      // Another node's archive may still have the entries that this replica lacks.
      return start > source.horizon(partition).index ? 'unknown' : 'absent';
    } catch (error) {
      if (error instanceof PositionCompacted) return 'unknown';
      throw error;
    } finally {
      source.release(reader);
    }
  }
}
