type Fields = Readonly<Record<string, unknown>>;
type NoArguments = Readonly<Record<string, never>>;

interface Operation<Request, Reply = Fields> {
  readonly request: Request;
  readonly reply: Reply;
}

interface Items<Item> {
  readonly items: readonly Item[];
}

/** The status of one projection on one node. */
export interface ProjectionStatusReply {
  readonly name: string;
  /** The version of the tables in use, or 0 if there are none yet. */
  readonly version: number;
  /** `live` while the tables are being updated. Otherwise `reason` says why they are not. */
  readonly state: string;
  readonly reason?: string | undefined;
  readonly lagEntries: number;
  readonly lagMs: number;
  readonly checkpoints: readonly {
    readonly partition: number;
    readonly index: number;
    readonly rows: number;
    readonly position: string;
  }[];
  /** The error that has stopped the projection. Older releases omit the field. */
  readonly failure?: ProjectionFailureReply | null | undefined;
}

interface ProjectionFailureReply {
  readonly message: string;
  readonly sqlState: string | null;
  readonly record: {
    readonly kind: string;
    readonly namespace: string;
    readonly id: string;
  } | null;
  readonly position: string | null;
}

/** What the verifications of a projection's tables have found. */
export interface VerificationStatusReply {
  readonly name: string;
  /** The verification that failed, unless a later verification or rebuild has superseded it. */
  readonly failure: {
    readonly jobId: string;
    readonly node: string;
    readonly reason: string;
  } | null;
  /** When a verification last succeeded, or null if none has. */
  readonly verifiedAt: string | null;
}

interface VerificationReply {
  readonly equal: boolean;
  /** The first 100 rows that differ. */
  readonly differences: readonly {
    readonly table: string;
    readonly key: readonly string[];
    readonly difference: 'missing' | 'unexpected' | 'changed';
    readonly columns?: readonly string[] | undefined;
  }[];
  /** The statements that recreate missing indexes. */
  readonly missingIndexes: readonly string[];
}

interface JobReportReply {
  readonly verification?: VerificationReply | null | undefined;
  readonly activated?: boolean | undefined;
  /** Whether the replaced tables had the same rows as the new ones. Null if not compared. */
  readonly equalsLive?: boolean | null | undefined;
  /** Number of rows in which the replaced tables differed. Null if they were not counted. */
  readonly differingRows?: number | null | undefined;
  /** Number of history rows that the new table lacks. */
  readonly lostHistoryRows?: number | undefined;
}

/** A rebuild, rollback or verification. A verification that finds differences ends as `done`. */
export interface JobReply {
  readonly jobId: string;
  readonly node: string;
  readonly kind: 'rebuild' | 'rollback' | 'verify' | 'roll-out';
  readonly projection: string;
  readonly state: 'running' | 'paused' | 'ready' | 'done' | 'failed' | 'cancelled';
  readonly reason?: string | undefined;
  /** Number of log entries processed, out of `total`. */
  readonly done: number;
  readonly total: number;
  readonly remainingMs: number | null;
  readonly report: JobReportReply | null;
  readonly createdAt: string;
  readonly finishedAt: string | null;
}

/** Selects a projection by its own name or by the name of its kind. */
interface Named {
  readonly name: string;
}

interface RebuildRequest extends Named {
  readonly source?: 'log' | 'snapshot';
  /** Maximum number of changes per second. */
  readonly throttle?: number | null;
  readonly activate?: boolean;
  readonly allNodes?: boolean;
}

interface JobId {
  readonly jobId: string;
}

/** How much history the cluster keeps. The stricter limit applies. Two nulls mean forever. */
export interface RetentionPolicyReply {
  readonly keepMs: number | null;
  /** Maximum number of log entries per partition. */
  readonly maxEntries: number | null;
}

/** The retention policy, and the horizon of each partition. */
export interface RetentionReply extends RetentionPolicyReply {
  readonly items: readonly {
    readonly partition: number;
    /** The log index up to which history is removed, or 0 if all history is kept. */
    readonly horizon: number;
    /** The latest timestamp of the entries up to the horizon, or null if there is no horizon. */
    readonly at: string | null;
    readonly nodes: readonly {
      readonly node: string;
      /** The log index of the snapshot from which the node replays the partition. */
      readonly base: number;
      /** The log index up to which no file of the node holds an entry. */
      readonly removedThrough: number;
      readonly archiveBytes: number;
    }[];
  }[];
  /** The members that did not answer. They are missing from `nodes`. */
  readonly unreachable: readonly string[];
}

/** The history that a move of one partition's horizon removes. */
export interface TrimmedHistory {
  readonly partition: number;
  /** The horizon after the move. */
  readonly horizon: number;
  /** Number of log entries between the old and the new horizon. */
  readonly entries: number;
  /** Number of rows of the history table, or null if they could not be counted. */
  readonly historyRows: number | null;
  /** The time of the oldest removed history, or null if it is unknown or nothing is removed. */
  readonly from: string | null;
  /** The time of the newest removed history, or null if nothing is removed. */
  readonly to: string | null;
}

/** A state of one partition that `retention.check` compares with every node. */
export interface RetentionTarget {
  readonly partition: number;
  /** No node's files or tables may hold history up to this log index. */
  readonly horizon?: number | undefined;
  /** The erasure at this log index must be complete in the tables. */
  readonly erasure?: number | undefined;
}

export interface TrimReply {
  readonly dryRun: boolean;
  readonly items: readonly TrimmedHistory[];
  /** False if the search for the time reached its limit. Another call then removes more. */
  readonly complete: boolean;
  /** The argument for `retention.check`. Empty in a dry run. */
  readonly targets: readonly RetentionTarget[];
}

export interface EraseReply {
  readonly dryRun: boolean;
  /** True if no kind has the given name. The kind was removed, or the name is misspelled. */
  readonly unknownKind: boolean;
  /** The erased history in each partition that can hold the record or the namespace. */
  readonly items: readonly {
    readonly partition: number;
    /** Number of rows of the history table, or null if they could not be counted. */
    readonly historyRows: number | null;
    /** The times of the oldest and the newest of these rows, or null if there are none. */
    readonly from: string | null;
    readonly to: string | null;
  }[];
  /** The history of all records that `now` removes in addition. Empty without `now`. */
  readonly trimmed: readonly TrimmedHistory[];
  /** The argument for `retention.check`. Empty in a dry run. */
  readonly targets: readonly RetentionTarget[];
}

/** Whether the members have carried out a trim or an erasure. */
export interface RetentionCheckReply {
  /** True if every member answered and none is behind. */
  readonly done: boolean;
  readonly unreachable: readonly string[];
  readonly behind: readonly {
    readonly node: string;
    readonly partition: number;
    /** Where the node still holds data that must be removed. */
    readonly where: 'files' | 'tables';
    readonly reason: string;
  }[];
}

interface TrimRequest {
  /** An RFC 3339 time in the past, or `now`. */
  readonly before: string;
  /** The `items` of a dry run. No horizon then moves further than the dry run has shown. */
  readonly upTo?: readonly { readonly partition: number; readonly horizon: number }[];
  readonly dryRun?: boolean;
}

interface EraseRequest {
  readonly namespace: string;
  /** `kind` and `id` name one deleted record. Without them, the whole namespace is erased. */
  readonly kind?: string;
  readonly id?: string;
  /** Also moves the horizon to the erasure, which ends the earlier history of the partition. */
  readonly now?: boolean;
  readonly dryRun?: boolean;
}

/** Where the replicas of one user partition are, and where they are moving. */
export interface PartitionReplicasReply {
  readonly partition: number;
  /** The nodes that had a complete replica when the last move settled. */
  readonly replicas: readonly string[];
  /** The nodes that will hold the partition after all planned moves. */
  readonly target: readonly string[];
  /** Absent if no node reports that it leads the partition. */
  readonly leader?: string | undefined;
  /** True if a move is running or planned. */
  readonly moving: boolean;
  /**
   * What a moving partition is doing:
   *
   * - `planned`: the next move has not started.
   * - `no-leader`: the move cannot continue until the partition has a leader.
   * - `catching-up`: a new replica is receiving the records and the recent log.
   * - `changing-voters`: the Raft group is changing its members.
   * - `copying-history`: a new replica is copying the older history.
   * - `settling`: the leader is reporting the end of the move.
   * - `awaiting-replacement`: a replica is reserved for a replaced node that has not joined yet.
   */
  readonly step?:
    | 'planned'
    | 'no-leader'
    | 'catching-up'
    | 'changing-voters'
    | 'copying-history'
    | 'settling'
    | 'awaiting-replacement'
    | undefined;
  /** The nodes that the step is waiting for. */
  readonly waitingFor?: readonly string[] | undefined;
  /** How many log entries the new replica has in the current step, out of `total`. */
  readonly progress?: { readonly done: number; readonly total: number } | undefined;
}

/** The replication factor and the placement of every user partition. */
export interface ClusterReplicasReply {
  readonly factor: 'all' | 3 | 5;
  /** True if no partition is moving. In a dry run, true if no partition would move. */
  readonly settled: boolean;
  readonly items: readonly PartitionReplicasReply[];
}

type PauseReply = Named & { readonly changed: boolean };
type MemberOperation = Operation<{ readonly node: string }>;
type MemberRemoval = Operation<{ readonly node: string; readonly acceptHistoryLoss?: boolean }>;
type DeadLetterDecision = Operation<{ readonly id: number; readonly actor?: string }>;

/** The request and reply of each administrative operation that `MetadClient.admin` can call. */
export interface AdminOperations {
  'projection.list': Operation<Partial<Named>, Items<ProjectionStatusReply>>;
  'projection.verifications': Operation<NoArguments, Items<VerificationStatusReply>>;
  'projection.rebuild': Operation<RebuildRequest, JobId>;
  'projection.activate': Operation<Named, JobId>;
  'projection.rollback': Operation<Named, JobId>;
  'projection.verify': Operation<Named, JobId>;
  'projection.pause': Operation<Named, PauseReply>;
  'projection.resume': Operation<Named, PauseReply>;
  'job.list': Operation<NoArguments, Items<JobReply>>;
  'job.show': Operation<JobId, JobReply>;
  'job.pause': Operation<JobId, JobReply>;
  'job.resume': Operation<JobId, JobReply>;
  'job.cancel': Operation<JobId, JobReply>;
  'dead-letter.list': Operation<{ readonly state?: 'waiting' | 'retried' | 'skipped' }>;
  'dead-letter.show': Operation<{ readonly id: number }>;
  'dead-letter.retry': DeadLetterDecision;
  'dead-letter.skip': DeadLetterDecision;
  'schema.show': Operation<NoArguments>;
  'schema.print': Operation<{ readonly role?: string }>;
  'schema.adopt': Operation<NoArguments>;
  'cluster.map': Operation<NoArguments>;
  'cluster.raise': Operation<{ readonly dryRun?: boolean }>;
  'cluster.replicas': Operation<
    { readonly factor?: 'all' | 3 | 5; readonly dryRun?: boolean },
    ClusterReplicasReply
  >;
  'cluster.placement': Operation<NoArguments, ClusterReplicasReply>;
  'node.describe': Operation<NoArguments>;
  'node.report': Operation<Fields>;
  'node.drain': Operation<NoArguments>;
  'node.undrain': Operation<NoArguments>;
  'member.list': Operation<NoArguments>;
  'member.add': MemberOperation;
  'member.remove': MemberRemoval;
  'member.replace': MemberRemoval;
  'partition.describe': Operation<{ readonly partition?: number }>;
  'partition.replicas': Operation<{ readonly partition: number }>;
  'partition.transfer': Operation<{ readonly partition: number; readonly to: string }>;
  'partition.pin': Operation<{
    readonly partition: number;
    readonly voters: readonly string[] | null;
  }>;
  'kind.list': Operation<NoArguments>;
  'kind.show': Operation<{ readonly kind: string }>;
  'kind.apply': Operation<{ readonly written: object; readonly dryRun?: boolean }>;
  'kind.remove': Operation<{ readonly kind: string; readonly withRecords?: boolean }>;
  'quota.list': Operation<NoArguments>;
  'quota.set': Operation<{
    readonly namespace: string;
    readonly quota: Readonly<Record<string, number>> | null;
  }>;
  'record.set': Operation<Fields>;
  'record.erase': Operation<EraseRequest, EraseReply>;
  'retention.set': Operation<
    { readonly keepMs: number | null; readonly maxEntries?: number | null },
    RetentionPolicyReply
  >;
  'retention.show': Operation<NoArguments, RetentionReply>;
  'retention.trim': Operation<TrimRequest, TrimReply>;
  'retention.check': Operation<
    { readonly targets: readonly RetentionTarget[] },
    RetentionCheckReply
  >;
  'log.read': Operation<Fields>;
  'log.entries': Operation<Fields>;
  'log.copies': Operation<NoArguments>;
  'audit.list': Operation<Fields>;
  'log-level.show': Operation<NoArguments>;
  'log-level.set': Operation<{ readonly level: string }>;
}

export interface AdminOptions {
  /** The node to ask. By default any node answers. */
  readonly node?: string;
  readonly timeoutMs?: number;
}
