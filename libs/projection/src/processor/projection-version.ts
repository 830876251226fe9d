import { PROLONGED, type RecordChange } from '@metad/eventsourcing';
import type { PartitionId } from '@metad/foundation';
import type { Cursor } from '../checkpoint/checkpoint.js';
import type { ProjectionDefinition } from '../handler/projection-handler.js';
import type { Successor } from './successor.js';
import { seedOf } from '../table/row-digest.js';
import { tableName, type TableShape } from '../table/table-shape.js';

/** One table of one version, with what is computed from its shape once. */
export interface VersionedTable {
  readonly shape: TableShape;
  readonly name: string;
  readonly seed: number;
}

/** Why a version is not fed. */
export interface Fault {
  readonly kind:
    /** Its handler threw, and the policy is `halt`. */
    | 'handler'
    /**
     * What follows its checkpoint is no longer in log or archive: it must begin from a snapshot.
     */
    | 'compacted'
    /** Its rows are of another history than the log: they are not to be read. */
    | 'foreign'
    /** Of an earlier declaration or program: its rows are served until it was built anew. */
    | 'outdated'
    /** Of a later declaration than this node knows yet: its rows are served. */
    | 'ahead'
    /** Somebody holds a lock on one of its tables, or took the right to write it away. */
    | 'locked'
    /** One of its tables is gone: it is to be built anew. */
    | 'missing'
    /** An operator stopped it; the log waits within its budget. */
    | 'paused';
  readonly reason: string;
}

/** Why the changes of a record wait. */
interface Parked {
  readonly reason: string;
  /** False until the change that its handler refused has become a letter. */
  hasLetter: boolean;
}

/** One version of a projection being fed: its tables, its cursors and what holds it back. */
export class ProjectionVersion {
  readonly tables: readonly VersionedTable[];
  readonly cursors = new Map<PartitionId, Cursor>();
  /** Records whose changes wait as dead letters, by `recordKey`. Only with the policy `park`. */
  readonly parked = new Map<string, Parked>();
  /** Nothing is fed while it is set. */
  fault: Fault | null = null;
  /** Set once its declaration has changed, until other tables take the place of these. */
  successor: Successor | null = null;

  constructor(
    readonly definition: ProjectionDefinition,
    readonly version: number,
  ) {
    this.tables = definition.tables.map((shape) => ({
      shape,
      name: tableName(shape, version),
      seed: seedOf(shape.name),
    }));
  }

  get name(): string {
    return this.definition.name;
  }

  /** True for tables that are served as they are, until others take their place. */
  get isFrozen(): boolean {
    return this.fault?.kind === 'outdated' || this.fault?.kind === 'ahead';
  }

  /** True when the tables have all that is declared now. */
  get isInStep(): boolean {
    return this.successor === null && !this.isFrozen;
  }

  tableOf(shape: TableShape): VersionedTable {
    for (const table of this.tables) if (table.shape === shape) return table;
    throw new TypeError(`projection ${this.name} does not declare the table ${shape.name}`);
  }

  handles(type: string): boolean {
    const { events } = this.definition;
    return events === null ? type !== PROLONGED : events.has(type);
  }
}

export const recordKey = (change: Pick<RecordChange, 'kind' | 'namespace' | 'key'>): string =>
  `${change.kind}\u0000${change.namespace}\u0000${change.key}`;
