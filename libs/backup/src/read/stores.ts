import { basename, dirname } from 'node:path';
import type { Clock } from '@metad/foundation';
import {
  openArchive,
  openSnapshotStore,
  realFileSystem,
  type Entry,
  type LogEntryArchive,
  type FileSystem,
  type SnapshotStore,
} from '@metad/raft';
import { BackupFault } from '../manifest.js';
import type { OpenedBackup } from './open-backup.js';

/** Access to the archived log entries and the snapshots of all partitions in one directory. */
export interface LogAndSnapshotStores {
  readonly archive: LogEntryArchive;
  readonly snapshots: SnapshotStore;
}

/**
 * Opens the archive and snapshots of a backup for reading. Files that the manifest does not list
 * are ignored.
 */
export function openBackupStores(
  { directory, manifest }: Pick<OpenedBackup, 'directory' | 'manifest'>,
  clock: Clock,
  fileSystem: FileSystem = realFileSystem,
): LogAndSnapshotStores {
  const paths = Object.keys(manifest.files);
  const refuse = (path: string): never => {
    throw new BackupFault(`the content of ${path} is damaged`);
  };
  const named: FileSystem = Object.assign(Object.create(fileSystem) as FileSystem, {
    ensureDirectory: () => undefined,
    list: (folder: string) =>
      paths
        .filter((path) => `${directory}/${dirname(path)}` === folder)
        .map((path) => basename(path)),
    rename: refuse,
    remove: refuse,
  });
  const where = { directory, fileSystem: named };
  return {
    archive: openArchive({ ...where, clock, retention: 'keep' }),
    snapshots: openSnapshotStore(where),
  };
}

/** Yields the entries up to index `last`, and reads no further. */
export async function* entriesUpTo(
  runs: AsyncIterable<readonly Entry[]>,
  last: number,
): AsyncGenerator<readonly Entry[]> {
  for await (const run of runs) {
    const wanted = run.filter(({ index }) => index <= last);
    if (wanted.length > 0) yield wanted;
    if (wanted.length < run.length || wanted.at(-1)?.index === last) return;
  }
}
