import { asLogIndex, asRaftTerm, type PartitionId } from '@metad/foundation';
import { replayLog, type Entry, type LogEntryArchive, type StateMachine } from '@metad/raft';
import { entriesUpTo, type LogAndSnapshotStores } from '../read/stores.js';

/**
 * Maximum number of log entries per restored archive file, the same as on a running node. Files are
 * kept small because reading any entry requires scanning its file from the beginning.
 */
export const fileEntriesMax = 10_000;

export interface PartitionReplayOptions {
  readonly partition: PartitionId;
  /** The entries from `after + 1` to `last` are restored. */
  readonly after: number;
  readonly last: number;
  /** The replay begins at the newest snapshot up to this index. */
  readonly snapshotIndexMax: number;
  readonly from: LogAndSnapshotStores;
  readonly to: LogAndSnapshotStores;
  /**
   * Reports progress after each batch of log entries is copied, and after each batch is applied.
   * The argument is the size of the batch.
   */
  readonly onProgress: (entries: number) => void;
}

export type ReplayTarget = Pick<StateMachine, 'apply' | 'appliedIndex' | 'restore'>;

/** Index and term of the last entry of a log. */
export type LastLogEntryPosition = Pick<Entry, 'index' | 'term'>;

/**
 * Rebuilds a partition's state as of the restore time, by replaying the backup into an empty state
 * machine. Also copies the log entries up to that time into the new data directory.
 */
export async function replayPartition(
  machine: ReplayTarget,
  options: PartitionReplayOptions,
): Promise<LastLogEntryPosition> {
  const { partition, from, to, onProgress } = options;
  const end = await copyEntries(options);
  const meta =
    from.snapshots.newestUpTo(partition, asLogIndex(options.snapshotIndexMax))?.meta ?? null;
  const last = await replayLog(machine, {
    snapshot: meta && { meta, chunks: from.snapshots.read(partition, meta.index) },
    read: (first) => to.archive.read(partition, first),
    through: end.index,
    afterBatch: onProgress,
  });
  return last ?? meta ?? end;
}

async function copyEntries(options: PartitionReplayOptions): Promise<LastLogEntryPosition> {
  const { partition, after, last, from, to, onProgress } = options;
  let end: LastLogEntryPosition = { index: asLogIndex(after), term: asRaftTerm(0) };
  if (after === last) return end;
  const entries = from.archive.read(partition, asLogIndex(after + 1));
  const runs = entriesUpTo(entries, last);
  await writeArchiveFiles(to.archive, partition, runs, (run) => {
    end = run.at(-1) ?? end;
    onProgress(run.length);
  });
  return end;
}

/** Writes consecutive entries to as many archive files as they need, and reports each batch. */
export async function writeArchiveFiles(
  archive: LogEntryArchive,
  partition: PartitionId,
  runs: AsyncIterator<readonly Entry[]>,
  onWritten: (run: readonly Entry[]) => void,
): Promise<void> {
  let next = await runs.next();
  const file = async function* (): AsyncGenerator<readonly Entry[]> {
    for (let count = 0; next.done !== true && count < fileEntriesMax;) {
      const run = next.value;
      yield run;
      count += run.length;
      onWritten(run);
      next = await runs.next();
    }
  };
  while (next.done !== true) await archive.write(partition, file());
}
