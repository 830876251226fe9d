import { decodeStateMachineEntry } from '@metad/state-machine';
import type { BackupManifest } from '@metad/backup/manifest.js';
import { openBackedUpLog } from '@metad/backup/read/backup-cut.js';
import { entriesUpTo, openBackupStores } from '@metad/backup/read/stores.js';
import { systemClock } from '@metad/wire';

/** Returns the decoded entries that a backup has of a user partition. */
export async function readBackedUpEntries(
  directory: string,
  manifest: BackupManifest,
  partition: number,
) {
  const stores = openBackupStores({ directory, manifest }, systemClock);
  const { after, last, read } = await openBackedUpLog(manifest, stores, partition, null);
  const entries = [];
  if (after === last) return entries;
  for await (const batch of entriesUpTo(read(after + 1), last)) {
    for (const { kind, data } of batch) {
      if (kind === 'command') entries.push(decodeStateMachineEntry(data, false));
    }
  }
  return entries;
}
