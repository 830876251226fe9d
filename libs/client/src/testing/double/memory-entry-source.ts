import type { AppliedEntry } from '@metad/eventsourcing';
import { asLogIndex, type LogIndex, type PartitionId } from '@metad/foundation';
import { PositionCompacted, type BaseImage, type WatchPorts, type RecordScope } from '@metad/reads';
import type { PartitionStateMachine } from '@metad/state-machine';
import type { MemoryPartitions } from './memory-partitions.js';

const nothing = (): void => undefined;

/**
 * Supplies the entries and records of `MemoryMetad` to watches. Every partition is local and keeps all its
 * entries. New entries are not announced, because `MemoryWatchHandler` pushes them to the hub.
 */
export function createMemoryEntrySource(state: MemoryPartitions): WatchPorts['source'] {
  /** A position before the horizon is valid if no event has followed it there. */
  const checkHorizon = async (partition: PartitionId, after: LogIndex): Promise<void> => {
    const horizon = state.machine(partition).horizon();
    const isLost = ({ changes }: AppliedEntry): boolean => changes.length > 0;
    if (state.after(partition, after, horizon.index).some(isLost))
      throw new PositionCompacted(partition, after, horizon);
  };
  return {
    head: (partition) => state.machine(partition).appliedIndex(),
    horizon: (partition) => state.machine(partition).horizon(),
    lowestCursor: async (partition) => asLogIndex(state.machine(partition).horizonIndex()),
    staleMs: (partition) => state.staleMs(partition),
    checkHorizon,
    read: async (partition, after, entriesMax) => {
      await checkHorizon(partition, after);
      return state.after(partition, after, after + entriesMax);
    },
    currentRecords: async (partition, namespace, kind) =>
      imageOf(state.machine(partition), { namespace, kind }),
    atOldestSnapshot: async (partition, scope) => {
      const replay = state.replayToHorizon(partition);
      return replay.appliedIndex() === 0 ? null : imageOf(replay, scope);
    },
    countRecords: (partition, namespace, kind) =>
      state.machine(partition).records.countOf(kind, namespace),
    isLocal: () => true,
    isReplayed: () => false,
    unreachableFor: () => [],
    onAdvance: () => nothing,
    refresh: async () => undefined,
    refreshFreshness: async () => undefined,
    follow: nothing,
    keepAfter: nothing,
    release: nothing,
  };
}

function imageOf(machine: PartitionStateMachine, { namespace, kind }: RecordScope): BaseImage {
  const image = machine.records.imageOf(kind, namespace);
  const records = [...image.records()];
  image.release();
  return { index: machine.appliedIndex(), time: machine.logTime(), records };
}
