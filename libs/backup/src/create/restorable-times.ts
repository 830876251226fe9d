import { hasSameJsonContent } from '@metad/eventsourcing';
import { allRestorableTimeRanges, type BackupManifest } from '../manifest.js';
import { findMissingEntry, openUserLogs } from '../read/backup-cut.js';
import { findAllBackedUpLogRanges } from '../read/history.js';
import type { BackupFolder } from './backup-folder.js';

/**
 * Removes from a manifest the times that have no consistent cut. If the leaders' clocks differ, a
 * partition's starting snapshot can seem to precede a gap in another log, although it depends on an
 * entry in that gap.
 */
export async function withoutUnrestorableTimes(
  manifest: BackupManifest,
  folder: BackupFolder,
): Promise<BackupManifest> {
  if (manifest.partitions.every(({ earlier }) => earlier === undefined)) return manifest;
  // The check reads whole logs, so it is repeated only when its result can have changed.
  if (folder.last && hasSameJsonContent(boundsOf(folder.last), boundsOf(manifest))) return manifest;
  const checked = structuredClone(manifest);
  for (const { from } of allRestorableTimeRanges(manifest)) {
    if (!allRestorableTimeRanges(checked).some((range) => range.from === from)) continue;
    const moment = Date.parse(from);
    const logs = await openUserLogs(checked, folder, moment);
    const missing = logs.some(({ endsAtGap }) => endsAtGap) ? await findMissingEntry(logs) : null;
    if (missing === null) continue;
    const lacking = checked.partitions.find(({ partition }) => partition === missing.partition);
    for (const range of lacking?.earlier ?? []) {
      if (range.last < missing.index && range.until >= from)
        range.until = new Date(moment - 1).toISOString();
    }
  }
  return checked;
}

/** Returns where the ranges of each partition begin, and where those before a gap end. */
const boundsOf = (manifest: BackupManifest): object =>
  manifest.partitions.map(({ partition, earlier = [] }) => ({
    earlier,
    starts: findAllBackedUpLogRanges(manifest, partition).map(({ after }) => after),
  }));
