/*
 * What release 0.1 stored, as its own state machine sees it. All values keep that
 * release's form: a resource's type is the field `kind`, and owner and time to live are part of a
 * record's value. Times are milliseconds of log time.
 */

export type SourceValue = Readonly<Record<string, unknown>>;

export interface SourceRecord {
  readonly kind: string;
  readonly namespace: string;
  /** Unique within kind and namespace: `acme` for a tenant, `acme/db-1` for a resource. */
  readonly key: string;
  readonly version: number;
  /** Log index of the change that granted the current ownership, or null without an owner. */
  readonly fence: number | null;
  readonly value: SourceValue;
  readonly createdAt: number;
  readonly updatedAt: number;
  /** Log index of the record's last change. */
  readonly index: number;
  /** End of the lease as stored, without the extension that a change of leader grants. */
  readonly expiresAt: number | null;
}

export interface SourceEvent {
  readonly type: string;
  readonly data: SourceValue;
}

export interface SourceChange extends SourceEvent {
  readonly kind: string;
  readonly namespace: string;
  readonly key: string;
  readonly before: SourceRecord | null;
  readonly after: SourceRecord | null;
}

export type SourceOutcome = SourceAccepted | SourceRejected;

export interface SourceAccepted {
  readonly accepted: true;
  /** False if the command was accepted without changing anything. */
  readonly changed: boolean;
  readonly version: number;
  readonly fence: number | null;
  readonly index: number;
  readonly time: number;
  readonly events: readonly SourceEvent[];
  readonly record: SourceRecord | null;
  /** Set if the events and the record of a remembered outcome are no longer known. */
  readonly brief?: true;
}

export interface SourceRejected {
  readonly accepted: false;
  readonly index: number;
  readonly time: number;
  readonly rejection: {
    readonly code: string;
    readonly rule: string;
    readonly message: string;
    readonly details?: SourceValue;
  };
  /** The record that the command addressed; undefined if the command addressed no single record. */
  readonly record: SourceRecord | null | undefined;
  /** Set if the message, details and record of a remembered outcome are no longer known. */
  readonly brief?: true;
}

/** The body of a command, as the client sent it. */
export interface SourceRequest {
  readonly commandId: string;
  readonly data: SourceValue;
  readonly expect?: SourceValue;
  readonly deadline?: string;
  readonly meta?: { readonly actor?: string; readonly reason?: string };
}

export interface SourceCommand {
  readonly namespace: string;
  readonly command: string;
  readonly request: SourceRequest;
  readonly outcome: SourceOutcome;
  /** True if the command repeated an earlier one, whose outcome `outcome` is. */
  readonly duplicate: boolean;
  /** True if the entry added the command id to the remembered commands. */
  readonly remembered: boolean;
}

export interface SourceSettings {
  readonly deduplicationWindowMs: number;
  readonly commandsRememberedMax: number;
  readonly outcomesInFullMax: number;
  readonly outcomeBytesMax: number;
  readonly recordBytesMax: number;
}

/** One log entry and its effect. Every index appears once, also if the entry changed nothing. */
export interface SourceEntry {
  readonly index: number;
  readonly term: number;
  /** `noop` and `conf` are Raft's own entries, which have the time of the preceding entry. */
  readonly type: 'noop' | 'conf' | 'command' | 'renewals' | 'expiry' | 'settings';
  readonly time: number;
  /** One command for type `command`, any number for `renewals`, and none for the other types. */
  readonly commands: readonly SourceCommand[];
  /** The command id that history shows; null unless the type is `command`. */
  readonly commandId: string | null;
  readonly command: string | null;
  readonly actor: string | null;
  readonly reason: string | null;
  /** The error code if the entry's command was rejected. */
  readonly rejected: string | null;
  readonly changes: readonly SourceChange[];
  /**
   * Records whose lease the entry renewed, in their state after the whole entry. A renewal moves
   * `expiresAt` and produces no change.
   */
  readonly renewed: readonly SourceRecord[];
  /** The new settings if the type is `settings`, otherwise null. */
  readonly settings: SourceSettings | null;
}

export interface SourceRememberedCommand {
  /** The id in lower case. */
  readonly commandId: string;
  /** Upper half of `hashContent({ namespace, command, data, expect })` of the original request. */
  readonly high: number;
  /** Lower half of the same hash as `high`. */
  readonly low: number;
  readonly outcome: SourceOutcome;
}

/** A view of a partition's state machine. The view changes as entries are replayed. */
export interface SourceState {
  readonly index: number;
  readonly term: number;
  readonly time: number;
  readonly settings: SourceSettings;
  /** Every command applied after this log time is remembered; 0 if none has been forgotten. */
  readonly horizon: number;
  readonly recordCount: number;
  records(): Iterable<SourceRecord>;
  record(kind: string, namespace: string, key: string): SourceRecord | null;
  /** Returns the remembered commands, oldest first. */
  rememberedCommands(): Iterable<SourceRememberedCommand>;
}

/** One pass over a partition's log, with a state machine of its own. */
export interface SourceReplay {
  /**
   * Before `entries` is read, the state is that of the starting snapshot, or empty. While an entry
   * is being consumed, the state is the one after that entry.
   */
  readonly state: SourceState;
  /** Yields the entries from `snapshotIndex + 1` to `lastIndex`. Can be read once. */
  readonly entries: AsyncIterable<SourceEntry>;
}

export interface SourcePartition {
  readonly partition: number;
  /** The node whose log is the most up to date. */
  readonly node: string;
  /** Index of the snapshot at which the replay begins; 0 if the whole history is available. */
  readonly snapshotIndex: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** Starts a new replay. May be called any number of times. */
  replay(): Promise<SourceReplay>;
}

/** The final state of partition 0. */
export interface SourceCluster {
  /** The value of `METAD_CLUSTER`. */
  readonly name: string;
  readonly clusterId: string;
  readonly incarnation: string;
  readonly featureLevel: number;
  readonly members: readonly { readonly node: string; readonly role: string }[];
  readonly map: {
    readonly format: 1;
    readonly generation: number;
    readonly ranges: readonly {
      readonly start: number;
      readonly end: number;
      readonly partition: number;
    }[];
    readonly partitions: readonly {
      readonly partition: number;
      readonly generation: number;
      readonly voters: readonly string[];
      readonly learners: readonly string[];
    }[];
  };
}

/** The data directories of one stopped cluster, opened read-only. */
export interface FirstReleaseSource {
  readonly cluster: SourceCluster;
  readonly directories: readonly { readonly node: string; readonly path: string }[];
  /** The user partitions in ascending order. Partition 0 is described by `cluster`. */
  readonly partitions: readonly SourcePartition[];
  /** Findings to show to the operator, such as a torn tail. A replay can add to the list. */
  readonly warnings: readonly string[];
  /** Throws `SourceError` if a node has started on a directory since the directories were opened. */
  assertUnchanged(): void;
  close(): void;
}
