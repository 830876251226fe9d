import type { PartitionHistory } from './partition-history.js';
import { SourceError } from './source-error.js';
import type { SourceEntry, SourceReplay } from './source-types.js';
import { applyEntry } from './state/apply-entry.js';
import { PartitionState } from './state/partition-state.js';
import { restorePartitionState } from './state/restore-partition-state.js';
import type { LogEntry } from './storage/encoding.js';

/** Replays a user partition with the rules of release 0.1. */
export async function replayPartition(history: PartitionHistory): Promise<SourceReplay> {
  const state = history.restoreSnapshot(restorePartitionState) ?? new PartitionState();
  async function* entries(): AsyncGenerator<SourceEntry> {
    for await (const entry of history.entries()) {
      yield applyOrExplain(history.partition, entry, () => applyEntry(state, entry));
    }
  }
  return { state, entries: entries() };
}

/** Calls `apply`, and names the partition and the entry if the state machine fails. */
export function applyOrExplain<Result>(
  partition: number,
  entry: LogEntry,
  apply: () => Result,
): Result {
  try {
    return apply();
  } catch (error) {
    const cause = (error as Error).message;
    const message = `release 0.1 cannot apply entry ${entry.index} of partition ${partition}`;
    throw new SourceError('DAMAGED', `${message}: ${cause}`, { cause: error });
  }
}
