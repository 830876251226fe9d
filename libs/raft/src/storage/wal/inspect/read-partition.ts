import { asLogIndex } from '@metad/foundation';
import type { LogIndex, PartitionId } from '@metad/foundation';
import type { Entry, SnapshotMeta } from '../../../core/index.js';
import type { FileSystem } from '../../file-system-port.js';
import { SnapshotCorruption } from '../../snapshot-port.js';
import {
  readSnapshotChunks,
  readSnapshotFooter,
  parseSnapshotFileName,
} from '../../snapshots/snapshot-file.js';
import type { SnapshotFileInfo } from '../../snapshots/snapshot-file.js';
import type { PartitionLog } from '../partition/partition-log.js';
import { segmentFileName } from '../segments.js';
import type { InspectDirectoryOptions } from './inspected-directory.js';
import { replayLogReadOnly } from './verify-log.js';

interface ReadPartitionOptions extends InspectDirectoryOptions {
  readonly partition: PartitionId;
}

/** The snapshot and committed entries of one partition, read from a data directory. */
export interface StoredPartition {
  /** The newest intact snapshot, or null if there is none and the log begins at index 1. */
  readonly snapshot: LoadedSnapshot | null;
  /** The committed entries that follow the snapshot. */
  readonly entries: readonly Entry[];
}

interface LoadedSnapshot {
  readonly meta: SnapshotMeta;
  readonly chunks: readonly Uint8Array[];
}

/**
 * Reads one partition from a data directory without modifying any file. Returns null if the
 * partition is absent, deleted or corrupt. Throws the same errors as `verifyDirectory`.
 */
export function readPartitionFromDisk(options: ReadPartitionOptions): StoredPartition | null {
  const { directory, partition } = options;
  const { fileSystem, logDirectory, segments, found, result } = replayLogReadOnly(options);
  const replay = found.get(partition);
  replay?.finish();
  if (replay === undefined || replay.log.damage !== null) return null;
  if (replay.log.deletion !== null) return null;
  const snapshot = loadNewestSnapshot(fileSystem, `${directory}/snapshots`, partition);
  const from = asLogIndex((snapshot?.meta.index ?? 0) + 1);
  if (replay.log.firstIndex() > from) return null;
  for (const { sequence, end } of result.segments) {
    const file = fileSystem.open(`${logDirectory}/${segmentFileName(sequence)}`, 'read');
    segments.adopt({ sequence, file, end });
  }
  try {
    return { snapshot, entries: readCommittedEntries(replay.log, from) };
  } finally {
    for (const { file } of segments.all()) file.close();
  }
}

function readCommittedEntries(log: PartitionLog, from: LogIndex): readonly Entry[] {
  const to = asLogIndex(Math.min(log.lastIndex(), log.hardState.commit) + 1);
  return from < to ? (log.entries(from, to, Infinity) ?? []) : [];
}

function loadNewestSnapshot(
  fileSystem: FileSystem,
  folder: string,
  partition: PartitionId,
): LoadedSnapshot | null {
  const names = fileSystem.list(folder).map((file) => ({ file, of: parseSnapshotFileName(file) }));
  for (const { file, of } of names.reverse()) {
    if (of?.partition !== partition) continue;
    const image = loadSnapshotFile(fileSystem, { path: `${folder}/${file}`, ...of });
    if (image !== null) return image;
  }
  return null;
}

function loadSnapshotFile(fileSystem: FileSystem, name: SnapshotFileInfo): LoadedSnapshot | null {
  const file = fileSystem.open(name.path, 'read');
  try {
    const footer = readSnapshotFooter(file, name);
    return { meta: footer.stored.meta, chunks: [...readSnapshotChunks(file, name.path, footer)] };
  } catch (error) {
    if (error instanceof SnapshotCorruption) return null;
    throw error;
  } finally {
    file.close();
  }
}
