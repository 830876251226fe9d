import { ERROR_CODES, MetadError } from '@metad/contract';
import { delay, asLogIndex, asNodeName, asPartitionId, asRaftTerm } from '@metad/foundation';
import type { Clock, LogIndex, PartitionId } from '@metad/foundation';
import { requestWholeEntries, type Entry } from '@metad/raft';
import { z } from 'zod';
import type {
  BackupSourceClusterStatus,
  BackupSource,
  PartitionBackupPosition,
} from './backup-source.js';
import { BackupFault } from '../manifest.js';

/**
 * Sends one admin request to the named node, or to any node if the name is `_any`. Returns null if
 * the node does not respond. Throws a `MetadError` if the node replies with an error.
 */
export type SendAdminRequest = (node: string, act: string, body: object) => Promise<object | null>;

interface AdminApiBackupSourceOptions {
  readonly ask: SendAdminRequest;
  readonly clock: Clock;
  /**
   * The node to read from. By default, any available node is used, with failover to the others. A
   * partition that the node does not hold is read from one of its replicas.
   */
  readonly node?: string | undefined;
  /**
   * Maps each partition to the surviving node whose log is copied. Set only when recovering a
   * cluster that has lost its Raft majority. The backup then also includes the uncommitted entries
   * of those logs.
   */
  readonly survivors?: ReadonlyMap<number, string>;
  readonly signal?: AbortSignal;
}

const count = z.int().min(0);
const index = count.transform(asLogIndex);
const names = z.array(z.string().transform(asNodeName));
const conf = z.object({
  voters: names,
  votersOutgoing: names,
  learners: names,
  learnersNext: names,
  autoLeave: z.boolean(),
});
const snapshot = z.object({
  meta: z.object({ index, term: count.transform(asRaftTerm), conf }),
  bytes: count,
  chunks: count,
  checksum: count,
});
const markReply = z.object({
  index,
  time: count,
  snapshot: snapshot.nullable(),
  base: snapshot.nullish(),
  horizon: count.optional(),
  age: z.number().optional(),
  /** With a replication factor: the node that answered, and all nodes that hold the partition. */
  node: z.string().optional(),
  replicas: z.array(z.string()).optional(),
});
const chunksReply = z.object({ chunks: z.array(z.string()) });
const entry = z.object({
  index: count,
  term: count,
  kind: z.enum(['noop', 'command', 'conf']),
  data: z.string(),
  change: z.custom<Entry['change']>((given) => typeof given === 'object'),
});
const entriesReply = z.union([
  z.object({ entries: z.array(entry) }),
  z.object({ part: entry.extend({ offset: count, bytes: count }) }),
]);
const clusterReply = z.object({
  cluster: z.string(),
  clusterId: z.string(),
  incarnation: z.string(),
  featureLevel: count,
  program: z.string(),
  node: z.string(),
  /** Names of all cluster members. A backup can ask any of them for log entries. */
  members: z.array(z.string()),
  partitions: z.array(z.object({ partition: count.transform(asPartitionId), last: index })),
});

const SYSTEM = asPartitionId(0);

/** How long to retry during node restarts and leader changes before the backup fails. */
const patienceMs = 60_000;
const againMs = 250;

/**
 * Backup source that reads a running cluster through the admin API of its nodes.
 *
 * A run waits up to a minute for nodes that are restarting, and replicas may move meanwhile.
 */
export class AdminApiBackupSource implements BackupSource {
  private node: string;
  private members: readonly string[] = [];
  /** For each placed partition, the node whose snapshots the latest mark describes. */
  private readonly markedBy = new Map<PartitionId, string>();
  /** For each placed partition, the nodes that held the partition at its latest mark. */
  private readonly holders = new Map<PartitionId, readonly string[]>();
  private lastFailure = '';

  constructor(private readonly options: AdminApiBackupSourceOptions) {
    this.node = options.node ?? '_any';
  }

  async cluster(): Promise<BackupSourceClusterStatus> {
    const reply = await this.askWithRetry(clusterReply, 'backup.cluster', this.uncommittedOption);
    const { node, members, ...cluster } = reply;
    // A surviving node that supplies no partition's log may still have the only archive.
    const survivors = this.options.survivors?.values() ?? [];
    [this.node, this.members] = [node, [...new Set([...survivors, ...members])]];
    return cluster;
  }

  mark(partition: PartitionId): Promise<PartitionBackupPosition> {
    return this.retry(() => this.askForMark(partition));
  }

  private async askForMark(partition: PartitionId): Promise<PartitionBackupPosition | null> {
    // The replica that answered before may have moved or stopped, so the choice is made again.
    this.markedBy.delete(partition);
    const body = { partition, ...this.uncommittedOption };
    const reply = await this.ask(markReply, this.nodeOf(partition), 'backup.mark', body);
    if (reply === null) return null;
    const { node, replicas, ...mark } = reply;
    if (node !== undefined) this.markedBy.set(partition, node);
    if (replicas === undefined) this.holders.delete(partition);
    else this.holders.set(partition, replicas);
    return mark;
  }

  async requestSnapshot(partition: PartitionId): Promise<boolean> {
    try {
      return (
        (await this.options.ask(this.nodeOf(partition), 'backup.snapshot', { partition })) !== null
      );
    } catch (error) {
      if (error instanceof MetadError) return false;
      throw error;
    }
  }

  async chunks(partition: PartitionId, at: LogIndex, first: number): Promise<Uint8Array[]> {
    const body = { partition, index: at, first };
    const { chunks } = await this.askWithRetry(chunksReply, 'backup.chunks', body, partition);
    return chunks.map((bytes) => Buffer.from(bytes, 'base64'));
  }

  /**
   * Reads log entries from any node that has them. A node that installed a snapshot lacks the
   * earlier entries, so the other nodes are asked too. An unresponsive node may have the only copy,
   * so entries count as lost only after every holder has replied, or if the retention horizon has
   * passed them.
   *
   * When recovering from the loss of a majority, only the node chosen for the partition must reply,
   * and only that node supplies uncommitted entries.
   */
  async entries(partition: PartitionId, from: LogIndex): Promise<readonly Entry[]> {
    const { survivors } = this.options;
    return this.retry(async () => {
      const first = this.nodeOf(partition);
      const holders = this.holders.get(partition);
      const others = survivors === undefined && holders !== undefined ? holders : this.members;
      let isSilent = false;
      for (const node of new Set([first, ...others])) {
        const body = { partition, from, ...(node === first && this.uncommittedOption) };
        const reply = await requestWholeEntries((continuation) =>
          this.ask(entriesReply, node, 'log.entries', { ...body, ...continuation }),
        );
        if (reply === null) isSilent ||= node === first || survivors === undefined;
        else if (reply.entries.length > 0) return reply.entries;
      }
      if (!isSilent && holders === undefined) return [];
      const mark = await this.askForMark(partition);
      // If the partition has moved since the previous mark, its new holders have not been asked.
      const hasMoved = mark === null || holders?.join() !== this.holders.get(partition)?.join();
      if (from <= (mark?.horizon ?? 0) || (!isSilent && !hasMoved)) return [];
      this.lastFailure += `, and no other node has the log entries of partition ${partition} starting at index ${from}`;
      return null;
    });
  }

  async note(until: number): Promise<void> {
    // Do not report the backup to a cluster that has lost its majority, because such a cluster
    // cannot commit the report.
    if (this.options.survivors !== undefined) return;
    await this.ask(z.looseObject({}), this.node, 'backup.note', { until });
  }

  private nodeOf(partition: PartitionId): string {
    return this.options.survivors?.get(partition) ?? this.markedBy.get(partition) ?? this.node;
  }

  /** Asks a node to include uncommitted log entries, when recovering a cluster that has lost its majority. */
  private get uncommittedOption(): object {
    return this.options.survivors === undefined ? {} : { unconfirmed: true };
  }

  private askWithRetry<Reply>(
    schema: z.ZodType<Reply>,
    act: string,
    body: object,
    partition = SYSTEM,
  ): Promise<Reply> {
    return this.retry(async () => {
      const reply = await this.ask(schema, this.nodeOf(partition), act, body);
      if (reply === null) this.markedBy.delete(partition);
      return reply;
    });
  }

  /**
   * Sends one request. Returns null if the node does not respond or is temporarily unable to serve
   * it.
   */
  private async ask<Reply>(
    schema: z.ZodType<Reply>,
    node: string,
    act: string,
    body: object,
  ): Promise<Reply | null> {
    try {
      const reply = await this.options.ask(node, act, body);
      if (reply !== null) return schema.parse(reply);
      this.lastFailure = `node ${node} does not respond`;
    } catch (error) {
      if (!(error instanceof MetadError) || !ERROR_CODES[error.code].retryable) throw error;
      this.lastFailure = `${node}: ${error.message}`;
    }
    return null;
  }

  private async retry<Reply>(look: () => Promise<Reply | null>): Promise<Reply> {
    const { clock, node, signal } = this.options;
    const giveUpAt = clock.monotonic() + patienceMs;
    for (;;) {
      signal?.throwIfAborted();
      const found = await look();
      if (found !== null) return found;
      if (clock.monotonic() > giveUpAt)
        throw new BackupFault(this.lastFailure, { code: 'BACKUP_INCOMPLETE' });
      if (node === undefined) this.node = this.after(this.node);
      await delay(clock, againMs);
    }
  }

  private after(node: string): string {
    const { members } = this;
    return members[(members.indexOf(node) + 1) % members.length] ?? '_any';
  }
}
