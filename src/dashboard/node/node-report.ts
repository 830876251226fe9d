import { z } from 'zod';

/** Makes a type deeply read-only. */
type Frozen<T> = { readonly [K in keyof T]: Frozen<T[K]> };

/** A string that is truncated instead of rejected if too long, because reports quote user input. */
const text = (charsMax: number) => z.string().transform((given) => given.slice(0, charsMax));
const name = text(64);
const why = text(240).nullable();
const id = z.string().max(1_000);
const names = z.array(name).max(64);
const count = z.number().min(0);

export const replicasMax = 8_192;

/** The metrics of one node. Field names match their sources, and durations are in milliseconds. */
const figures = z.object({
  version: name,
  http: id,
  startedAt: name,
  broker: z.boolean(),
  state: z.enum(['starting', 'serving', 'draining', 'drained', 'stopping']),
  leaders: count,
  partitions: count,
  quietPartitions: count,
  /** Number of log entries applied since the node started. */
  applied: count,
  loopDelayMs: z.number(),
  loopDelayMsMax: z.number(),
  syncMsLast: z.number(),
  writeMs: z.number(),
  writeMsMax: z.number(),
  bytesOnDisk: count,
  storageFull: z.boolean(),
  cleaningFault: why,
  memoryBytes: count,
  disk: z.object({ freeBytes: count, totalBytes: count }).nullable(),
  /** The time up to which the newest backup reaches. 0 if there is no backup, null if unknown. */
  backedUpUntil: count.nullable().default(null),
});

/** The status of one replica. It is a tuple to save space, because a report may hold thousands. */
const replica = z.tuple([
  /** The partition number. */
  count,
  z.enum(['leader', 'follower', 'candidate', 'preCandidate']),
  /** The Raft term, the commit index and the applied index. */
  count,
  count,
  count,
  z.enum(['running', 'quiet', 'joining', 'corrupt', 'stopped', 'installing']),
  /** Digest of the state at the applied index; null for partition 0. */
  name.nullable(),
  /** Index of the replica's membership in the report's `memberships` array. */
  count,
  /** The reason why the replica is not running, or null. */
  why,
]);

const projection = z.object({
  name,
  version: count,
  lagEntries: z.number(),
  lagMs: z.number(),
  rows: count,
  state: z.enum([
    'connecting',
    'live',
    'waiting',
    'fenced',
    'halted',
    'detached',
    'foreign',
    'paused',
  ]),
  /** Sum of the checkpoint indexes of all partitions. Two samples give the projection's rate. */
  absorbed: count,
  /** Hash of all partitions' checkpoint indexes. It is equal on nodes at the same log position. */
  pointHash: name,
  /** Hash of the checkpoints' digests. It must be equal on nodes whose `pointHash` is equal. */
  digestHash: name,
  reason: why.default(null),
});

const job = z.object({
  jobId: name,
  node: name.default(''),
  kind: z.enum(['rebuild', 'rollback', 'verify', 'roll-out']),
  projection: name,
  version: count.nullable(),
  state: z.enum(['running', 'paused', 'ready', 'done', 'failed', 'cancelled']),
  /** The job's progress in log entries. `rate` is in entries per second. */
  done: count,
  total: count,
  rate: z.number(),
  remainingMs: z.number().nullable(),
  reason: why,
  createdAt: name,
  finishedAt: name.nullable(),
  /** True if verification found the tables equal to the state machine. Null if none was run. */
  equal: z.boolean().nullable(),
});

/** One recently applied or rejected command. */
const command = z.object({
  /** Identifies the command. For a log entry, the key is the same on all nodes. */
  key: id,
  /**
   * Milliseconds since 1970: log time for an applied command, the node's clock for a rejected one.
   */
  at: count,
  command: name,
  namespace: name,
  /** The command's partition, or null if it was rejected before reaching the log. */
  partition: count.nullable(),
  index: count.nullable(),
  outcome: z.enum(['applied', 'unchanged', 'refused']),
  /** The first record that the command changed. */
  record: z.object({ kind: name, id }).nullable(),
  changes: count,
  actor: why,
  code: name.nullable(),
  message: why,
});

/**
 * The reply to `node.report`: a node's status, requested once per second while a dashboard is open.
 * The receiver validates it with this schema, and the sender uses it to select the fields.
 */
export const nodeReportSchema = z.object({
  node: name,
  facts: figures,
  /** The distinct Raft memberships. Replicas refer to them by array index. */
  memberships: z.array(z.object({ voters: names, learners: names })).max(replicasMax),
  replicas: z.array(replica).max(replicasMax),
  projections: z.array(projection).max(256),
  /** The nodes that write to this node's projection tables. Empty if this node writes to none. */
  writers: names.default([]),
  jobs: z.array(job).max(64),
  /** Recent commands, newest first. */
  commands: z.array(command).max(256),
});

export type NodeReport = Frozen<z.infer<typeof nodeReportSchema>>;
export type NodeMetricsReport = NodeReport['facts'];
export type Membership = NodeReport['memberships'][number];
export type ReplicaRow = NodeReport['replicas'][number];
export type ProjectionSummary = NodeReport['projections'][number];
export type JobSummary = NodeReport['jobs'][number];
export type CommandSummary = NodeReport['commands'][number];
