import { LEASE_PROLONGED_EVENT_TYPE } from '@metad/eventsourcing';
import type { LogIndex, PartitionId } from '@metad/foundation';
import type { ProjectionCursor } from '../checkpoint/checkpoint.js';
import type { ProjectionDefinition } from '../handler/projection-handler.js';
import type { PendingTableChange } from './pending-table-change.js';
import { tableHashSeed } from '../table/row-digest.js';
import { tableName, type ProjectionTableDefinition } from '../table/table-shape.js';

/**
 * One physical table of a projection, such as `resource_v2`, with its SQL name and the seed for
 * hashing its rows.
 */
export interface VersionedTable {
  readonly shape: ProjectionTableDefinition;
  readonly name: string;
  readonly seed: number;
}

/** The record that a projection could not process or write. */
export interface FailedRecord {
  readonly kind: string;
  readonly namespace: string;
  readonly key: string;
  readonly partition: PartitionId;
  /** The log index of the failing change, or null if the record came from a snapshot. */
  readonly index: LogIndex | null;
}

/** The reason why a projection version has stopped receiving events. */
export interface ProjectionStopReason {
  readonly kind:
    /** The projection's handler threw. */
    | 'handler'
    /** PostgreSQL rejects the projection's rows, for example because of a constraint. */
    | 'rejected'
    /** A user's foreign key prevents a write. A rebuild replaces the table that the key binds. */
    | 'referenced'
    /** Writes to the projection's tables keep failing for lack of a resource, such as disk space. */
    | 'unavailable'
    /**
     * The entries after the checkpoint are no longer in the log or the archive. The projection must
     * be rebuilt from a snapshot.
     */
    | 'compacted'
    /** The rows were built from a different Raft log than this cluster's, and must not be read. */
    | 'foreign'
    /**
     * The tables were built from an older table declaration or by an older release. Queries can
     * still read them until they are rebuilt.
     */
    | 'outdated'
    /**
     * The tables were built from a newer table declaration than this node knows. Queries can still
     * read them.
     */
    | 'ahead'
    /** Another session has locked one of the tables, or the write privilege was revoked. */
    | 'locked'
    /** One of the tables was dropped, so the projection must be rebuilt. */
    | 'missing'
    /**
     * An operator paused the projection. The log entries that it has not processed are protected
     * from compaction, up to a size limit.
     */
    | 'paused';
  readonly reason: string;
  /** Set if an error stopped the projection. The record is null if the error concerns none. */
  readonly failure?: { readonly sqlState: string | null; readonly record: FailedRecord | null };
  /**
   * Repeats the failed write without committing it, and returns true if it fails in the same way.
   * Rejects if the database is unreachable.
   */
  readonly persists?: () => Promise<boolean>;
}

/**
 * One version of a projection's tables; every rebuild creates a new version. Holds the tables, the
 * log position in each partition, and any fault that has stopped updates.
 */
export class ProjectionVersion {
  readonly tables: readonly VersionedTable[];
  readonly cursors = new Map<PartitionId, ProjectionCursor>();
  /** The reason why these tables are no longer updated, or null while they are being updated. */
  fault: ProjectionStopReason | null = null;
  /**
   * The projection's newer table declaration, if it has changed since these tables were built. It
   * stays set until a rebuild replaces the tables.
   */
  successor: PendingTableChange | null = null;
  /** True if the tables showed only whole transactions when this node last read or wrote `is_whole`. */
  isWhole = false;
  /** True once this node has produced a row that only the `wideViews` of its table show correctly. */
  hasWideRows = false;
  /** True if this node has found that the database has the `wideViews` of these live tables. */
  hasWideViews = false;
  /** Why the last attempt to create the `wideViews` failed, or null. */
  wideningFailure: string | null = null;

  constructor(
    readonly definition: ProjectionDefinition,
    readonly version: number,
  ) {
    this.tables = definition.tables.map((shape) => ({
      shape,
      name: tableName(shape, version),
      seed: tableHashSeed(shape.name),
    }));
  }

  get name(): string {
    return this.definition.name;
  }

  /**
   * True if the tables are no longer updated because they do not match this node's table
   * declaration. Queries can still read them.
   */
  get isFrozen(): boolean {
    return this.fault?.kind === 'outdated' || this.fault?.kind === 'ahead';
  }

  /** True if the tables match the projection's current declaration. */
  get matchesDeclaration(): boolean {
    return this.successor === null && !this.isFrozen;
  }

  /** The rows count too, because a node can apply an entry before it learns of the feature level. */
  get needsWideViews(): boolean {
    return this.hasWideRows || this.definition.needsWideViews?.() === true;
  }

  tableOf(shape: ProjectionTableDefinition): VersionedTable {
    for (const table of this.tables) if (table.shape === shape) return table;
    throw new TypeError(`projection ${this.name} does not declare the table ${shape.name}`);
  }

  handles(type: string): boolean {
    const { events } = this.definition;
    return events === null ? type !== LEASE_PROLONGED_EVENT_TYPE : events.has(type);
  }
}

/** Limits a bookkeeping table to some versions. The parameters $1 and $2 are `versionKeyValues`. */
export const JOIN_VERSION_KEYS =
  'JOIN unnest($1::text[], $2::integer[]) AS n(projection, version) USING (projection, version)';

export const versionKeyValues = (versions: readonly ProjectionVersion[]): readonly unknown[] => [
  versions.map(({ name }) => name),
  versions.map(({ version }) => version),
];
