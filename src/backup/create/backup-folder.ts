import type { Clock, PartitionId } from '@metad/foundation';
import {
  archivedIn,
  openArchive,
  openSnapshotStore,
  readWhole,
  realFileSystem,
  snapshotName,
  snapshotOf,
  writeWhole,
  type Archive,
  type FileSystem,
  type SnapshotStore,
} from '@metad/raft';
import { hashFile, sizeOf } from '../file-hash.js';
import {
  BackupFault,
  MANIFEST,
  openManifest,
  sealManifest,
  type BackupManifest,
} from '../manifest.js';
import type { S3Place } from '../s3/s3-place.js';
import type { ClusterFacts } from './backup-source.js';
import type { EntriesFile } from '../span.js';

export interface FolderOptions {
  readonly directory: string;
  readonly clock: Clock;
  /** Seals the manifest. */
  readonly secret?: string;
  readonly fileSystem?: FileSystem;
  readonly remote?: Pick<S3Place, 'address' | 'fetch'> | null;
}

/** Says whose files these are while there is no manifest yet. */
const OWNER = 'cluster.json';
const FOLDERS = ['archive', 'snapshots'] as const;

/**
 * A folder while a backup is made in it. What the last manifest names stays as it is until the next
 * one is in place: whatever goes wrong before, the last backup is whole.
 */
export class BackupFolder {
  readonly archive: Archive;
  readonly snapshots: SnapshotStore;
  private readonly fileSystem: FileSystem;
  private readonly directory: string;
  /** Files of the last backup that are there, with their bytes. */
  private readonly known = new Map<string, BackupManifest['files'][string]>();

  private constructor(
    private readonly options: FolderOptions,
    /** The last backup; null before the first. */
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
   * Takes the folder for this run, or throws `LockedError` or `BackupFault`: it is another
   * cluster's, or holds something else.
   */
  static async open(options: FolderOptions, cluster: ClusterFacts): Promise<BackupFolder> {
    const { directory, fileSystem = realFileSystem, secret, remote } = options;
    fileSystem.ensureDirectory(directory);
    mustBeFree(fileSystem, directory);
    const release = fileSystem.lock(directory);
    try {
      await remote?.fetch(directory);
      const sealed = textOf(fileSystem, `${directory}/${MANIFEST}`);
      const last = sealed === null ? null : openManifest(sealed, secret);
      const said = textOf(fileSystem, `${directory}/${OWNER}`);
      const owner = last ?? (said === null ? null : (JSON.parse(said) as ClusterFacts));
      if (owner !== null) mustBeOf(owner, cluster, remote?.address ?? directory);
      else {
        const { cluster: name, clusterId, incarnation } = cluster;
        const text = JSON.stringify({ cluster: name, clusterId, incarnation });
        await writeWhole(fileSystem, directory, OWNER, Buffer.from(`${text}\n`));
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

  /** Bytes that are missing are fetched again. */
  private dropDamaged(): void {
    for (const [path, file] of Object.entries(this.last?.files ?? {})) {
      if (this.bytesOf(path) !== file.bytes) this.fileSystem.remove(`${this.directory}/${path}`);
    }
  }

  private bytesOf(path: string): number | null {
    return sizeOf(this.fileSystem, `${this.directory}/${path}`);
  }

  entriesOf(partition: PartitionId): readonly EntriesFile[] {
    return this.fileSystem.list(`${this.directory}/archive`).flatMap((name) => {
      const found = archivedIn(name);
      if (found?.partition !== partition) return [];
      const { first, last } = found;
      const path = `archive/${name}`;
      return [{ path, first, last, bytes: this.bytesOf(path) ?? 0 }];
    });
  }

  /** Indexes of the snapshots that are there, rising. */
  snapshotsOf(partition: PartitionId): readonly number[] {
    return this.fileSystem
      .list(`${this.directory}/snapshots`)
      .map(snapshotOf)
      .flatMap((found) => (found?.partition === partition ? [found.index] : []));
  }

  /** Makes these files the backup, and then removes all others. */
  async publish(
    manifest: Omit<BackupManifest, 'files'>,
    paths: readonly string[],
  ): Promise<BackupManifest> {
    const { fileSystem, directory } = this;
    const files = Object.fromEntries(
      [...paths]
        .sort()
        .map((path) => [
          path,
          this.known.get(path) ?? hashFile(fileSystem, `${directory}/${path}`),
        ]),
    );
    const whole = { ...manifest, files };
    const sealed = Buffer.from(sealManifest(whole, this.options.secret));
    for (const folder of FOLDERS) await fileSystem.syncDirectory(`${directory}/${folder}`);
    await writeWhole(fileSystem, directory, MANIFEST, sealed);
    for (const folder of FOLDERS) {
      for (const name of fileSystem.list(`${directory}/${folder}`)) {
        const isPart = Object.hasOwn(files, `${folder}/${name}`);
        if (!isPart) fileSystem.remove(`${directory}/${folder}/${name}`);
      }
    }
    return whole;
  }
}

export const snapshotPath = (partition: PartitionId, index: number): string =>
  `snapshots/${snapshotName(partition, index)}`;

/** A node's data directory, say, must never be taken for a backup and tidied up. */
function mustBeFree(fileSystem: FileSystem, directory: string): void {
  const names = fileSystem.list(directory).filter((name) => !name.startsWith('lock'));
  if (names.length === 0 || names.includes(MANIFEST) || names.includes(OWNER)) return;
  const message = `${directory} holds ${names[0]} and is no backup: name an empty folder`;
  throw new BackupFault(message, { code: 'BACKUP_FOREIGN' });
}

function mustBeOf(owner: ClusterFacts, cluster: ClusterFacts, directory: string): void {
  if (owner.clusterId !== cluster.clusterId) {
    const whose = `cluster ${owner.cluster} (${owner.clusterId})`;
    const asked = `${cluster.cluster} (${cluster.clusterId})`;
    const message = `${directory} is a backup of ${whose}, not of ${asked}: name another folder`;
    throw new BackupFault(message, { code: 'BACKUP_FOREIGN' });
  }
  if (owner.incarnation === cluster.incarnation) return;
  const message =
    `${directory} is of the time before cluster ${cluster.cluster} was restored ` +
    `(incarnation ${owner.incarnation}, now ${cluster.incarnation}): keep it, name another folder`;
  throw new BackupFault(message, { code: 'BACKUP_FOREIGN' });
}

function textOf(fileSystem: FileSystem, path: string): string | null {
  const bytes = readWhole(fileSystem, path);
  return bytes === null ? null : Buffer.from(bytes).toString('utf8');
}
