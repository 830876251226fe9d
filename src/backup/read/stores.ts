import { basename, dirname } from 'node:path';
import type { Clock } from '@metad/foundation';
import {
  openArchive,
  openSnapshotStore,
  realFileSystem,
  type Archive,
  type FileSystem,
  type SnapshotStore,
} from '@metad/raft';
import { BackupFault } from '../manifest.js';
import type { OpenedBackup } from './open-backup.js';

/** Where the entries and images of partitions are kept. */
export interface PartitionStores {
  readonly archive: Archive;
  readonly snapshots: SnapshotStore;
}

/** What a backup has. Files that its manifest does not name are not read, whoever added them. */
export function storesOf(
  { directory, manifest }: Pick<OpenedBackup, 'directory' | 'manifest'>,
  clock: Clock,
  fileSystem: FileSystem = realFileSystem,
): PartitionStores {
  const paths = Object.keys(manifest.files);
  const refuse = (path: string): never => {
    throw new BackupFault(`${path} is damaged inside`);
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
