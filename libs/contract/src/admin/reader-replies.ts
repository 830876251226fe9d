/** What a named cache states about itself when it opens a watch. */
export interface ReaderIdentity {
  /** The name of the service. It is a label, and proves nothing. */
  readonly name: string;
  /** A random text that differs for each cache object. */
  readonly id: string;
  /** Where the cache runs, such as the name of its host. */
  readonly instance: string;
  /** True if the cache succeeds the missing readers without a bound that have its name and instance. */
  readonly replaces?: boolean | undefined;
  readonly maxStaleMs?: number | undefined;
}

export interface ReaderStatus {
  readonly namespace: string;
  readonly kind: string;
  readonly reader: string;
  /** The reader's instance and the beginning of its id, separated by a slash. */
  readonly instance: string;
  /** A reader is `missing` if no answering node has its watch. */
  readonly state: 'current' | 'behind' | 'missing';
  /** The time since the reader was last found current. It restarts when a leader changes. */
  readonly behindMs: number;
  readonly maxStaleMs: number | null;
  /** Present while the reader's latest call of `onChange` for some record has failed. The reader writes the text. */
  readonly failure?: string | undefined;
}

export interface ReaderListRequest {
  readonly namespace?: string | undefined;
  readonly kind?: string | undefined;
}

export interface ReaderListReply {
  /** The readers, beginning with those that are furthest behind. */
  readonly items: readonly ReaderStatus[];
  /** The number of readers that do not fit into `items`. */
  readonly left: number;
  /** The partitions whose registrations could not be read. */
  readonly unavailablePartitions: readonly number[];
}

export interface ReaderForgetRequest {
  readonly namespace: string;
  readonly reader: string;
  /** An instance, with or without its id. By default, all instances are forgotten. */
  readonly instance?: string | undefined;
}

export interface ReaderForgetReply {
  readonly removed: number;
  /** The number of readers with a bound, which waits still count until that bound has passed. */
  readonly lapsed: number;
}

/** The state of a wait for the readers of a kind. */
export interface ReaderWaitReply {
  readonly done: boolean;
  /** The position that the readers must reach. */
  readonly position: string;
  /** For each name, how many instances have answered, and how many have been silent for their bound. */
  readonly covered: readonly {
    readonly reader: string;
    readonly answered: number;
    readonly expired: number;
  }[];
  /** The first of the readers that may still serve older data. */
  readonly pending: readonly ReaderStatus[];
  /** The first of the readers that have a `failure`. */
  readonly failed?: readonly ReaderStatus[] | undefined;
  /** The number of open watches without a name or a registration, which the wait does not cover. */
  readonly unnamedWatches: number;
  /** The nodes that did not answer, and whose unnamed watches are therefore not counted. */
  readonly silentNodes: readonly string[];
  /** The KV buckets of the kind, whose readers the wait does not cover. */
  readonly buckets: readonly string[];
  /** Why the wait is not done. */
  readonly reason?: string | undefined;
}
