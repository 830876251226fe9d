import { asLogIndex, type LogIndex, type PartitionId } from '@metad/foundation';
import { lowestReplayableIndex, PartitionLogReplay } from './partition-log-replay.js';
import type { LogReplayDependencies } from './replay-ports.js';

/** Number of entries that are replayed between two calls of `turn`. */
const entriesPerTurn = 1_024;

/** The result of comparing a replay of a partition's log with the records of a replica. */
export interface LogCheck {
  readonly partition: PartitionId;
  /** The index of the snapshot from which the replay started, or 0 if the whole log exists. */
  readonly from: LogIndex;
  /** The index at which the records were compared. */
  readonly index: LogIndex;
  readonly equal: boolean;
}

/** Shows whether the retained log reproduces the records of this node's replicas. */
export interface LogChecker {
  /**
   * Returns null if nothing was compared, because this node has no replica with the partition's
   * history, or because retention has overtaken the replay. `turn` is awaited regularly.
   */
  checkLog(partition: PartitionId, turn: () => Promise<void>): Promise<LogCheck | null>;
}

/**
 * Replays a partition from its oldest usable snapshot, and compares the digest of the resulting
 * records with that of this node's replica. The replica was restored from a newer snapshot or has
 * applied the entries long ago, so only this check shows that the log still leads to its records.
 */
export async function checkLog(
  ports: LogReplayDependencies,
  partition: PartitionId,
  turn: () => Promise<void>,
): Promise<LogCheck | null> {
  const replica = ports.replica(partition);
  if (replica === null) return null;
  const [index, digest] = [replica.appliedIndex(), replica.digest()];
  const horizon = (): number => ports.horizon?.(partition).index ?? 0;
  let reached = asLogIndex(horizon());
  try {
    const start = await lowestReplayableIndex(ports, partition, index);
    const replay = await PartitionLogReplay.at(ports, partition, start);
    for (reached = start; reached < index; reached = replay.index) {
      await turn();
      await replay.advanceTo(asLogIndex(Math.min(reached + entriesPerTurn, index)));
    }
    return { partition, from: start, index, equal: replay.digest() === digest };
  } catch (error) {
    // If the job is ending, `turn` throws again.
    await turn();
    // Retention can remove the snapshot or the archive file that the replay is reading.
    if (reached < horizon()) return null;
    throw error;
  }
}
