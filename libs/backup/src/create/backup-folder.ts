import {
  asLogIndex,
  parseJson,
  type Clock,
  type LogIndex,
  type PartitionId,
} from '@metad/foundation';
import { readSnapshotClock, readSnapshotNeeds } from '@metad/state-machine';
import {
  parseArchiveFileName,
  openArchive,
  openSnapshotStore,
  readWholeFile,
  realFileSystem,
  snapshotFileName,
  parseSnapshotFileName,
  writeFileAtomically,
  SnapshotCorruption,
  type LogEntryArchive,
  type FileSystem,
  type SnapshotStore,
  parseIncarnation,
} from '@metad/raft';
import { hashFile, fileSizeOrNull } from '../file-hash.js';
import {
  BACKUP_FOLDERS,
  BackupFault,
  MANIFEST_FILE_NAME,
  verifyAndParseManifest,
  serializeManifestWithChecksum,
  type BackupManifest,
} from '../manifest.js';
import { entriesUpTo } from '../read/stores.js';
import type { S3BackupLocation } from '../s3/s3-backup-location.js';
import type { ClusterIdentityAndVersion } from './backup-source.js';
import type { BackupArchiveFile } from '../span.js';

export interface BackupFolderOptions {
  readonly directory: string;
  readonly clock: Clock;
  /** Secret that signs the backup manifest. */
  readonly secret?: string;
  readonly fileSystem?: FileSystem;
  readonly remote?: Pick<S3BackupLocation, 'address' | 'fetch'> | null;
  /** True to find damaged files by their checksums, and not only by their sizes. */
  readonly checksContent?: boolean;
}

/**
 * Name of the file that records which cluster a backup directory belongs to. The file is needed
 * only until the first backup manifest has been written.
 */
const OWNER = 'cluster.json';

/** Matches the names of archive and snapshot files, including unfinished ones. */
const OWN_FILE_NAME = /^p\d+\.\d/;

/**
 * A backup directory that is open for writing. The files in the previous manifest stay unchanged
 * until the next manifest is in place, so a failure never damages the previous backup.
 */
export class BackupFolder {
  readonly archive: LogEntryArchive;
  readonly snapshots: SnapshotStore;
  private readonly fileSystem: FileSystem;
  private readonly directory: string;
  /** Files of the previous backup that exist and have the expected size. */
  private readonly known = new Map<string, BackupManifest['files'][string]>();

  private constructor(
    private readonly options: BackupFolderOptions,
    /** Manifest of the previous backup, or null if there is none. */
    readonly last: BackupManifest | null,
    private readonly release: () => void,
  ) {
    const { directory, clock, fileSystem = realFileSystem } = options;
    this.directory = directory;
    this.fileSystem = fileSystem;
    this.dropDamaged();
    this.archive = openArchive({ directory, clock, retention: 'keep', fileSystem });
    this.snapshots = openSnapshotStore({ directory, fileSystem });
    for (const [path, file] of Object.entries(last?.files ?? {})) {
      if (this.bytesOf(path) === file.bytes) this.known.set(path, file);
    }
  }

  /**
   * Opens and locks the backup directory. Throws `LockedError` if another process is using the
   * directory. Throws `BackupFault` if the directory holds another cluster's backup or unrelated
   * files.
   */
  static async open(
    options: BackupFolderOptions,
    cluster: ClusterIdentityAndVersion,
  ): Promise<BackupFolder> {
    const { directory, fileSystem = realFileSystem, secret, remote } = options;
    fileSystem.ensureDirectory(directory);
    mustBeFree(fileSystem, directory);
    const release = fileSystem.lock(directory);
    try {
      await remote?.fetch(directory);
      const sealed = textOf(fileSystem, `${directory}/${MANIFEST_FILE_NAME}`);
      const last = sealed === null ? null : verifyAndParseManifest(sealed, secret);
      const said = textOf(fileSystem, `${directory}/${OWNER}`);
      const owner = last ?? (said === null ? null : parseOwner(said, directory));
      if (owner !== null) mustBeOf(owner, cluster, remote?.address ?? directory);
      else {
        const { cluster: name, clusterId, incarnation } = cluster;
        const text = JSON.stringify({ cluster: name, clusterId, incarnation });
        await writeFileAtomically(fileSystem, directory, OWNER, Buffer.from(`${text}\n`));
      }
      return new BackupFolder(options, last, release);
    } catch (fault) {
      release();
      throw fault;
    }
  }

  close(): void {
    this.release();
  }

  /** Deletes damaged backup files, so that their content is fetched again. */
  private dropDamaged(): void {
    const { fileSystem, directory, options } = this;
    // A store may have an intact copy of a staged file, so the upload compares those.
    const checksContent = options.checksContent === true && !options.remote;
    for (const [path, file] of Object.entries(this.last?.files ?? {})) {
      const isDamaged =
        this.bytesOf(path) !== file.bytes ||
        (checksContent && hashFile(fileSystem, `${directory}/${path}`).sha256 !== file.sha256);
      if (isDamaged) fileSystem.remove(`${directory}/${path}`);
    }
  }

  /** Returns the files of the previous backup that were missing or damaged. */
  lostFiles(): readonly string[] {
    return Object.keys(this.last?.files ?? {}).filter((path) => !this.known.has(path));
  }

  private bytesOf(path: string): number | null {
    return fileSizeOrNull(this.fileSystem, `${this.directory}/${path}`);
  }

  entriesOf(partition: PartitionId): readonly BackupArchiveFile[] {
    return this.fileSystem.list(`${this.directory}/archive`).flatMap((name) => {
      const found = parseArchiveFileName(name);
      if (found?.partition !== partition) return [];
      const { first, last } = found;
      const path = `archive/${name}`;
      return [{ path, first, last, bytes: this.bytesOf(path) ?? 0 }];
    });
  }

  /** Returns the log indexes of a partition's snapshots in the directory, in ascending order. */
  snapshotsOf(partition: PartitionId): readonly number[] {
    return this.fileSystem
      .list(`${this.directory}/snapshots`)
      .map(parseSnapshotFileName)
      .flatMap((found) => (found?.partition === partition ? [found.index] : []));
  }

  /** Returns the log time and the age at which a snapshot of a user partition was taken. */
  clockOfSnapshot(partition: PartitionId, index: number): ReturnType<typeof readSnapshotClock> {
    return this.readSnapshot(partition, index, readSnapshotClock);
  }

  /** Returns true if a snapshot depends on entries of other partitions. */
  async hasNeeds(partition: PartitionId, index: number): Promise<boolean> {
    if (partition === 0) return false;
    return (await this.readSnapshot(partition, index, readSnapshotNeeds)).length > 0;
  }

  /** Reads a whole snapshot to verify its checksums. Throws `BackupFault` if it is damaged. */
  verifySnapshot(partition: PartitionId, index: number): Promise<void> {
    return this.readSnapshot(partition, index, async (chunks) => {
      for await (const _chunk of chunks);
    });
  }

  /**
   * Passes the chunks of a snapshot to `reader`. A damaged snapshot is deleted, so that the next run
   * downloads it from S3 again or continues without it.
   */
  private async readSnapshot<Result>(
    partition: PartitionId,
    index: number,
    reader: (chunks: AsyncIterable<Uint8Array>) => Promise<Result>,
  ): Promise<Result> {
    try {
      return await reader(this.snapshots.read(partition, asLogIndex(index)));
    } catch (cause) {
      if (!(cause instanceof SnapshotCorruption)) throw cause;
      const path = `${this.directory}/${backupSnapshotPath(partition, index)}`;
      this.fileSystem.remove(path);
      const message = `the snapshot ${path} was damaged and has been deleted: run the backup again`;
      throw new BackupFault(message, { code: 'BACKUP_INCOMPLETE', cause });
    }
  }

  /** Copies the backed-up entries from `first` to `last` into one new archive file. */
  async rewriteEntries(partition: PartitionId, first: LogIndex, last: number): Promise<void> {
    await this.archive.write(partition, entriesUpTo(this.archive.read(partition, first), last));
  }

  /** Returns the sizes and checksums of files, as the manifest lists them. */
  describeFiles(paths: readonly string[]): BackupManifest['files'] {
    const { fileSystem, directory } = this;
    return Object.fromEntries(
      [...paths]
        .sort()
        .map((path) => [
          path,
          this.known.get(path) ?? hashFile(fileSystem, `${directory}/${path}`),
        ]),
    );
  }

  /**
   * Completes a backup run. Writes the manifest, and then deletes the log archive and snapshot files
   * that it does not list.
   */
  async publish(manifest: BackupManifest): Promise<void> {
    const { fileSystem, directory } = this;
    const sealed = Buffer.from(serializeManifestWithChecksum(manifest, this.options.secret));
    for (const folder of BACKUP_FOLDERS) await fileSystem.syncDirectory(`${directory}/${folder}`);
    await writeFileAtomically(fileSystem, directory, MANIFEST_FILE_NAME, sealed);
    for (const folder of BACKUP_FOLDERS) {
      for (const name of fileSystem.list(`${directory}/${folder}`)) {
        const isPart = Object.hasOwn(manifest.files, `${folder}/${name}`);
        if (!isPart && OWN_FILE_NAME.test(name))
          fileSystem.remove(`${directory}/${folder}/${name}`);
      }
    }
  }
}

export const backupSnapshotPath = (partition: PartitionId, index: number): string =>
  `snapshots/${snapshotFileName(partition, index)}`;

/**
 * Rejects a non-empty directory that is not a backup. A backup deletes files that its manifest does
 * not list, so it could otherwise destroy other data, such as a node's data directory.
 */
function mustBeFree(fileSystem: FileSystem, directory: string): void {
  const names = fileSystem.list(directory).filter((name) => !/^lock(?![a-z])/.test(name));
  if (names.length === 0 || names.includes(MANIFEST_FILE_NAME) || names.includes(OWNER)) return;
  const message = `${directory} contains ${names[0]} and is not a backup: specify an empty directory`;
  throw new BackupFault(message, { code: 'BACKUP_FOREIGN' });
}

function parseOwner(text: string, directory: string): ClusterIdentityAndVersion {
  try {
    const owner = parseJson(text) as ClusterIdentityAndVersion;
    if (typeof owner.clusterId === 'string') return owner;
  } catch {
    // Another program wrote the file.
  }
  const message = `${directory} contains an unrelated ${OWNER} and is not a backup: specify an empty directory`;
  throw new BackupFault(message, { code: 'BACKUP_FOREIGN' });
}

const RESTORE_OR_MOVE_ON =
  'If the running cluster was founded because all disks were lost, stop it and restore this ' +
  'backup with `metad restore`. Otherwise keep the backup and specify another directory';

function mustBeOf(
  owner: ClusterIdentityAndVersion,
  cluster: ClusterIdentityAndVersion,
  directory: string,
): void {
  if (owner.clusterId !== cluster.clusterId) {
    const whose = `cluster ${owner.cluster} (${owner.clusterId})`;
    const asked = `${cluster.cluster} (${cluster.clusterId})`;
    const message = `${directory} is a backup of ${whose}, not of ${asked}. ${RESTORE_OR_MOVE_ON}`;
    throw new BackupFault(message, { code: 'BACKUP_FOREIGN' });
  }
  if (owner.incarnation === cluster.incarnation) return;
  const ids = `(incarnation ${owner.incarnation}, now ${cluster.incarnation})`;
  const message = wasRestoredSince(owner, cluster)
    ? `${directory} is a backup from before cluster ${cluster.cluster} was restored ${ids}: keep it and specify another directory`
    : `${directory} is a backup of another incarnation of cluster ${cluster.cluster} ${ids}. ${RESTORE_OR_MOVE_ON}`;
  throw new BackupFault(message, { code: 'BACKUP_FOREIGN' });
}

/** Only a restore gives an incarnation an id with a start time. A founded cluster has a random id. */
function wasRestoredSince(
  owner: ClusterIdentityAndVersion,
  cluster: ClusterIdentityAndVersion,
): boolean {
  const startedAt = parseIncarnation(cluster.incarnation)?.startedAt;
  return (
    startedAt !== undefined && startedAt > (parseIncarnation(owner.incarnation)?.startedAt ?? 0)
  );
}

function textOf(fileSystem: FileSystem, path: string): string | null {
  const bytes = readWholeFile(fileSystem, path);
  return bytes === null ? null : Buffer.from(bytes).toString('utf8');
}
