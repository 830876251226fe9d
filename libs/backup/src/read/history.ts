import { parseArchiveFileName, parseSnapshotFileName } from '@metad/raft';
import { BackupFault, type BackupManifest } from '../manifest.js';
import { findRestorableLogSpans, type BackupArchiveFile } from '../span.js';

/** The range of entries and the snapshots that a backup contains for one partition. */
export interface BackedUpLogRange {
  /**
   * Log index of the snapshot that precedes the first backed-up entry, or 0 if the backup starts
   * with the first entry of the log.
   */
  readonly after: number;
  readonly last: number;
  /**
   * Log indexes of the partition's snapshots that lie within the backed-up range, in ascending
   * order.
   */
  readonly snapshots: readonly number[];
}

/**
 * Returns the range of log entries and the snapshots that restore a partition to `moment`, or by
 * default its latest range. Throws `BackupFault` if entries of the range are missing.
 */
export function findBackedUpLogRange(
  manifest: BackupManifest,
  partition: number,
  moment: number | null = null,
): BackedUpLogRange {
  const ranges = listedRanges(manifest, partition);
  const covering = ranges.findLast(
    ({ from, until }) =>
      moment !== null && Date.parse(from) <= moment && moment <= Date.parse(until),
  );
  return findRangeEndingAt(manifest, partition, (covering ?? ranges.at(-1))?.last ?? 0);
}

/** Returns all ranges of a partition, oldest first. Throws `BackupFault` if entries are missing. */
export function findAllBackedUpLogRanges(
  manifest: BackupManifest,
  partition: number,
): BackedUpLogRange[] {
  return listedRanges(manifest, partition).map(({ last }) =>
    findRangeEndingAt(manifest, partition, last),
  );
}

const listedRanges = ({ partitions }: BackupManifest, partition: number) =>
  partitions.flatMap((each) =>
    each.partition === partition ? [...(each.earlier ?? []), each] : [],
  );

function findRangeEndingAt(
  manifest: BackupManifest,
  partition: number,
  last: number,
): BackedUpLogRange {
  const files: BackupArchiveFile[] = [];
  const snapshots: number[] = [];
  for (const [path, { bytes }] of Object.entries(manifest.files)) {
    const name = path.slice(path.indexOf('/') + 1);
    const entries = parseArchiveFileName(name);
    if (entries?.partition === partition) files.push({ path, bytes, ...entries });
    const snapshot = parseSnapshotFileName(name);
    if (snapshot?.partition === partition) snapshots.push(snapshot.index);
  }
  const span = findRestorableLogSpans(files, snapshots).find((each) => each.last >= last);
  if (span === undefined || span.after > last)
    throw new BackupFault(`log entries of partition ${partition} are missing from the backup`);
  const { after } = span;
  const from = snapshots.filter((index) => index >= after && index <= last);
  return { after, last, snapshots: from.sort((a, b) => a - b) };
}
