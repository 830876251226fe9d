import { Inject, Injectable } from '@nestjs/common';
import { z } from 'zod';
import { SYSTEM_PARTITION, type HistoryCopies } from '@metad/contract';
import type { PartitionId } from '@metad/foundation';
import { NODE_CONFIGURATION_TOKEN } from '../../common/tokens.js';
import type { Configuration } from '@metad/settings/configuration.js';
import { PeerAdminClient } from '../../transport/nats/peer-admin-client.js';
import { RaftNodeResources } from '../raft/raft-node-resources.js';
import { PartitionDirectory } from '../state/partition-directory.js';
import { placedHolders } from '../replica-holders.js';
import {
  countHistoryCopies,
  mergeRanges,
  type HistorySurvey,
  type NodeHoldings,
  type PartitionHoldings,
} from './history-copies.js';
import type { ReplicaHoldings } from './history-copy-check.js';

const askMs = 2_000;
/** A cluster with at least this many members should have this many copies of the history. */
const copiesWanted = 3;

const index = z.int().min(0);
export const logSourceSchema = z.object({ disk: z.string(), incarnation: z.string() });
/** The reply to `log.holdings`. It uses tuples, because a node can have thousands of partitions. */
const holdingsReply = z.object({
  source: logSourceSchema,
  /** Null if the node keeps its archive forever. */
  retentionMs: z.number().min(0).nullable(),
  /** The partition, `compactedThrough`, `expiredThrough` and `ranges`. */
  partitions: z.array(
    z.tuple([index, index, index, z.array(z.tuple([index, index]).readonly()).readonly()]),
  ),
  /** The partitions that have a retention horizon, each with its horizon. */
  horizons: z.array(z.tuple([index, index])).optional(),
  /** The partitions that have a base snapshot, each with the index of that snapshot. */
  bases: z.array(z.tuple([index, index])).optional(),
});
type HoldingsReply = z.infer<typeof holdingsReply>;

function readHoldings(reply: HoldingsReply): NodeHoldings {
  const horizons = new Map(reply.horizons);
  const bases = new Map(reply.bases);
  return {
    retentionMs: reply.retentionMs ?? Infinity,
    partitions: new Map(
      reply.partitions.map(([partition, compactedThrough, expiredThrough, ranges]) => [
        partition,
        {
          compactedThrough,
          expiredThrough,
          ranges,
          horizon: horizons.get(partition) ?? 0,
          base: bases.get(partition) ?? 0,
        },
      ]),
    ),
  };
}

/** Finds out which log entries each member holds. */
@Injectable()
export class HistorySurveyor {
  /** The count of copies in the latest survey, or null before the first. */
  copies: HistoryCopies | null = null;
  readonly retentionMs: number;
  /** The latest answer of each member's disk, by disk id. */
  private lastAnswers = new Map<string, NodeHoldings>();
  /** For each partition, the highest index that a peer offered but that was too old to copy. */
  private readonly skipped = new Map<PartitionId, number>();

  constructor(
    @Inject(NODE_CONFIGURATION_TOKEN) { archive }: Pick<Configuration, 'archive'>,
    private readonly raft: RaftNodeResources,
    @Inject(PartitionDirectory)
    private readonly directory: Pick<PartitionDirectory, 'known' | 'cluster' | 'map'>,
    @Inject(PeerAdminClient) private readonly peers: Pick<PeerAdminClient, 'askOrNull'>,
  ) {
    this.retentionMs = archive === 'keep' ? Infinity : archive === 'off' ? 0 : archive;
    raft.node.onPartitionDeleted((partition) => this.skipped.delete(partition));
  }

  /** Returns what this node holds of a partition, or null if its replica is not open. */
  holdingsOf(partition: PartitionId): PartitionHoldings | null {
    const { node, archive } = this.raft;
    const status = node.status(partition);
    if (status === null) return null;
    const archived = archive.ranges(partition).map(({ first, last }) => [first, last] as const);
    const compactedThrough = status.firstIndex - 1;
    const expired = Math.max(archive.prunedThrough(partition), this.skipped.get(partition) ?? 0);
    const { horizon, base } = node.retentionStatus(partition);
    return {
      ranges: mergeRanges([...archived, [status.firstIndex, status.applied]]),
      compactedThrough,
      expiredThrough: this.retentionMs === 0 ? compactedThrough : expired,
      horizon,
      base,
    };
  }

  /** Returns true if a move is waiting for this node to complete a new replica. */
  hasArrivingReplica(): boolean {
    if (!this.directory.known) return false;
    const { self } = this.raft.node;
    const partitions = this.directory.cluster().placement?.partitions ?? [];
    return partitions.some(
      ({ target, settled }) => target.includes(self) && !settled.includes(self),
    );
  }

  /** Records that the entries up to `index` are older than this node's retention period. */
  skipThrough(partition: PartitionId, index: number): void {
    this.skipped.set(partition, Math.max(index, this.skipped.get(partition) ?? 0));
  }

  /** Describes this node's holdings to a peer. */
  describe(wanted: readonly PartitionId[] = this.raft.node.partitions()): HoldingsReply {
    const partitions: HoldingsReply['partitions'] = [];
    const horizons: [number, number][] = [];
    const bases: [number, number][] = [];
    for (const partition of wanted) {
      const own = this.holdingsOf(partition);
      if (own === null) continue;
      partitions.push([partition, own.compactedThrough, own.expiredThrough, own.ranges]);
      if (own.horizon) horizons.push([partition, own.horizon]);
      if (own.base) bases.push([partition, own.base]);
    }
    const retentionMs = this.retentionMs === Infinity ? null : this.retentionMs;
    return { source: this.raft.source(), retentionMs, partitions, horizons, bases };
  }

  /** Asks every member what it holds. Throws NO_LEADER while the cluster's state is unknown. */
  async survey(): Promise<HistorySurvey> {
    const state = this.directory.cluster();
    const { members: all } = state;
    const partitions = [SYSTEM_PARTITION, ...this.directory.map().partitions()];
    const joined = all.flatMap((one) => (one.disk === null ? [] : { ...one, disk: one.disk }));
    const answers = await Promise.all(joined.map(({ node }) => this.ask(node)));
    this.lastAnswers = new Map(
      joined.flatMap(({ disk }, at) => {
        const answer = answers[at] ?? this.lastAnswers.get(disk);
        return answer === undefined ? [] : [[disk, answer] as const];
      }),
    );
    const members = joined.map(({ node, disk, leaving }, at) => ({
      ...(answers[at] ?? this.upperBound(disk, partitions)),
      node,
      hasAnswered: answers[at] !== null,
      isLeaving: leaving !== undefined,
    }));
    const staying = all.filter(({ leaving }) => leaving !== 'forGood');
    const holders = new Map(
      partitions.flatMap((partition) => {
        const nodes = placedHolders(state, partition);
        return nodes === null ? [] : [[partition, nodes] as const];
      }),
    );
    const survey = { partitions, members, holders, wanted: Math.min(copiesWanted, staying.length) };
    this.copies = countHistoryCopies(survey);
    return survey;
  }

  /** Asks a member what it holds of one partition. Returns null without an answer or a replica. */
  async askAbout(node: string, partition: PartitionId): Promise<ReplicaHoldings | null> {
    const answer = await this.ask(node, [partition]);
    const holdings = answer?.partitions.get(partition);
    return answer && holdings ? { ...holdings, retentionMs: answer.retentionMs } : null;
  }

  /** Returns null if the member does not answer from its registered disk. */
  private async ask(
    node: string,
    partitions?: readonly PartitionId[],
  ): Promise<NodeHoldings | null> {
    if (node === this.raft.node.self) return readHoldings(this.describe(partitions));
    const reply = await this.peers.askOrNull<unknown>(
      node,
      'log',
      'holdings',
      { partitions },
      askMs,
    );
    const { data } = holdingsReply.safeParse(reply);
    return data && this.raft.isMemberSource(node, data.source) ? readHoldings(data) : null;
  }

  /**
   * Returns what a disk that does not answer may hold: the entries of its last answer and all later
   * ones. A disk that has never answered this process may hold any entry, and is assumed to have
   * the longest retention of the other members.
   */
  private upperBound(disk: string, partitions: readonly PartitionId[]): NodeHoldings {
    const last = this.lastAnswers.get(disk);
    const bound = (partition: PartitionId): PartitionHoldings => {
      const {
        ranges = [],
        compactedThrough = 0,
        expiredThrough = 0,
      } = last?.partitions.get(partition) ?? {};
      const later = [compactedThrough + 1, Infinity] as const;
      return { ranges: mergeRanges([...ranges, later]), compactedThrough, expiredThrough };
    };
    const known = [...this.lastAnswers.values()].map(({ retentionMs }) => retentionMs);
    return {
      retentionMs: last?.retentionMs ?? Math.max(this.retentionMs, ...known),
      partitions: new Map(partitions.map((partition) => [partition, bound(partition)])),
    };
  }
}
