import type { LogStats, PartitionStatus, RaftNode, TransportStats } from '@metad/raft';
import { readingsOf, type Readings } from '../telemetry/metrics.js';

interface RaftSources {
  readonly node: Pick<RaftNode, 'stats' | 'partitions' | 'status' | 'onLeaderChange'>;
  readonly log: { stats(): LogStats };
  readonly transport: { stats(): TransportStats };
}

/** Consensus, log and transport as Prometheus sees them. */
export const raftReadings = ({ node, log, transport }: RaftSources): Readings => ({
  ...nodeReadings(node),
  ...replicaReadings(node),
  ...logReadings(log),
  ...transportReadings(transport),
});

const nodeReadings = (node: RaftSources['node']): Readings =>
  readingsOf(() => node.stats(), {
    metad_raft_proposals_total: ['Proposals taken.', (s) => s.proposals],
    metad_raft_proposals_in_flight: ['Proposals not yet applied.', (s) => s.proposalsInFlight],
    metad_raft_applied_entries_total: ['Entries applied.', (s) => s.applied],
    metad_raft_rounds_total: [
      'Durable writes, each for all partitions that had something.',
      (s) => s.rounds,
    ],
    metad_raft_written_entries_total: ['Entries in durable writes.', (s) => s.entriesWritten],
    metad_raft_write_seconds: ['Duration of a durable write, smoothed.', (s) => s.writeMs / 1_000],
    metad_raft_write_max_seconds: [
      'Longest durable write of the last second or two.',
      (s) => s.writeMsMax / 1_000,
    ],
    metad_event_loop_delay_seconds: ['How late ticks are, smoothed.', (s) => s.loopDelayMs / 1_000],
    metad_event_loop_delay_max_seconds: [
      'Latest tick of the last second or two.',
      (s) => s.loopDelayMsMax / 1_000,
    ],
    metad_raft_quiet_partitions: ['Replicas at rest: no heartbeats.', (s) => s.quietPartitions],
    metad_raft_led_partitions: ['Partitions that this node leads.', (s) => s.leaders],
    metad_raft_frames_in_flight: [
      'Frames sent to peers and not yet answered.',
      (s) => s.framesInFlight,
    ],
    metad_raft_gathered_bytes: ['Bytes that wait for a frame to peers.', (s) => s.gatheredBytes],
    metad_raft_dropped_messages_total: [
      'Messages dropped at a full outbox, to be probed for again.',
      (s) => s.droppedMessages,
    ],
    metad_raft_malformed_frames_total: ['Frames that were unreadable.', (s) => s.malformedFrames],
    metad_snapshots_taken_total: ['Snapshots written.', (s) => s.snapshotsTaken],
    metad_snapshot_failures_total: ['Snapshots that failed.', (s) => s.snapshotFailures],
    'metad_raft_refused_messages_total{reason}': [
      'Messages of peers that cannot be true, by what is wrong with them.',
      (s) => Object.entries(s.refusedMessages),
    ],
  });

/** What takes a walk over the replicas: one for all that is read in the same turn. */
function replicaReadings(node: RaftSources['node']): Readings {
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
      'Replicas here that know no leader.',
      () => all().filter(({ leader }) => leader === null).length,
    ],
    metad_raft_apply_lag_entries: [
      'Entries committed and not yet applied, of the replica here that is most behind.',
      most(({ commit, applied }) => commit - applied),
    ],
    metad_raft_follower_lag_entries: [
      'Entries that the slowest follower of a partition led here does not have yet.',
      most(followerLag),
    ],
  };
}

function followerLag({ role, lastIndex, progress, conf }: PartitionStatus): number {
  if (role !== 'leader') return 0;
  const matches = conf.voters.map((voter) => progress.get(voter)?.match ?? lastIndex);
  return lastIndex - Math.min(lastIndex, ...matches);
}

const logReadings = (log: RaftSources['log']): Readings =>
  readingsOf(() => log.stats(), {
    metad_log_written_bytes_total: ['Bytes written to the log.', (s) => s.bytesWritten],
    metad_log_syncs_total: ['Calls of fdatasync.', (s) => s.syncs],
    metad_log_last_sync_seconds: ['Duration of the last fdatasync.', (s) => s.syncMsLast / 1_000],
    metad_log_segments: ['Segments on disk.', (s) => s.segments],
    metad_log_disk_bytes: ['Bytes of the log on disk.', (s) => s.bytesOnDisk],
    metad_log_live_bytes: ['Bytes of entries that are still needed.', (s) => s.liveBytes],
    metad_log_tail_bytes: ['Entries kept in memory.', (s) => s.tailBytes],
    metad_log_storage_full: [
      '1 while only removals are admitted because the disk is nearly full.',
      (s) => (s.storageFull ? 1 : 0),
    ],
    metad_log_cleaning_failed: [
      '1 while old entries cannot be archived or removed.',
      (s) => (s.cleaningFault === null ? 0 : 1),
    ],
  });

const transportReadings = (transport: RaftSources['transport']): Readings =>
  readingsOf(() => transport.stats(), {
    metad_transport_sent_frames_total: ['Frames to other nodes.', (s) => s.framesSent],
    metad_transport_received_frames_total: ['Frames from other nodes.', (s) => s.framesReceived],
    metad_transport_sent_bytes_total: ['Bytes to other nodes.', (s) => s.bytesSent],
    metad_transport_received_bytes_total: ['Bytes from other nodes.', (s) => s.bytesReceived],
    'metad_transport_refused_frames_total{reason}': [
      'Frames refused, by reason: forged, misdirected, of another cluster, too large.',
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
