import type { LogIndex, LogTime } from '@metad/foundation';
import { decodeEntry } from '@metad/state-machine';
import { formatIsoTime, parseIsoTime } from '@metad/eventsourcing';
import type { Entry } from '@metad/raft';
import { momentsOf, type BackupManifest } from '../manifest.js';

/** What was asked for cannot be had, or not there. Nothing was changed. */
export class RestoreRefused extends Error {
  override readonly name = 'RestoreRefused';
}

/** Where the history of a partition ends: before the first entry that is beyond one of these. */
export interface Cut {
  readonly last: LogIndex;
  /** Null: whatever their stamps say. */
  readonly moment: LogTime | null;
}

/** The latest moment at which all partitions are known. */
export const newestMoment = (manifest: BackupManifest): LogTime =>
  timeOf(momentsOf(manifest).until);

/** Throws `RestoreRefused` for a moment at which some partition is not known. */
export function checkMoment(manifest: BackupManifest, moment: LogTime): void {
  const { from, until } = momentsOf(manifest);
  if (moment >= timeOf(from) && moment <= timeOf(until)) return;
  const asked = formatIsoTime(moment);
  throw new RestoreRefused(`${asked} is outside of what this backup has: ${from} to ${until}`);
}

const timeOf = (text: string): LogTime => (parseIsoTime(text) ?? 0) as LogTime;

/** Passes on what comes before the cut. */
export async function* entriesBefore(
  { last, moment }: Cut,
  runs: AsyncIterable<readonly Entry[]>,
): AsyncGenerator<readonly Entry[]> {
  const isBeyond = ({ index, kind, data }: Entry): boolean =>
    index > last ||
    (moment !== null && kind === 'command' && decodeEntry(data, false).time > moment);
  for await (const run of runs) {
    const end = run.findIndex(isBeyond);
    if (end !== 0) yield end < 0 ? run : run.slice(0, end);
    if (end >= 0) return;
  }
}
