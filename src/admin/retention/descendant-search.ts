import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { Inject, Injectable } from '@nestjs/common';
import type { LogIndex, PartitionId } from '@metad/foundation';
import { Descendants, type DescendantKind, type ErasedRecord } from '@metad/state-machine';
import type { Logger } from '../../common/logger.js';
import { LOGGER } from '../../common/tokens.js';
import { KnownKinds } from '../../consensus/state/known-kinds.js';
import { ClusterEntrySource } from '../../events/cluster-entry-source.js';
import { ProjectionTableReader } from '../../projection/projection-table-reader.js';
import { ErasureTargetSearch } from './erasure-target-search.js';
import { PossibleDescendants } from './possible-descendants.js';

/** Maximum number of descendants that one request erases. */
export const erasedDescendantsMax = 10_000;
/** Time for which the search waits until the history table has caught up with the log. */
const catchUpMs = 1_000;
const recordsPerSlice = 4_096;

/** Reads one index entry for each kind, instead of all rows, to find the kinds that are not declared. */
const RECORDS_OF_REMOVED_KINDS = `WITH RECURSIVE kinds (kind) AS (
    SELECT min(kind) FROM change
    UNION ALL
    SELECT (SELECT min(c.kind) FROM change c WHERE c.kind > k.kind) FROM kinds k WHERE k.kind IS NOT NULL
  )
  SELECT DISTINCT c.kind, c.record_id FROM change c
  WHERE c.kind = ANY (ARRAY(SELECT kind FROM kinds WHERE kind <> ALL ($1::text[])))
    AND c.namespace = $2 AND c.partition = ANY ($3::integer[])
    AND string_to_array(c.record_id, '/') @> $4::text[]
  ORDER BY c.kind, c.record_id LIMIT ${erasedDescendantsMax}`;

export interface FoundDescendants {
  /** The descendants that have history. The list may be cut off beyond `erasedDescendantsMax`. */
  readonly records: readonly ErasedRecord[];
  /** The kinds whose history could not be searched to its end. */
  readonly unsearchedKinds: readonly string[];
}

export const NO_DESCENDANTS: FoundDescendants = { records: [], unsearchedKinds: [] };

/**
 * Finds the descendants of a deleted record, which are erased with it.
 *
 * Each descendant gets an erasure of its own. The reply counts them, and names the first 100.
 */
@Injectable()
export class DescendantSearch {
  constructor(
    @Inject(ProjectionTableReader) private readonly tables: ProjectionTableReader | null,
    private readonly source: ClusterEntrySource,
    private readonly targetSearch: ErasureTargetSearch,
    private readonly kinds: KnownKinds,
    @Inject(LOGGER) private readonly logger: Logger,
  ) {}

  /**
   * Searches the record's partition up to the index `end`. Throws RULE_VIOLATED if a descendant exists.
   * An erasure needs no database, so the log is searched for the kinds that the history table lacks.
   */
  async find(
    ancestor: ErasedRecord,
    partition: PartitionId,
    end: LogIndex,
  ): Promise<FoundDescendants> {
    const descendants = new Descendants(this.kinds.declarations, ancestor);
    await this.rejectExisting(descendants, partition);
    const ends = new Map([[partition, end]]);
    const inTable: (readonly [kind: string, key: string])[] = [];
    const notInTable: string[] = [];
    for (const descendant of descendants.kinds) {
      const { kind } = descendant.declaration;
      const keys = await this.findInTable(descendants, descendant, ends);
      if (keys === null) notInTable.push(kind);
      else inTable.push(...keys.map((key) => [kind, key] as const));
    }
    const isComplete = notInTable.length === 0 || (await this.addFromLog(descendants, ends));
    for (const [kind, key] of inTable) descendants.add(kind, key);
    return { records: descendants.list(), unsearchedKinds: isComplete ? [] : notInTable };
  }

  /** Searches partitions up to the given indexes for `PossibleDescendants`. */
  async findOfRemovedKinds(
    ancestor: ErasedRecord,
    ends: ReadonlyMap<PartitionId, LogIndex>,
  ): Promise<FoundDescendants> {
    const { declarations, removedWithoutHistory = [] } = this.kinds.now;
    const declared = declarations.map(({ kind }) => kind);
    const possible = new PossibleDescendants(declared, ancestor);
    const notInTable = removedWithoutHistory.filter((kind) => !declared.includes(kind));
    const inTable = await this.findOfRemovedKindsInTable(possible, ends);
    const isComplete =
      (inTable !== null && notInTable.length === 0) || (await this.addFromLog(possible, ends));
    for (const record of inTable ?? []) possible.consider(record);
    return { records: possible.list(), unsearchedKinds: isComplete ? [] : notInTable };
  }

  private async rejectExisting(descendants: Descendants, partition: PartitionId): Promise<void> {
    const kinds = descendants.kinds.flatMap(({ declaration, mayBeOrphan }) =>
      mayBeOrphan ? declaration.kind : [],
    );
    for (const kind of kinds) {
      await this.source.refresh([partition]);
      const image = await this.source.currentRecords(
        partition,
        descendants.ancestor.namespace,
        kind,
      );
      let examined = 0;
      for await (const record of image.unparsedRecords ?? image.records) {
        descendants.rejectExisting(record);
        examined += 1;
        if (examined % recordsPerSlice === 0) await yieldToEventLoop();
      }
    }
  }

  /** Returns false if the log could not be read to its end. */
  private async addFromLog(
    descendants: Descendants | PossibleDescendants,
    ends: ReadonlyMap<PartitionId, LogIndex>,
  ): Promise<boolean> {
    const result = await this.targetSearch.findInLogs(ends, (entry) => {
      descendants.addEntry(entry);
      return false;
    });
    return result === 'absent';
  }

  /** Returns null if the history table cannot answer. */
  private async findInTable(
    { ancestor, keyValues }: Descendants,
    { declaration, positions }: DescendantKind,
    ends: ReadonlyMap<PartitionId, LogIndex>,
  ): Promise<string[] | null> {
    if (declaration.history === false) return null;
    const matches = positions.map(
      (position, at) => `split_part(c.record_id, '/', ${position + 1}) = $${at + 3}`,
    );
    const text = `SELECT DISTINCT c.record_id FROM change c
      WHERE c.namespace = $1 AND c.kind = $2 AND ${matches.join(' AND ')}
      ORDER BY c.record_id LIMIT ${erasedDescendantsMax + 1}`;
    const values = [ancestor.namespace, declaration.kind, ...keyValues];
    const rows = await this.selectHistory(text, values, ends);
    return rows?.map((row) => String(row['record_id'])) ?? null;
  }

  private async findOfRemovedKindsInTable(
    { ancestor: { namespace, kind }, declaredKinds, keyValues }: PossibleDescendants,
    ends: ReadonlyMap<PartitionId, LogIndex>,
  ): Promise<ErasedRecord[] | null> {
    const values = [[...declaredKinds, kind], namespace, [...ends.keys()], keyValues];
    const rows = await this.selectHistory(RECORDS_OF_REMOVED_KINDS, values, ends);
    if (rows === null) return null;
    return rows.map((row) => ({
      namespace,
      kind: String(row['kind']),
      key: String(row['record_id']),
    }));
  }

  /** Runs a query once the history table has reached the given indexes. Returns null if the table cannot answer. */
  private async selectHistory(
    text: string,
    values: readonly unknown[],
    ends: ReadonlyMap<PartitionId, LogIndex>,
  ): Promise<readonly Readonly<Record<string, unknown>>[] | null> {
    if (this.tables === null) return null;
    try {
      for (const [partition, end] of ends)
        await this.tables.awaitAbsorbed('history', partition, end, catchUpMs);
      return (await this.tables.select('history', text, values)).rows;
    } catch (error) {
      this.logger.warn(
        { err: error },
        "failed to search the history table for an erased record's descendants",
      );
      return null;
    }
  }
}
