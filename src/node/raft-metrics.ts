import type { LogStats, PartitionStatus, RaftNode, TransportStats } from '@metad/raft';
import {
  defineMetricsFromStatistics,
  type MetricDefinitions,
} from '../telemetry/metrics-registry.js';

interface RaftSources {
  readonly node: Pick<RaftNode, 'stats' | 'partitions' | 'status' | 'onLeaderChange'>;
  readonly log: { stats(): LogStats };
  readonly transport: { stats(): TransportStats };
}

/** Returns the Prometheus metrics for Raft, the write-ahead log and the transport between nodes. */
export const raftMetrics = ({ node, log, transport }: RaftSources): MetricDefinitions => ({
  ...raftNodeMetrics(node),
  ...replicaMetrics(node),
  ...logMetrics(log),
  ...transportMetrics(transport),
});

const raftNodeMetrics = (node: RaftSources['node']): MetricDefinitions =>
  defineMetricsFromStatistics(() => node.stats(), {
    metad_raft_proposals_total: ['Raft proposals accepted by this node.', (s) => s.proposals],
    metad_raft_proposals_in_flight: [
      'Raft proposals accepted and not yet applied.',
      (s) => s.proposalsInFlight,
    ],
    metad_raft_applied_entries_total: [
      'Log entries applied to the state machines.',
      (s) => s.applied,
    ],
    metad_raft_rounds_total: [
      'Durable log writes. Each one covers all partitions that had pending data.',
      (s) => s.rounds,
    ],
    metad_raft_written_entries_total: ['Log entries written durably.', (s) => s.entriesWritten],
    metad_raft_write_seconds: [
      'Moving average of the duration of a durable log write.',
      (s) => s.writeMs / 1_000,
    ],
    metad_raft_write_max_seconds: [
      'Longest durable log write in the last one to two seconds.',
      (s) => s.writeMsMax / 1_000,
    ],
    metad_event_loop_delay_seconds: [
      'Moving average of the event loop delay.',
      (s) => s.loopDelayMs / 1_000,
    ],
    metad_event_loop_delay_max_seconds: [
      'Longest event loop delay in the last one to two seconds.',
      (s) => s.loopDelayMsMax / 1_000,
    ],
    metad_raft_quiet_partitions: [
      'Idle replicas that exchange no heartbeats.',
      (s) => s.quietPartitions,
    ],
    metad_raft_led_partitions: ['Partitions that this node leads.', (s) => s.leaders],
    metad_raft_frames_in_flight: [
      'Frames (batches of Raft messages) sent to peers and not yet answered.',
      (s) => s.framesInFlight,
    ],
    metad_raft_gathered_bytes: [
      'Bytes of Raft messages waiting to be sent to peers.',
      (s) => s.gatheredBytes,
    ],
    metad_raft_dropped_messages_total: [
      'Raft messages dropped because the send queue was full. Replication resends the data.',
      (s) => s.droppedMessages,
    ],
    metad_raft_malformed_frames_total: [
      'Frames from peers that could not be decoded.',
      (s) => s.malformedFrames,
    ],
    metad_snapshots_taken_total: ['Snapshots written.', (s) => s.snapshotsTaken],
    metad_snapshot_failures_total: ['Snapshots that failed.', (s) => s.snapshotFailures],
    'metad_raft_refused_messages_total{reason}': [
      'Invalid Raft messages from peers that were rejected, by reason.',
      (s) => Object.entries(s.refusedMessages),
    ],
  });

/**
 * Returns the metrics that need a scan of all replicas. One scan serves all metrics that are read
 * in the same event loop turn.
 */
function replicaMetrics(node: RaftSources['node']): MetricDefinitions {
  let leaderChanges = 0;
  node.onLeaderChange(({ leader, serving }) => {
    if (leader !== null && !serving) leaderChanges += 1;
  });
  let walked: PartitionStatus[] | null = null;
  const all = (): PartitionStatus[] => {
    if (walked === null) {
      walked = node.partitions().flatMap((partition) => node.status(partition) ?? []);
      setImmediate(() => (walked = null));
    }
    return walked;
  };
  const most = (of: (status: PartitionStatus) => number) => (): number =>
    all().reduce((found, status) => Math.max(found, of(status)), 0);
  return {
    'metad_raft_replicas{role,state}': [
      'Replicas on this node by role and state.',
      () => byRole(all()),
    ],
    metad_raft_leader_changes_total: [
      'Times that this node learned of a new leader of one of its partitions.',
      () => leaderChanges,
    ],
    metad_raft_leaderless_partitions: [
      'Replicas on this node that have no known leader.',
      () => all().filter(({ leader }) => leader === null).length,
    ],
    metad_raft_apply_lag_entries: [
      'Largest number of committed but unapplied entries among the replicas on this node.',
      most(({ commit, applied }) => commit - applied),
    ],
    metad_raft_follower_lag_entries: [
      'Largest number of entries that a follower lacks, among the partitions that this node leads.',
      most(followerLag),
    ],
  };
}

function followerLag({ role, lastIndex, progress, conf }: PartitionStatus): number {
  if (role !== 'leader') return 0;
  const matches = conf.voters.map((voter) => progress.get(voter)?.match ?? lastIndex);
  return lastIndex - Math.min(lastIndex, ...matches);
}

const logMetrics = (log: RaftSources['log']): MetricDefinitions =>
  defineMetricsFromStatistics(() => log.stats(), {
    metad_log_written_bytes_total: ['Bytes written to the log.', (s) => s.bytesWritten],
    metad_log_syncs_total: ['Calls of fdatasync.', (s) => s.syncs],
    metad_log_last_sync_seconds: ['Duration of the last fdatasync.', (s) => s.syncMsLast / 1_000],
    metad_log_segments: ['Log segment files on disk.', (s) => s.segments],
    metad_log_disk_bytes: ['Bytes of the log on disk.', (s) => s.bytesOnDisk],
    metad_log_live_bytes: [
      'Bytes of log entries that have not been compacted.',
      (s) => s.liveBytes,
    ],
    metad_log_tail_bytes: ['Bytes of recent log entries cached in memory.', (s) => s.tailBytes],
    metad_log_storage_full: [
      "1 while this node's disk is nearly full.",
      (s) => (s.storageFull ? 1 : 0),
    ],
    metad_log_cleaning_failed: [
      '1 while an error prevents archiving or removing old Raft log entries.',
      (s) => (s.cleaningFault === null ? 0 : 1),
    ],
  });

const transportMetrics = (transport: RaftSources['transport']): MetricDefinitions =>
  defineMetricsFromStatistics(() => transport.stats(), {
    metad_transport_sent_frames_total: [
      'Frames (batches of Raft messages) sent to other nodes.',
      (s) => s.framesSent,
    ],
    metad_transport_received_frames_total: [
      'Frames (batches of Raft messages) received from other nodes.',
      (s) => s.framesReceived,
    ],
    metad_transport_sent_bytes_total: ['Bytes sent to other nodes.', (s) => s.bytesSent],
    metad_transport_received_bytes_total: [
      'Bytes received from other nodes.',
      (s) => s.bytesReceived,
    ],
    'metad_transport_refused_frames_total{reason}': [
      'Frames rejected, by reason: forged, misdirected, from another cluster or too large.',
      (s) => Object.entries(s.refused),
    ],
  });

function byRole(all: readonly PartitionStatus[]): (readonly [string, string, number])[] {
  const counts = new Map<string, number>();
  for (const { role, state } of all) {
    const key = `${role} ${state}`;
    counts.set(key, (counts.get(key) ?? 0) + 1);
  }
  return [...counts].map(([key, count]) => [...(key.split(' ') as [string, string]), count]);
}
