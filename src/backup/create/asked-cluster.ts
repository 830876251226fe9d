import { ERROR_CODES, MetadError } from '@metad/contract';
import { delay, logIndex, nodeName, partitionId, term } from '@metad/foundation';
import type { Clock, LogIndex, PartitionId } from '@metad/foundation';
import { heardEntry, type Entry } from '@metad/raft';
import { z } from 'zod';
import type { BackedUpCluster, BackupSource, PartitionMark } from './backup-source.js';
import { BackupFault } from '../manifest.js';

/**
 * One question to the administration of a node, or of `_any`. Null when it does not answer; throws
 * the `MetadError` that it answers.
 */
export type AskNode = (node: string, act: string, body: object) => Promise<object | null>;

interface AskedClusterOptions {
  readonly ask: AskNode;
  readonly clock: Clock;
  /** The node to ask; by default whichever is there, and another one when it goes. */
  readonly node?: string | undefined;
  /**
   * By partition, where no majority is left: the node whose log it goes on from. All that is there
   * is taken, whether it was ever committed or not.
   */
  readonly survivors?: ReadonlyMap<number, string>;
  readonly signal?: AbortSignal;
}

const count = z.int().min(0);
const index = count.transform(logIndex);
const names = z.array(z.string().transform(nodeName));
const conf = z.object({
  voters: names,
  votersOutgoing: names,
  learners: names,
  learnersNext: names,
  autoLeave: z.boolean(),
});
const snapshot = z.object({
  meta: z.object({ index, term: count.transform(term), conf }),
  bytes: count,
  chunks: count,
  checksum: count,
});
const markReply = z.object({ index, time: count, snapshot: snapshot.nullable() });
const chunksReply = z.object({ chunks: z.array(z.string()) });
const entry = z.object({
  index: count,
  term: count,
  kind: z.enum(['noop', 'command', 'conf']),
  data: z.string(),
  change: z.custom<Entry['change']>((given) => typeof given === 'object'),
});
const entriesReply = z.object({ entries: z.array(entry) });
const clusterReply = z.object({
  cluster: z.string(),
  clusterId: z.string(),
  incarnation: z.string(),
  featureLevel: count,
  program: z.string(),
  node: z.string(),
  /** All nodes that may have entries. */
  members: z.array(z.string()),
  partitions: z.array(z.object({ partition: count.transform(partitionId), last: index })),
});

const SYSTEM = partitionId(0);

/** How long nodes may restart and leaders change before a backup is given up. */
const patienceMs = 60_000;
const againMs = 250;

/** The cluster by the administration of its nodes. */
export class AskedCluster implements BackupSource {
  private node: string;
  private members: readonly string[] = [];
  private silence = '';

  constructor(private readonly options: AskedClusterOptions) {
    this.node = options.node ?? '_any';
  }

  async cluster(): Promise<BackedUpCluster> {
    const reply = await this.patiently(clusterReply, 'backup.cluster', this.taking);
    const { node, members, ...cluster } = reply;
    const { survivors } = this.options;
    [this.node, this.members] = [node, survivors ? [...survivors.values()] : members];
    return cluster;
  }

  mark(partition: PartitionId): Promise<PartitionMark> {
    return this.patiently(markReply, 'backup.mark', { partition, ...this.taking }, partition);
  }

  async chunks(partition: PartitionId, at: LogIndex, first: number): Promise<Uint8Array[]> {
    const body = { partition, index: at, first };
    const { chunks } = await this.patiently(chunksReply, 'backup.chunks', body, partition);
    return chunks.map((bytes) => Buffer.from(bytes, 'base64'));
  }

  /**
   * A node that was given a snapshot lacks what came before: the others may have it. One that does
   * not answer may be the only one that has, so nothing counts as gone without its word. Of several
   * survivors one alone is believed what was never confirmed, and the others need not have more.
   */
  async entries(partition: PartitionId, from: LogIndex): Promise<readonly Entry[]> {
    const { survivors } = this.options;
    const first = this.nodeOf(partition);
    return this.again(async () => {
      let isSilent = false;
      for (const node of new Set([first, ...this.members])) {
        const body = { partition, from, ...(node === first && this.taking) };
        const reply = await this.ask(entriesReply, node, 'log.entries', body);
        if (reply === null) isSilent ||= node === first || survivors === undefined;
        else if (reply.entries.length > 0) return reply.entries.map(heardEntry);
      }
      if (!isSilent) return [];
      this.silence += `, and no other node has partition ${partition} from entry ${from} on`;
      return null;
    });
  }

  async note(until: number): Promise<void> {
    if (this.options.survivors !== undefined) return; // Nobody can write it down.
    await this.ask(z.looseObject({}), this.node, 'backup.note', { until });
  }

  private nodeOf(partition: PartitionId): string {
    return this.options.survivors?.get(partition) ?? this.node;
  }

  /** An older release knows no such field, and need not: it was never asked. */
  private get taking(): object {
    return this.options.survivors === undefined ? {} : { unconfirmed: true };
  }

  private patiently<Reply>(
    schema: z.ZodType<Reply>,
    act: string,
    body: object,
    partition = SYSTEM,
  ): Promise<Reply> {
    return this.again(() => this.ask(schema, this.nodeOf(partition), act, body));
  }

  /** Null when the node does not answer, or not now. */
  private async ask<Reply>(
    schema: z.ZodType<Reply>,
    node: string,
    act: string,
    body: object,
  ): Promise<Reply | null> {
    try {
      const reply = await this.options.ask(node, act, body);
      if (reply !== null) return schema.parse(reply);
      this.silence = `${node} does not answer`;
    } catch (error) {
      if (!(error instanceof MetadError) || !isOfNode(error)) throw error;
      this.silence = `${node}: ${error.message}`;
    }
    return null;
  }

  private async again<Reply>(look: () => Promise<Reply | null>): Promise<Reply> {
    const { clock, node, signal } = this.options;
    const giveUpAt = clock.monotonic() + patienceMs;
    for (;;) {
      signal?.throwIfAborted();
      const found = await look();
      if (found !== null) return found;
      if (clock.monotonic() > giveUpAt)
        throw new BackupFault(this.silence, { code: 'BACKUP_INCOMPLETE' });
      if (node === undefined) this.node = this.after(this.node);
      await delay(clock, againMs);
    }
  }

  private after(node: string): string {
    const { members } = this;
    return members[(members.indexOf(node) + 1) % members.length] ?? '_any';
  }
}

/** Another node may answer, or the same one later: it starts, or is of an older release. */
const isOfNode = ({ code }: MetadError): boolean =>
  ERROR_CODES[code].retryable || code === 'UNKNOWN_COMMAND';
