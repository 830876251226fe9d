/**
 * Keeps a node from founding an empty cluster because a backup was restored into a slightly
 * different path. The check runs before the node answers handshakes, because a peer founds the
 * cluster as soon as all members have reported empty disks.
 */
import { existsSync, opendirSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import {
  DirectoryError,
  FileDiskIdentity,
  readDirectoryIdentityFile,
  realFileSystem,
} from '@metad/raft';
import type { Configuration } from '@metad/settings/configuration.js';

/** Maximum number of entries of one directory that are examined. Further ones are ignored. */
const entriesMax = 1_000;

type Settings = Pick<Configuration, 'dataDir' | 'cluster' | 'node' | 'ignoresRestore'>;

/**
 * Throws `DirectoryError` if the node has no cluster to join, and its restored data lies nearby.
 *
 * The check applies only if the node has no data and no node of its cluster is ready. It looks for
 * a restore or migration of this node that has never been started: in the parent of the data
 * directory, in that parent's entries, and in the entries of the data directory. It also fails if
 * the parent holds a node's files that cannot be read.
 */
export async function rejectFoundingNearRestore(
  settings: Settings,
  findServingNode: () => Promise<string | null>,
): Promise<void> {
  const directory = resolve(settings.dataDir);
  if (settings.ignoresRestore || FileDiskIdentity.read(directory)?.members) return;
  const finding = describeNearbyRestore(directory, settings);
  if (finding === null || (await findServingNode()) !== null) return;
  throw new DirectoryError(
    'RESTORE_NEARBY',
    `${settings.node} would found a new, empty cluster in ${directory}, but ${finding}. ` +
      `Restore again with the node's --settings file or --data-dir ${directory}, or set METAD_DATA_DIR to the restored directory. ` +
      'To start without the restored data, set METAD_IGNORE_RESTORE=on',
  );
}

function describeNearbyRestore(directory: string, settings: Settings): string | null {
  const parent = dirname(directory);
  for (const path of [parent, ...listEntries(parent), ...listEntries(directory)]) {
    if (!existsSync(join(path, 'metad.stamp'))) continue;
    try {
      if (isUnopenedRestore(path, settings))
        return `${path} holds a restore of this node that has never been started`;
    } catch {
      // Root may have restored into the parent. An unreadable sibling can be another user's node.
      if (path === parent)
        return `${path} holds a node's files that this user cannot read, as after a restore by root`;
    }
  }
  return null;
}

function isUnopenedRestore(path: string, { cluster, node }: Settings): boolean {
  const { stamp } = readDirectoryIdentityFile(realFileSystem, path);
  if (stamp?.cluster !== cluster || stamp.node !== node) return false;
  const disk = FileDiskIdentity.read(path);
  return disk?.members?.asOf === 0 && disk.members.incarnation !== null && disk.superseded === null;
}

function listEntries(directory: string): string[] {
  const paths: string[] = [];
  let listing: ReturnType<typeof opendirSync> | undefined;
  try {
    listing = opendirSync(directory);
    for (let entry = listing.readSync(); entry !== null; entry = listing.readSync())
      if (paths.push(join(directory, entry.name)) === entriesMax) break;
  } catch {
    // The directory need not exist yet, and a node needs no permission to list its parent.
  }
  listing?.closeSync();
  return paths;
}
