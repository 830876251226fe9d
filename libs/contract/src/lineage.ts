// What a read model asks a node on its watch subject, to find out whether its tables can continue.

/** One restore of the cluster. Every list has one log index for each partition number, including 0. */
export interface RestoreDescription {
  /** The time of the restore, in ISO 8601 format. */
  readonly time: string;
  /**
   * The last index that each restored log certainly shares with the former one. Null if the restore has abandoned the incarnation in
   * question, so that nobody knows which entries the two have in common.
   */
  readonly lastIndexes: readonly number[] | null;
  /** The restore's last entry in each new log. */
  readonly startIndexes: readonly number[];
  /** Absent unless the restore has changed the layout. */
  readonly layoutChange?: {
    /** The last erasure in each former log, or 0. The new logs omit the erased events. */
    readonly erasureIndexes: readonly number[];
    /** The last known erasure of the whole namespace in each former log, or 0. */
    readonly namespaceErasureIndexes: readonly number[];
    readonly transcript?: TranscriptBounds;
  };
}

/** Where the former history ends, before and after a change of the layout that has kept it. */
export interface TranscriptBounds {
  /** No later restored entry of each former log has an event or an erasure. */
  readonly changeIndexes: readonly number[];
  /** Only the restore's own events follow this index in each new log. */
  readonly historyIndexes: readonly number[];
}

export interface PartitionExtent {
  readonly partition: number;
  /** The log can be read after this index. */
  readonly horizonIndex: number;
  /** No unreadable entry is later than this time, in ISO 8601 format. */
  readonly horizonTime: string;
  readonly endIndex: number;
  /** The last erasure of the whole namespace that the partition remembers, or 0. */
  readonly namespaceErasureIndex: number;
}

/** The last remembered erasures of one whole namespace. */
export interface ErasedNamespace {
  readonly namespace: string;
  /** By partition, the index in the present log, if there is one. */
  readonly indexes: Readonly<Record<number, number>>;
  /** For each of the reply's restores, the `namespaceErasureIndexes` of this namespace. */
  readonly formerIndexes: readonly (readonly number[])[];
}

/** The entries of one partition after the index `after`, up to the index `through`. */
export interface SkippedEntries {
  readonly partition: number;
  readonly after: number;
  readonly through: number;
}

/** The reply to `{"lineage": <incarnation>}`. */
export interface LineageReply {
  readonly incarnation: string;
  /** The node's time, in ISO 8601 format. */
  readonly time: string;
  /** The restores since the given incarnation, oldest first. Null if the cluster does not descend from it. */
  readonly restores: readonly RestoreDescription[] | null;
  /** The partitions of the namespace. */
  readonly partitions: readonly PartitionExtent[];
  /** Those of the request's `namespaces` that were erased. Only the subject of `_all` accepts that field. */
  readonly erasedNamespaces?: readonly ErasedNamespace[];
  /** The number of erasures, of any target, within the request's `skipped`. The forgotten ones of a partition count as one. */
  readonly skippedErasures?: number;
}

/** Identifies the defaults that a node fills into the records of some kinds. */
export interface KindDefaults {
  /** The generation of the node's kinds, which tells a node that lags from a change. */
  readonly generation: number;
  /** A hash for each kind that exists. It is empty if the kind is built in or has no default. */
  readonly hashes: Readonly<Record<string, string>>;
}

/** The reply to `{"defaults": true, "kinds": […]}`. */
export interface DefaultsReply extends KindDefaults {
  readonly incarnation: string;
}

/** The reply to `{"count": true, "kinds": […]}`. */
export interface RecordCountReply {
  /** The number of the namespace's records of those kinds. Null if the node lacks a replica of a partition. */
  readonly records: number | null;
}
