import { archivedIn, snapshotOf } from '@metad/raft';
import { BackupFault, type BackupManifest } from '../manifest.js';
import { spansOf, type EntriesFile } from '../span.js';

/** What a backup has of one partition. */
export interface BackedUpHistory {
  /** Index of the snapshot that its entries follow on; 0: they begin with the first. */
  readonly after: number;
  readonly last: number;
  /** Indexes of its snapshots from there on, rising. */
  readonly snapshots: readonly number[];
}

/** Throws `BackupFault` when entries up to the last are not all there. */
export function historyOf(manifest: BackupManifest, partition: number): BackedUpHistory {
  const last = manifest.partitions.find((each) => each.partition === partition)?.last ?? 0;
  const files: EntriesFile[] = [];
  const snapshots: number[] = [];
  for (const [path, { bytes }] of Object.entries(manifest.files)) {
    const name = path.slice(path.indexOf('/') + 1);
    const entries = archivedIn(name);
    if (entries?.partition === partition) files.push({ path, bytes, ...entries });
    const snapshot = snapshotOf(name);
    if (snapshot?.partition === partition) snapshots.push(snapshot.index);
  }
  const span = spansOf(files, snapshots).find((each) => each.last >= last);
  if (span === undefined) throw new BackupFault(`entries of partition ${partition} are missing`);
  const { after } = span;
  const from = snapshots.filter((index) => index >= after && index <= last);
  return { after, last, snapshots: from.sort((a, b) => a - b) };
}
