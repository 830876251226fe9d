import { Inject, Injectable } from '@nestjs/common';
import { z } from 'zod';
import {
  asLogIndex,
  asPartitionId,
  type Clock,
  type LogIndex,
  type PartitionId,
} from '@metad/foundation';
import { diskIdsOfMembers, newestBackupTime } from '@metad/state-machine';
import { PartitionMap, SYSTEM_PARTITION } from '@metad/contract';
import { replayLog, type Entry, type StoredSnapshot } from '@metad/raft';
import { ConsensusService } from '../../consensus/consensus.service.js';
import { createLogEntryHeaderFields } from '../../consensus/entry-stamp.js';
import { ConsensusLifecycle } from '../../consensus/lifecycle/consensus-lifecycle.js';
import { LeaseExpiryProposer } from '../../consensus/proposers/lease-expiry-proposer.js';
import { RaftNodeResources } from '../../consensus/raft/raft-node-resources.js';
import {
  PartitionDirectory,
  type ClusterState,
} from '../../consensus/state/partition-directory.js';
import { PartitionStateMachines } from '../../consensus/state/partition-state-machines.js';
import { noLocalReplicaError } from '../../consensus/replicas/replica-requests.js';
import { placedHolders } from '../../consensus/replica-holders.js';
import { LocalNodeInfo } from '../../common/local-node-info.js';
import { CLOCK } from '../../common/tokens.js';
import { PeerOperation, ReadOnlyAdminOperation } from '../admin-operation.js';
import { partitionNumberSchema } from '../schemas.js';
import { SystemLeaderRouter } from '../system-leader-router.js';
import { HistoryReplicaRouter } from './history-replica-router.js';

const count = z.int().min(0);
/**
 * If true, the backup includes uncommitted entries, up to the end of this node's Raft log. This
 * allows a backup while the cluster has no quorum.
 */
const unconfirmed = z.boolean().default(false);
/**
 * The body of `backup.note`. `until` is the backup's end time, in milliseconds since the Unix
 * epoch.
 */
const noteBody = z.strictObject({ until: count });
type NoteBody = z.infer<typeof noteBody>;
const clusterBody = z.strictObject({ unconfirmed });
const markBody = z.strictObject({
  partition: partitionNumberSchema.transform(asPartitionId),
  unconfirmed,
});
const snapshotBody = z.strictObject({ partition: partitionNumberSchema.transform(asPartitionId) });
const chunksBody = z.strictObject({
  partition: partitionNumberSchema.transform(asPartitionId),
  index: count.transform(asLogIndex),
  first: count,
});

interface ChunksReply {
  readonly chunks: readonly string[];
}

/**
 * A reply accepts more snapshot chunks until it has this many characters. The last chunk can add up
 * to 700,000 characters of base64, and the whole reply must still fit into a NATS message of about
 * 1 MB.
 */
const replyCharsWanted = 300_000;
const readBytesMax = 1024 * 1024;
const noteMs = 5_000;
const noteEveryMs = 60_000;
/**
 * Time limit for this node to apply all log entries that were committed before a backup request
 * arrived.
 */
const confirmMs = 5_000;

/**
 * Admin operations through which a backup tool reads the cluster's data. (The tool also calls
 * `log.entries`, which `LogOperations` implements.) They require the operator role, because a
 * backup exposes every record. They are not audited, because a continuous backup would flood the
 * audit log. A node forwards a request about a partition that it does not hold to a replica.
 */
@Injectable()
export class BackupOperations {
  constructor(
    private readonly raft: RaftNodeResources,
    private readonly consensus: ConsensusService,
    private readonly lifecycle: ConsensusLifecycle,
    private readonly directory: PartitionDirectory,
    private readonly machines: PartitionStateMachines,
    private readonly leases: LeaseExpiryProposer,
    private readonly leader: SystemLeaderRouter,
    private readonly router: HistoryReplicaRouter,
    private readonly nodeInfo: LocalNodeInfo,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {}

  /** Records that a backup covers everything up to the given time. */
  @ReadOnlyAdminOperation('backup.note', noteBody, { isPrivate: true })
  note(body: NoteBody): Promise<object> {
    return this.leader.runOnLeader(['backup', 'note-here', body], noteMs, () =>
      this.noteHere(body),
    );
  }

  /**
   * Records in the cluster state the time up to which a backup is complete. Must run on the leader
   * of the system partition.
   */
  @ReadOnlyAdminOperation('backup.note-here', noteBody, { isPrivate: true })
  noteHere(body: NoteBody): Promise<object> {
    return this.leader.runIfLeader(async () => {
      // Cap the backup's end time at the current time. A future time would suppress the alert for
      // an overdue backup.
      const until = Math.min(body.until, Math.floor(this.clock.now()));
      const state = this.machines.system.state();
      const newest = newestBackupTime(state);
      if (state === null || newest === null || until - newest < noteEveryMs) return {};
      const stamp = createLogEntryHeaderFields(this.clock, state.featureLevel);
      await this.consensus.proposeSystem(stamp, { type: 'NoteBackup', until });
      return {};
    });
  }

  /**
   * Describes the cluster. Each partition has its commit index on this node, which is 0 without a
   * replica, and with a replication factor the nodes that hold the partition.
   */
  @ReadOnlyAdminOperation('backup.cluster', clusterBody, { isPrivate: true })
  async cluster(body: z.infer<typeof clusterBody>): Promise<object> {
    const state = body.unconfirmed
      ? await this.replayUnconfirmedEntries()
      : this.directory.cluster();
    const { clusterId, incarnation, featureLevel, began } = state;
    const { node, cluster, version: program } = this.nodeInfo;
    const users = PartitionMap.withEqualRanges(began.partitions).partitions();
    const partitions = [SYSTEM_PARTITION, ...users].map((id) => {
      const replicas = placedHolders(state, id);
      const last = this.raft.node.status(id)?.commit ?? 0;
      return { partition: id, last, ...(replicas && { replicas }) };
    });
    const members = Object.keys(diskIdsOfMembers(state)).sort();
    return { cluster, clusterId, incarnation, featureLevel, program, node, members, partitions };
  }

  /**
   * Returns the log index up to which a backup must copy a partition, and the snapshots on one replica
   * at which a backup can begin. See `PartitionBackupPosition`.
   */
  @ReadOnlyAdminOperation('backup.mark', markBody, { isPrivate: true })
  mark(body: z.infer<typeof markBody>): Promise<object> {
    if (body.unconfirmed || this.router.answersLocally(body.partition)) return this.markHere(body);
    return this.router.forward(['backup', 'mark-here'], body);
  }

  @PeerOperation('backup.mark-here', markBody)
  async markHere({ partition: id, unconfirmed }: z.infer<typeof markBody>): Promise<object> {
    const { raft } = this;
    const time = Math.floor(this.clock.now());
    const snapshot = raft.snapshots.latest(id);
    const retention = this.machines.has(id) ? this.retentionOf(id) : {};
    const index = unconfirmed
      ? raft.node.status(id)?.lastIndex
      : await this.consensus.linearize(id, confirmMs);
    if (index === undefined) throw noLocalReplicaError(id);
    // A recovery also reads a cluster whose feature level is too low for the directory.
    const state = this.machines.system.state();
    const replicas = state && placedHolders(state, id);
    const location = replicas && { node: raft.node.self, replicas };
    return { index, time, snapshot, ...retention, ...location };
  }

  private retentionOf(partition: PartitionId): object {
    const horizon = asLogIndex(this.machines.user(partition).horizon().index);
    const base =
      this.raft.snapshots.newestUpTo(partition, horizon) ?? this.oldestSnapshot(partition);
    return { base, horizon, age: this.leases.ageNow(partition) };
  }

  private oldestSnapshot(partition: PartitionId): StoredSnapshot | null {
    const { snapshots } = this.raft;
    let oldest = snapshots.latest(partition);
    while (oldest !== null) {
      const older = snapshots.newestUpTo(partition, asLogIndex(Math.max(0, oldest.meta.index - 1)));
      if (older === null || older.meta.index === oldest.meta.index) break;
      oldest = older;
    }
    return oldest;
  }

  /** Takes a snapshot on one replica of a partition, so that a backup can drop the earlier entries. */
  @ReadOnlyAdminOperation('backup.snapshot', snapshotBody, { isPrivate: true })
  snapshot(body: z.infer<typeof snapshotBody>): Promise<object> {
    if (this.router.answersLocally(body.partition)) return this.snapshotHere(body);
    return this.router.forward(['backup', 'snapshot-here'], body);
  }

  @PeerOperation('backup.snapshot-here', snapshotBody)
  async snapshotHere({ partition }: z.infer<typeof snapshotBody>): Promise<object> {
    await this.raft.node.takeSnapshot(partition);
    return {};
  }

  /** Returns consecutive chunks of a snapshot, as many as fit into one reply. */
  @ReadOnlyAdminOperation('backup.chunks', chunksBody, { isPrivate: true })
  async chunks(body: z.infer<typeof chunksBody>): Promise<ChunksReply> {
    const hasChunks = ({ chunks }: ChunksReply): boolean => chunks.length > 0;
    // A replica that has restarted without a majority serves no reads, but a recovery needs its snapshots.
    const local = await this.chunksHere(body);
    if (hasChunks(local) || this.router.answersLocally(body.partition)) return local;
    return this.router.forward(['backup', 'chunks-here'], body, hasChunks);
  }

  @PeerOperation('backup.chunks-here', chunksBody)
  async chunksHere({
    partition: id,
    index,
    first,
  }: z.infer<typeof chunksBody>): Promise<ChunksReply> {
    const found: string[] = [];
    for (let chars = 0; chars < replyCharsWanted; chars += found.at(-1)?.length ?? 0) {
      const bytes = await this.raft.snapshots.readChunk(id, index, first + found.length);
      if (bytes === null) break;
      found.push(Buffer.from(bytes).toString('base64'));
    }
    return { chunks: found };
  }

  /**
   * Computes the cluster state by applying all locally stored entries of the system partition,
   * committed or not, to a copy of its state machine. This is needed because a node that starts
   * without a quorum cannot learn which entries were committed.
   */
  private async replayUnconfirmedEntries(): Promise<ClusterState> {
    await this.lifecycle.openForRecovery();
    const machine = this.machines.system.copy();
    await replayLog(machine, { read: (from) => this.readStoredSystemEntries(from) });
    return machine.state() ?? this.directory.cluster();
  }

  /** Reads synchronously, so that a new leader cannot replace entries in the middle of a replay. */
  private *readStoredSystemEntries(from: LogIndex): Generator<readonly Entry[]> {
    for (let next = from; ;) {
      const entries = this.raft.node.readStored(SYSTEM_PARTITION, next, readBytesMax) ?? [];
      if (entries.length === 0) return;
      next = asLogIndex(next + entries.length);
      yield entries;
    }
  }
}
