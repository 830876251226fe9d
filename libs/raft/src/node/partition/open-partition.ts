import { asLogIndex, asRaftTerm } from '@metad/foundation';
import type { LogIndex, PartitionId } from '@metad/foundation';
import { createReplica } from '../../core/index.js';
import type { HardState, Replica, SnapshotMeta, StoredLog } from '../../core/index.js';
import { SnapshotCorruption } from '../../storage/snapshot-port.js';
import type { SnapshotStore, StoredSnapshot } from '../../storage/snapshot-port.js';
import { computeTickTiming, HEARTBEAT_TICKS } from '../node-options.js';
import type { NodeLimits, RaftNodeOptions } from '../node-options.js';
import { isKnownConf } from '../retention/base-replay.js';
import { ApplyWaiters } from './apply-waiters.js';
import { Partition } from './partition.js';
import { ProposalTracker } from './proposal-tracker.js';
import type { InFlightProposalBudget } from './proposal-tracker.js';
import { ReadIndexBatcher } from './read-index-batcher.js';

const FRESH: HardState = { term: asRaftTerm(0), vote: null, commit: asLogIndex(0) };

/**
 * Opens this node's replica of a partition from the write-ahead log. To speed up startup, a
 * background thread may replay the log up to the index `sharedTo`. In that case the Raft core
 * starts with `sharedTo` as its applied index, and `StartupReplay` advances the state machine to
 * that index.
 */
export async function openPartition(
  id: PartitionId,
  storedHardState: HardState | null,
  options: RaftNodeOptions,
  limits: NodeLimits,
  admission: InFlightProposalBudget,
  sharedTo: LogIndex | null = null,
): Promise<Partition> {
  const { log } = options;
  const stored = log.partition(id);
  const hardState = storedHardState ?? FRESH;
  const machine = options.stateMachine(id);
  const restored = await restoreNewest(id, hardState, options, machine.restore.bind(machine));
  let applied = asLogIndex(Math.max(restored?.index ?? 0, machine.appliedIndex()));
  let start = raiseToSnapshot(hardState, stored.snapshot());
  const loss = describeMissingSnapshot(stored, applied);
  if (loss !== null) {
    start = await condemn(id, start, restored, options, loss);
    applied = start.commit;
  }
  const taken = loss === null ? asLogIndex(Math.max(applied, sharedTo ?? 0)) : applied;
  const replica = startReplica(id, start, taken, options, limits);
  const parts = {
    id,
    replica,
    machine,
    stored,
    proposals: new ProposalTracker(admission, limits.inFlightPerPartitionMax),
    reads: new ReadIndexBatcher(limits.waitersPerPartitionMax),
    waiters: new ApplyWaiters(limits.waitersPerPartitionMax),
  };
  const partition = new Partition(parts, hardState.term, applied);
  partition.snapshotIndex = stored.snapshot().index;
  return partition;
}

/** Creates the Raft core for a partition from its stored log. */
export function startReplica(
  id: PartitionId,
  hardState: HardState,
  applied: LogIndex,
  options: RaftNodeOptions,
  limits: NodeLimits,
): Replica {
  const log = options.log.partition(id);
  return createReplica({
    self: options.self,
    log,
    hardState,
    conf: log.snapshot().conf,
    applied,
    electionTimeoutTicks: computeTickTiming(limits).electionTicks,
    heartbeatTicks: HEARTBEAT_TICKS,
    seed: options.random.below(0x1_0000_0000),
    appendBytesMax: Math.min(limits.appendBytesMax, options.transport.frameBytesMax >> 1),
    inflightAppendsMax: limits.inflightAppendsMax,
    inflightBytesMax: limits.inflightBytesMax,
    uncommittedBytesMax: limits.uncommittedBytesMax,
    committedBytesMax: limits.committedBytesMax,
  });
}

/**
 * Restores the latest readable snapshot into the state machine and returns its metadata. The
 * snapshot may be ahead of the log if the node crashed just after receiving it from a leader. Such
 * a snapshot contains only committed and verified state, so this function records it in the log.
 */
async function restoreNewest(
  id: PartitionId,
  hardState: HardState,
  options: RaftNodeOptions,
  restore: (meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>) => Promise<void>,
): Promise<SnapshotMeta | null> {
  const { snapshots, log } = options;
  const stored = log.partition(id);
  // A base without a configuration can be restored only if the log continues from it.
  const isUsable = ({ meta }: StoredSnapshot): boolean =>
    isKnownConf(meta.conf) || stored.termAt(meta.index) === meta.term;
  let found = snapshots.latest(id);
  while (found !== null && !(isUsable(found) && (await canBeRead(snapshots, id, found, restore)))) {
    found = snapshots.newestUpTo(id, asLogIndex(found.meta.index - 1));
  }
  if (found === null) return null;
  const { meta } = found;
  // The snapshot is too old: the entries between it and the start of the log are missing. Return it
  // anyway, because the caller detects and handles that gap.
  if (meta.index + 1 < stored.firstIndex()) return meta;
  if (meta.index > stored.lastIndex() || stored.termAt(meta.index) !== meta.term) {
    const state = raiseToSnapshot(hardState, meta);
    await log.append([{ partition: id, hardState: state, snapshot: meta, entries: [] }], true);
  }
  return meta;
}

async function canBeRead(
  snapshots: SnapshotStore,
  id: PartitionId,
  { meta }: StoredSnapshot,
  restore: (meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>) => Promise<void>,
): Promise<boolean> {
  try {
    await restore(meta, snapshots.read(id, meta.index));
    return true;
  } catch (fault) {
    if (fault instanceof SnapshotCorruption) return false;
    throw fault;
  }
}

/**
 * Returns an error message if the log was compacted up to a snapshot that is missing or damaged, so
 * that the state cannot be rebuilt locally. Returns null otherwise.
 */
function describeMissingSnapshot(stored: StoredLog, applied: LogIndex): string | null {
  if (stored.firstIndex() <= applied + 1) return null;
  const { index } = stored.snapshot();
  const begins = `its log begins at ${stored.firstIndex()}`;
  return `the snapshot at index ${index} is missing or damaged, and ${begins}`;
}

/**
 * Marks this node's replica as damaged and resets its log to the given snapshot. The replica later
 * fetches the entries after that snapshot from its peers.
 */
async function condemn(
  id: PartitionId,
  hardState: HardState,
  found: SnapshotMeta | null,
  options: RaftNodeOptions,
  reason: string,
): Promise<HardState> {
  const { conf } = options.log.partition(id).snapshot();
  const base = found ?? { index: asLogIndex(0), term: asRaftTerm(0), conf };
  await options.log.markCorrupt(id, base, reason);
  return { term: hardState.term, vote: null, commit: base.index };
}

/**
 * Returns the hard state with its commit index and term raised to at least those of the snapshot.
 * If the term increases, the vote is cleared.
 */
function raiseToSnapshot(hardState: HardState, meta: SnapshotMeta): HardState {
  const commit = asLogIndex(Math.max(hardState.commit, meta.index));
  if (hardState.term >= meta.term) return { ...hardState, commit };
  return { term: meta.term, vote: null, commit };
}
