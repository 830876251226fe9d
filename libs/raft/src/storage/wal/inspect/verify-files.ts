import type { LogIndex, PartitionId } from '@metad/foundation';
import { ArchiveCorruption } from '../../archive-port.js';
import { parseArchiveFileName, readArchiveFile } from '../../archive/archive-file.js';
import type { DiskFile, FileSystem } from '../../file-system-port.js';
import { SnapshotCorruption } from '../../snapshot-port.js';
import {
  readSnapshotChunks,
  readSnapshotFooter,
  parseSnapshotFileName,
} from '../../snapshots/snapshot-file.js';

/** The result of reading and verifying one whole snapshot file. */
export interface VerifiedSnapshot {
  readonly file: string;
  readonly partition: PartitionId;
  readonly index: LogIndex;
  readonly bytes: number;
  /** Describes the damage in the file, or null if the file is intact. */
  readonly fault: string | null;
}

/** The result of reading and verifying one whole archive file. */
export interface VerifiedArchiveFile {
  readonly file: string;
  readonly partition: PartitionId;
  readonly first: LogIndex;
  readonly last: LogIndex;
  readonly bytes: number;
  readonly fault: string | null;
}

/** Verifies all snapshot files of a data directory without modifying them. */
export function verifySnapshots(fileSystem: FileSystem, directory: string): VerifiedSnapshot[] {
  const folder = `${directory}/snapshots`;
  const verified: VerifiedSnapshot[] = [];
  for (const file of fileSystem.list(folder)) {
    const found = parseSnapshotFileName(file);
    if (found === null) continue;
    const path = `${folder}/${file}`;
    const opened = fileSystem.open(path, 'read');
    const fault = findSnapshotDamage(opened, { path, ...found });
    verified.push({ file, ...found, bytes: opened.size(), fault });
    opened.close();
  }
  return verified.sort((a, b) => a.partition - b.partition || a.index - b.index);
}

function findSnapshotDamage(
  file: DiskFile,
  name: Parameters<typeof readSnapshotFooter>[1],
): string | null {
  try {
    for (const _chunk of readSnapshotChunks(file, name.path, readSnapshotFooter(file, name)));
    return null;
  } catch (fault) {
    if (fault instanceof SnapshotCorruption) return fault.message;
    throw fault;
  }
}

/** Verifies all archive files of a data directory without modifying them. */
export async function verifyArchive(
  fileSystem: FileSystem,
  directory: string,
): Promise<VerifiedArchiveFile[]> {
  const folder = `${directory}/archive`;
  const verified: VerifiedArchiveFile[] = [];
  for (const file of fileSystem.list(folder)) {
    const found = parseArchiveFileName(file);
    if (found === null) continue;
    const { partition, first, last } = found;
    const path = `${folder}/${file}`;
    const opened = fileSystem.open(path, 'read');
    const fault = await findArchiveDamage(opened, { path, partition, first, last });
    verified.push({ file, partition, first, last, bytes: opened.size(), fault });
    opened.close();
  }
  return verified.sort((a, b) => a.partition - b.partition || a.first - b.first);
}

async function findArchiveDamage(
  file: DiskFile,
  name: Parameters<typeof readArchiveFile>[1],
): Promise<string | null> {
  try {
    for await (const _block of readArchiveFile(file, name));
    return null;
  } catch (fault) {
    if (fault instanceof ArchiveCorruption) return fault.message;
    throw fault;
  }
}
