import { Inject, Injectable } from '@nestjs/common';
import type { NatsConnection } from '@nats-io/transport-node';
import { z } from 'zod';
import { formatLogPosition, MetadError } from '@metad/contract';
import { asLogIndex, asPartitionId, parseJson, type PartitionId } from '@metad/foundation';
import { entryPartToJson, entryToJson, type Entry } from '@metad/raft';
import { NATS_CONNECTION } from '../../common/tokens.js';
import { readHistory } from '../../consensus/log/archive-backfill.js';
import { RaftNodeResources } from '../../consensus/raft/raft-node-resources.js';
import {
  decodeStateMachineEntry,
  type CarriedEntry,
  type PrepareEntryPayload,
  type ReadersEntryPayload,
  type ResolveEntryPayload,
  type TranscribedEntryPayload,
} from '@metad/state-machine';
import { PartitionDirectory } from '../../consensus/state/partition-directory.js';
import { isHolder } from '../../consensus/replica-holders.js';
import { PeerOperation, ReadOnlyAdminOperation } from '../admin-operation.js';
import { partitionNumberSchema } from '../schemas.js';
import { HistoryReplicaRouter } from './history-replica-router.js';

const readBytesMax = 256 * 1024;
const entriesBytesMax = 256 * 1024;
/**
 * Maximum total size of the log entries in one reply. The limit is larger than one read from the
 * log, yet stays under the default 1 MiB NATS payload limit after base64 encoding.
 */
const replyBytesMax = 384 * 1024;
/** If the broker has a lower limit, the entries of a reply take at most this share of it. */
const payloadShareMax = 3 / 8;
const entryOverheadBytes = 64;
/** Upper bound on the size of a reply with one entry, excluding the entry's data. */
const envelopeBytes = 1_024;

const from = z.int().min(1);
/** The number of bytes of entry `from` that the caller has already received as parts. */
const offset = z.int().min(0).default(0);
const readBody = z.strictObject({
  partition: partitionNumberSchema,
  from,
  limit: z.int().min(1).max(1_000).default(100),
});
const entriesBody = z.strictObject({
  partition: partitionNumberSchema,
  from,
  offset,
  /**
   * If true, the reply also includes log entries that may never have been committed. They are
   * needed to recover a cluster that has lost its majority.
   */
  unconfirmed: z.boolean().default(false),
});

const historyBody = z.strictObject({
  partition: partitionNumberSchema.transform(asPartitionId),
  from: from.transform(asLogIndex),
  offset,
  /** The caller does not retain archive files that were written before this time. */
  writtenSince: z.number(),
});

/** Reads the Raft log of a partition. */
@Injectable()
export class LogOperations {
  constructor(
    private readonly raft: RaftNodeResources,
    private readonly directory: PartitionDirectory,
    @Inject(NATS_CONNECTION) private readonly connection: NatsConnection,
    private readonly router: HistoryReplicaRouter,
  ) {}

  /** Summarizes committed entries, without their data. */
  @ReadOnlyAdminOperation('log.read', readBody)
  async read(body: z.infer<typeof readBody>): Promise<object> {
    const partition = asPartitionId(body.partition);
    // A recovery also reads from replicas that serve no reads because they lack a majority.
    const status = this.raft.node.status(partition);
    const hasEntry =
      status !== null && status.firstIndex <= body.from && body.from <= status.applied;
    if (hasEntry || this.router.answersLocally(partition)) return this.readHere(body);
    return this.router.forward(['log', 'read-here'], { ...body, partition });
  }

  @PeerOperation('log.read-here', readBody)
  readHere({ partition, from, limit }: z.infer<typeof readBody>): object {
    const { node } = this.raft;
    const id = asPartitionId(partition);
    const entries = node.readCommitted(id, asLogIndex(from), readBytesMax);
    if (entries !== null) return { items: entries.slice(0, limit).map(describe) };
    const first = node.status(id)?.firstIndex ?? asLogIndex(1);
    const gone = `log entry ${from} of partition ${partition} was removed by log compaction`;
    const message = `${gone}; the log begins at index ${first}`;
    const available = formatLogPosition(this.directory.cluster().incarnation, partition, first);
    throw new MetadError('POSITION_COMPACTED', message, { available });
  }

  /**
   * Returns this node's log entries with their data. Backups call this, and so do peers that skipped
   * the entries by installing a snapshot. The list is empty if the partition is not placed here.
   */
  @ReadOnlyAdminOperation('log.entries', entriesBody, { isPrivate: true })
  async entries({
    partition,
    from,
    offset,
    unconfirmed,
  }: z.infer<typeof entriesBody>): Promise<object> {
    const { node, readArchived } = this.raft;
    const id = asPartitionId(partition);
    const first = asLogIndex(from);
    if (!unconfirmed && node.status(id) === null && this.isPlacedElsewhere(id))
      return this.reply([], 0);
    const kept = unconfirmed
      ? node.readStored(id, first, entriesBytesMax)
      : node.readCommitted(id, first, entriesBytesMax);
    // Ask the caller to retry. This replica is still starting, or has not yet learned that the
    // requested entry is committed.
    if (node.status(id) === null || kept?.length === 0) throw notYet(partition, from);
    const found = kept ?? (await readArchived(id, first)) ?? [];
    return this.reply(found, offset);
  }

  /** Returns committed entries to a peer that is filling a gap in its archive. */
  @ReadOnlyAdminOperation('log.history', historyBody, { isPrivate: true })
  async history(body: z.infer<typeof historyBody>): Promise<object> {
    const { entries, ...about } = await readHistory(this.raft, body);
    return { ...about, ...this.reply(entries, body.offset) };
  }

  private isPlacedElsewhere(partition: PartitionId): boolean {
    const { directory, raft } = this;
    return directory.known && !isHolder(directory.cluster(), partition, raft.node.self);
  }

  /**
   * Returns the leading entries that fit into a message, or a part of the first entry if even that
   * one does not fit. An entry that `metad migrate` wrote can have several megabytes.
   */
  private reply(entries: readonly Entry[], offset: number): object {
    const payloadMax = this.connection.info?.max_payload ?? Infinity;
    const bytesMax = Math.min(replyBytesMax, payloadMax * payloadShareMax);
    const source = this.raft.source();
    const [first] = entries;
    if (first !== undefined && (offset > 0 || replyBytesOf(first) > payloadMax)) {
      return { part: entryPartToJson(first, offset, Math.floor(bytesMax)), source };
    }
    return { entries: withinReply(entries, bytesMax).map(entryToJson), source };
  }
}

/** Returns the size of a reply that contains only one entry, whose data is encoded in base64. */
const replyBytesOf = ({ data }: Entry): number => (data.length * 4) / 3 + envelopeBytes;

const notYet = (partition: number, from: number): MetadError =>
  new MetadError(
    'NO_LEADER',
    `entry ${from} of partition ${partition} is not available on this node yet`,
    {
      partition,
      retryAfterMs: 250,
    },
  );

/** Returns as many leading entries as fit into one reply, and at least one. */
function withinReply(entries: readonly Entry[], bytesMax: number): readonly Entry[] {
  let bytes = 0;
  const fits = entries.findIndex(({ data }, at) => {
    bytes += data.length + entryOverheadBytes;
    return at > 0 && bytes > bytesMax;
  });
  return fits < 0 ? entries : entries.slice(0, fits);
}

function describe(entry: Entry): Record<string, unknown> {
  const { index, term, kind } = entry;
  return { index, term, kind, ...(kind === 'command' && describeCommand(entry.data)) };
}

function describeCommand(data: Uint8Array): Record<string, unknown> {
  const decoded = decodeStateMachineEntry(data, true);
  if (decoded.type === 'carried') {
    const { commandId, command } = parseJson(decoded.body) as CarriedEntry;
    return { type: decoded.type, ...(commandId !== null && { commandId, command }) };
  }
  if (decoded.type === 'transcribed') {
    const payload = parseJson(decoded.body) as TranscribedEntryPayload;
    const { commandId = null, command } = payload.step === 'changes' ? payload.cause : {};
    return { type: decoded.type, ...(commandId !== null && { commandId, command }) };
  }
  if (decoded.type === 'prepare') {
    const { commandId, command, namespace } = parseJson(decoded.body) as PrepareEntryPayload;
    return { type: decoded.type, commandId, command, namespace };
  }
  if (decoded.type === 'resolve') {
    const { part, commit } = parseJson(decoded.body) as ResolveEntryPayload;
    return { type: decoded.type, part, commit };
  }
  if (decoded.type === 'readers') {
    const { namespace } = parseJson(decoded.body) as ReadersEntryPayload;
    return { type: decoded.type, namespace };
  }
  if (decoded.type === 'pause')
    return { type: decoded.type, ...(parseJson(decoded.body) as object) };
  if (decoded.type !== 'command') return { type: decoded.type };
  const { commandId } = parseJson(decoded.body) as { commandId: string };
  return { type: decoded.type, commandId, command: decoded.command, namespace: decoded.namespace };
}
