/**
 * What the instances of a read model share. It is stored as three rows of JSON in the table
 * `metad_state` of the version's schema, and the instances coordinate only through those rows.
 */
import { randomUUID } from 'node:crypto';
import { ALL_NAMESPACES, type KindDefaults, type ReadModelGap } from '@metad/contract';
import { parseCheckpoint } from '../cqrs/checkpoint.js';
import type { ReadModelError, ReadModelReport } from './read-model-handle.js';
import type { ReadModelOptions } from './read-model.decorator.js';
import type { TablesDescription } from './tables/index.js';

export type FeedName = 'live' | 'build';

export const STATE_FORMAT = 1;

export interface ModelState {
  readonly model: ModelRow;
  /** The feed of the live tables. */
  readonly live: FeedRow;
  /** The feed of the scratch tables. It is meaningful only while there is a job. */
  readonly build: FeedRow;
}
export type RowName = keyof ModelState;

/** What must stay the same within a version. */
export interface ModelIdentity extends Pick<ReadModelOptions, 'name' | 'needs'> {
  /** The namespace that the model reads. With `over` it is `_all`, so no instance of one namespace opens the schema. */
  readonly namespace: string;
  /** The namespace in which a model with `over` is registered. */
  readonly home?: string | undefined;
  readonly tables: TablesDescription;
}

export interface ModelRow extends ModelIdentity {
  readonly format: number;
  /** A random id, which tells this schema from one of the same name in another database. */
  readonly id: string;
  /** True if the schema was created with `recreateTables`, and no instance has started without that option. */
  readonly isDisposable?: boolean;
  readonly job: Job | null;
  /** Set after a necessary job has failed or was cancelled, so that it does not start again by itself. */
  readonly halt: { readonly cause: JobCause; readonly reason: string } | null;
  /** How the latest jobs ended, for the instances that wait for them. */
  readonly outcomes: readonly JobOutcome[];
  /** The `lastErasure` of the live tables after which the details of the outcomes were removed. */
  readonly clearedErasure?: string;
  /** The keys of the entries that an operator has skipped. */
  readonly skips: readonly string[];
  /** The key of the latest conflict in the live tables. It starts no further rebuild. */
  readonly conflictKey?: string;
  /** The keys of the parked conflicts that there were at that time. They start no further rebuild either. */
  readonly parkedConflictKeys?: readonly string[];
  /** Releases 0.10 and 0.11 stored these defaults, which stand in if the live tables have none recorded. */
  readonly rebuiltFor?: KindDefaults['hashes'];
}

/**
 * Why a job runs: it was requested, or the live tables do not exist, cannot follow the log, hold an
 * erased namespace, have records with outdated defaults, or have a conflict.
 */
export type JobCause = 'request' | 'first-build' | 'lost' | 'erased' | 'defaults' | 'conflict';

export interface Job {
  readonly id: string;
  readonly type: 'rebuild' | 'verify';
  readonly cause: JobCause;
  /** The keys of the conflicts in the scratch tables. None of them makes the job begin again twice. */
  readonly conflictKeys?: readonly string[];
  /** Set if the scratch tables of that generation must not be applied until they are activated. */
  readonly waiting: {
    readonly generation: string;
    readonly reason: string;
    readonly isActivated: boolean;
    /** Set if the job decides again as soon as it has no parked events. */
    readonly isForParked?: true;
  } | null;
}

export type JobOutcome = { readonly jobId: string; readonly type: Job['type'] } & (
  | { readonly report: ReadModelReport }
  | { readonly error: string }
);

/** What a set of tables has received from the log. Idle entries move the checkpoint, but not these indexes. */
export interface Received {
  /** The record is true only with this checkpoint. A row that release 0.9 has stored may have another. */
  readonly checkpoint: string | null;
  /** By partition, the index of the last event, erasure or base. */
  readonly indexes: Readonly<Record<string, number>>;
  /** By partition, a time up to which the tables are known to have followed the log. */
  readonly times: Readonly<Record<string, string>>;
  /** False if the tables have certainly received no erasure. */
  readonly hasErasures: boolean;
}

/** The failure of a handler, with the key by which it can be skipped. A conflict is one between two rows. */
export interface FeedFailure extends ReadModelError {
  readonly key: string;
  readonly isConflict?: true;
}

/** A namespace whose events wait in the table `metad_parked`. */
export interface ParkedNamespace {
  readonly namespace: string;
  readonly events: number;
  readonly failure: FeedFailure;
  /** The number of consecutive failures. It is 0 while the namespace catches up. */
  readonly failures: number;
  /** The time that the latest failure has taken if that was long, and otherwise 0. */
  readonly slowMs: number;
  /** Milliseconds since the epoch. */
  readonly retryAt: number;
}

export interface FeedRow {
  /** A random id that changes whenever the tables are emptied or a rebuild is applied to them. */
  readonly generation: string;
  /** The checkpoint of the feed's subscription. Null before the tables are first filled. */
  readonly checkpoint: string | null;
  /** A position that the feed must reach exactly, and not pass. */
  readonly limit: string | null;
  /** The failure at the checkpoint. */
  readonly failure: FeedFailure | null;
  /** The namespaces whose events up to the checkpoint the tables partly lack. The list is never empty. */
  readonly parked?: readonly ParkedNamespace[] | undefined;
  /** A random id that changes whenever parked events are applied, which leaves the checkpoint as it is. */
  readonly lastRetry?: string;
  /**
   * A key for the last handled event of each partition. It outlasts a change of the layout, which
   * changes all positions.
   */
  readonly lastEvents: Readonly<Record<string, string>>;
  /** The latest horizon at which a partition's events began, or null if the whole log was read. */
  readonly horizon: string | null;
  /** The position of the latest erasure that the tables have received. Release 0.9 did not store it. */
  readonly lastErasure?: string | undefined;
  /** Read it with `receivedBy`. */
  readonly received?: Received;
  /** The defaults of the snapshot from which a `records` model's tables were built. */
  readonly defaults?: KindDefaults | undefined;

  /** For the live tables, the reason why no watch can continue from their checkpoint. */
  readonly lost: string | null;
  /** True if the live tables have passed the erasure of a whole namespace, and still have its rows. */
  readonly isErased: boolean;
  /** True if the defaults of a `records` model's kinds have changed since the live tables were built. */
  readonly hasOldDefaults?: boolean;
  /** The period that covers all gaps after which the live tables were resumed. */
  readonly gap?: ReadModelGap | undefined;
  /** The namespaces that were erased within a gap, and whose erasure the live tables have yet to receive. */
  readonly missedErasures?: readonly string[] | undefined;
  /** True if the live tables may reflect erased events that a change of the layout has omitted from the log. */
  readonly hasOmittedEvents?: boolean;

  /** For the scratch tables, the live tables' last events when the build began, and those it has met. */
  readonly sought: Readonly<Record<string, boolean>>;
  /** True if the snapshot or the base had any record. */
  readonly hasBaseRecords: boolean;
  readonly handled: number;
  /** Where the snapshot or the base ended, and how many records it had. Release 0.9 did not store it. */
  readonly start?: { readonly position: string; readonly records: number } | undefined;
  readonly skippedEntries: number;
  readonly firstSkipped: readonly ReadModelError[];
  /** For the scratch tables, the reason why their job must fail. Its transaction was rolled back. */
  readonly fatalError?: string;
  /** The first tables outside the feed's schema that its handlers have changed. */
  readonly outsideTables?: readonly string[];
}

/** Returns the row of empty tables. */
export const createFeedRow = (): FeedRow => ({
  generation: randomUUID(),
  checkpoint: null,
  limit: null,
  failure: null,
  lastEvents: {},
  horizon: null,
  lost: null,
  isErased: false,
  sought: {},
  hasBaseRecords: false,
  handled: 0,
  skippedEntries: 0,
  firstSkipped: [],
});

export const createModelState = (identity: ModelIdentity): ModelState => ({
  model: {
    ...identity,
    format: STATE_FORMAT,
    id: randomUUID(),
    job: null,
    halt: null,
    outcomes: [],
    skips: [],
  },
  live: createFeedRow(),
  build: createFeedRow(),
});

/** Returns the namespace of the model's service. The versions of one model share it. */
export const homeOf = ({ home, namespace }: ModelIdentity): string => home ?? namespace;

/** Returns true if the tables have history that the erasure of one namespace does not concern. */
export const hasHistoryOfAllNamespaces = (
  model: Pick<ModelIdentity, 'namespace' | 'needs'>,
): boolean => model.namespace === ALL_NAMESPACES && model.needs === 'history';

/** Returns the id by which the cluster knows a schema. */
export const registeredIdOf = ({ id }: ModelRow): string => id.replaceAll('-', '');

/** Returns the position of a feed, or null while its tables are not filled. */
export const positionOf = ({ checkpoint }: FeedRow): string | null =>
  parseCheckpoint(checkpoint).position;
