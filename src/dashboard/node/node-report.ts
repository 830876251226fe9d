import { z } from 'zod';

/** Types of what has come over the broker, or is about to: nobody changes it. */
type Frozen<T> = { readonly [K in keyof T]: Frozen<T[K]> };

/** Cut where it is too long, not refused: the report tells of what others named. */
const text = (charsMax: number) => z.string().transform((given) => given.slice(0, charsMax));
const name = text(64);
const why = text(240).nullable();
const id = z.string().max(1_000);
const names = z.array(name).max(64);
const count = z.number().min(0);

export const replicasMax = 8_192;

/** The figures of one node, named as where they are read; durations in milliseconds. */
const figures = z.object({
  version: name,
  http: id,
  startedAt: name,
  broker: z.boolean(),
  state: z.enum(['starting', 'serving', 'draining', 'drained', 'stopping']),
  leaders: count,
  partitions: count,
  quietPartitions: count,
  /** Entries applied since the start. */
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
  /** When the newest backup ends; 0: there is none; null: nobody can know. */
  backedUpUntil: count.nullable().default(null),
});

/** A tuple, since there may be thousands of them in one report. */
const replica = z.tuple([
  /** The partition. */
  count,
  z.enum(['leader', 'follower', 'candidate', 'preCandidate']),
  /** The term, the commit index, the applied index. */
  count,
  count,
  count,
  z.enum(['running', 'quiet', 'joining', 'corrupt', 'stopped', 'installing']),
  /** Digest of the state at the applied index; null for partition 0. */
  name.nullable(),
  /** Place of its membership in the report. */
  count,
  /** Why it does not run. */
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
  /** Sum of the checkpoints' indexes: how far it is, and from two of them how fast. */
  absorbed: count,
  /** Hash over where each partition's checkpoint stands; equal on two nodes at the same point. */
  pointHash: name,
  /** Hash over the digests at that point: must be equal where `pointHash` is. */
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
  /** The rate is in entries per second. */
  done: count,
  total: count,
  rate: z.number(),
  remainingMs: z.number().nullable(),
  reason: why,
  createdAt: name,
  finishedAt: name.nullable(),
  /** What its verification found; null when there was none. */
  equal: z.boolean().nullable(),
});

/** One command as it was applied or refused. */
const command = z.object({
  /** Equal on all nodes for one applied entry. */
  key: id,
  /** Milliseconds since 1970: log time when applied, this node's clock when refused. */
  at: count,
  command: name,
  namespace: name,
  /** Null when the command was refused before it had an entry. */
  partition: count.nullable(),
  index: count.nullable(),
  outcome: z.enum(['applied', 'unchanged', 'refused']),
  /** The first of the records that it changed. */
  record: z.object({ kind: name, id }).nullable(),
  changes: count,
  actor: why,
  code: name.nullable(),
  message: why,
});

/**
 * What a node tells of itself once a second while somebody looks: the answer to `node.report`. It
 * is checked where it arrives, since it came over the broker. Where it is made, the same schema
 * picks from what the node knows.
 */
export const nodeReportSchema = z.object({
  node: name,
  facts: figures,
  /** Distinct ones; replicas refer to them by their place. */
  memberships: z.array(z.object({ voters: names, learners: names })).max(replicasMax),
  replicas: z.array(replica).max(replicasMax),
  projections: z.array(projection).max(256),
  /** The nodes that write the tables of this one's projections; empty while it writes none. */
  writers: names.default([]),
  jobs: z.array(job).max(64),
  /** Newest first. */
  commands: z.array(command).max(256),
});

export type NodeReport = Frozen<z.infer<typeof nodeReportSchema>>;
export type NodeFigures = NodeReport['facts'];
export type Membership = NodeReport['memberships'][number];
export type ReplicaRow = NodeReport['replicas'][number];
export type ProjectionFigures = NodeReport['projections'][number];
export type JobFigures = NodeReport['jobs'][number];
export type CommandFact = NodeReport['commands'][number];
