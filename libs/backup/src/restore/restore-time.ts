import {
  asLogIndex,
  asPartitionId,
  parseJson,
  type LogTime,
  type PartitionId,
} from '@metad/foundation';
import type { AppliedKindsDiff } from '@metad/kinds/rules';
import {
  decodeStateMachineEntry,
  readEntryTime,
  readEntryType,
  type EntryReference,
  type KindsFragmentEntryPayload,
  type SystemCommand,
} from '@metad/state-machine';
import { formatIsoTime, parseIsoTime } from '@metad/eventsourcing';
import type { Entry } from '@metad/raft';
import { allRestorableTimeRanges, restorableTimeRange, type BackupManifest } from '../manifest.js';
import { findAllBackedUpLogRanges } from '../read/history.js';
import { findLayoutChangeTime } from '../read/layout-change-time.js';
import { entriesUpTo, type LogAndSnapshotStores } from '../read/stores.js';

/**
 * Thrown when the requested restore is not possible with the given backup or target directory.
 * Nothing has been changed.
 */
export class RestoreRefused extends Error {
  override readonly name = 'RestoreRefused';
}

/**
 * The point at which a restore stops reading a partition's log. The restore stops before the first
 * entry that exceeds any of these limits.
 */
export interface RestoreCutoff {
  /** Latest entry timestamp to restore, or null for no time limit. */
  readonly moment: LogTime | null;
  /** Highest generation of the applied kinds to restore. Only `retryUntilKindsAgree` sets it. */
  readonly generationMax?: number | null;
  /** Entries that must not be restored. Only `retryWithoutOverruledDecisions` sets them. */
  readonly overruled?: readonly EntryReference[];
}

/** Returns the latest time to which all partitions can be restored. */
export const latestRestorableTime = (manifest: BackupManifest): LogTime =>
  timeOf(restorableTimeRange(manifest).until);

/** Throws `RestoreRefused` if the backup does not cover the given time for every partition. */
export function checkRestoreTime(manifest: BackupManifest, moment: LogTime): void {
  const ranges = allRestorableTimeRanges(manifest);
  const begun = ranges.filter(({ from }) => timeOf(from) <= moment);
  if (begun.some(({ until }) => moment <= timeOf(until))) return;
  const listed =
    ranges.map(({ from, until }) => `${from} to ${until}`).join(', ') || 'only its latest state';
  const gap =
    begun.length > 0 && begun.length < ranges.length
      ? '; it lies in a gap, for which the backup has no log entries'
      : '';
  throw new RestoreRefused(
    `${formatIsoTime(moment)} is outside the time range of this backup: ${listed}${gap}`,
  );
}

/**
 * Throws `RestoreRefused` if partition 0 changes the layout after the entry at `index`. It would
 * otherwise return to the former layout, beside logs that have the new one. The time range of the
 * manifest does not prevent this if an older release has written it.
 */
export async function checkLayoutUnchangedAfter(
  index: number,
  manifest: BackupManifest,
  { archive }: LogAndSnapshotStores,
): Promise<void> {
  const range = findAllBackedUpLogRanges(manifest, 0).find(({ last }) => last >= index);
  if (range === undefined || range.last === index) return;
  const later = archive.read(asPartitionId(0), asLogIndex(index + 1));
  const changedAt = await findLayoutChangeTime(entriesUpTo(later, range.last));
  if (changedAt === null) return;
  throw new RestoreRefused(
    `the layout was changed at ${formatIsoTime(changedAt)}, so this backup cannot restore an earlier time: use a backup from before the change`,
  );
}

const timeOf = (text: string): LogTime => (parseIsoTime(text) ?? 0) as LogTime;

/** Returns the generation of the applied kinds that a log entry sets, or 0 if it sets none. */
function kindsGenerationOf(data: Uint8Array): number {
  const { type, body } = decodeStateMachineEntry(data, false);
  if (type === 'kinds') return (parseJson(body) as AppliedKindsDiff).generation;
  if (type === 'kindsFragment') {
    const { isLast, generation } = parseJson(body) as KindsFragmentEntryPayload;
    return isLast ? generation : 0;
  }
  if (type !== 'system') return 0;
  const command = parseJson(body) as SystemCommand;
  if (command.type === 'ChangeKinds') return command.step.generation;
  return command.type === 'BeginIncarnation' ? (command.kinds?.generation ?? 0) : 0;
}

export function isBeyondCutoff(
  { moment, generationMax = null, overruled }: RestoreCutoff,
  partition: PartitionId,
  { index, kind, data }: Entry,
): boolean {
  // A transcript is restored whole, also if a former leader's clock was ahead.
  if (kind !== 'command' || readEntryType(data) === 'transcribed') return false;
  if (moment !== null && readEntryTime(data) > moment) return true;
  if (overruled?.some((one) => one.partition === partition && one.index === index)) return true;
  return generationMax !== null && kindsGenerationOf(data) > generationMax;
}
