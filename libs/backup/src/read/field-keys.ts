/**
 * Finds the field keys that a backup needs to reveal the values of all its times. The files are
 * searched for sealed texts, which needs neither a replay nor an application's rules. A sealed text that
 * was copied into an ordinary field therefore counts too.
 */
import { basename } from 'node:path';
import { LEVEL_OF } from '@metad/contract';
import { asLogIndex, asPartitionId, type Clock } from '@metad/foundation';
import { isSealedText, keyIdOfSealedText, SEALED_PREFIX } from '@metad/kinds';
import { parseArchiveFileName, parseSnapshotFileName, type FileSystem } from '@metad/raft';
import type { OpenedBackup } from './open-backup.js';
import { entriesUpTo, openBackupStores, type LogAndSnapshotStores } from './stores.js';

/** The ids of the keys that each file needs, by the file's SHA-256. */
export type FieldKeysByFile = Readonly<Record<string, readonly string[]>>;

type Backup = Pick<OpenedBackup, 'directory' | 'manifest'>;

interface SearchOptions {
  readonly clock: Clock;
  readonly fileSystem?: FileSystem;
}

/** Further keys of one file are not listed. */
const keysPerFileMax = 256;
/** The length of the shortest sealed text. */
const sealedBytesMin = 38;

/** Reads a whole backup, and returns the sorted ids of the field keys that it needs. */
export const findBackupFieldKeys = async (
  backup: Backup,
  options: SearchOptions,
): Promise<string[]> => distinctKeys(Object.values(await findFieldKeysByFile(backup, options)));

export const distinctKeys = (lists: readonly (readonly string[])[]): string[] =>
  [...new Set(lists.flat())].sort();

/** Reads only the files that `known` lacks. */
export async function findFieldKeysByFile(
  backup: Backup,
  { clock, fileSystem }: SearchOptions,
  known: FieldKeysByFile = {},
): Promise<FieldKeysByFile> {
  if (backup.manifest.featureLevel < LEVEL_OF.secretFields) return {};
  const stores = openBackupStores(backup, clock, fileSystem);
  const found: Record<string, readonly string[]> = {};
  for (const [path, { sha256 }] of Object.entries(backup.manifest.files))
    found[sha256] = known[sha256] ?? (await findKeyIds(readContent(stores, basename(path))));
  return found;
}

async function* readContent(
  { archive, snapshots }: LogAndSnapshotStores,
  name: string,
): AsyncGenerator<Uint8Array> {
  const snapshot = parseSnapshotFileName(name);
  if (snapshot)
    yield* snapshots.read(asPartitionId(snapshot.partition), asLogIndex(snapshot.index));
  const file = parseArchiveFileName(name);
  if (!file) return;
  const runs = archive.read(asPartitionId(file.partition), asLogIndex(file.first));
  for await (const run of entriesUpTo(runs, file.last))
    yield Buffer.concat(run.map(({ data }) => data));
}

async function findKeyIds(chunks: AsyncIterable<Uint8Array>): Promise<string[]> {
  const ids = new Set<string>();
  let bytes = Buffer.alloc(0);
  for await (const chunk of chunks) {
    // A text can begin in the previous chunk.
    bytes = Buffer.concat([bytes.subarray(-sealedBytesMin), chunk]);
    for (
      let at = bytes.indexOf(SEALED_PREFIX);
      at >= 0;
      at = bytes.indexOf(SEALED_PREFIX, at + 1)
    ) {
      const text = bytes.toString('latin1', at, at + sealedBytesMin);
      if (isSealedText(text) && ids.size < keysPerFileMax) ids.add(keyIdOfSealedText(text));
    }
  }
  return [...ids];
}
