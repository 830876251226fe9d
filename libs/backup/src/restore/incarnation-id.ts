import { createHash, randomBytes } from 'node:crypto';
import type { LogTime } from '@metad/foundation';
import { formatIncarnation, parseIncarnation } from '@metad/raft';
import type { SystemState } from '@metad/state-machine';
import type { BackupManifest } from '../manifest.js';

/** The largest clock error that a restore allows for. */
export const CLOCK_ERROR_MS_MAX = 86_400_000;

/**
 * Returns the start time of a restored incarnation, which determines its place among the cluster's
 * incarnations and its first version. This is the current time, so that restores that know nothing
 * of each other are ordered too.
 *
 * If the backed-up incarnation did not start before the current time, one of the two clocks was
 * wrong. That incarnation may then have run for as long as both clock errors together.
 */
export function incarnationStartTime(
  { incarnation }: Pick<BackupManifest, 'incarnation'>,
  now: LogTime,
): number {
  const previous = parseIncarnation(incarnation)?.startedAt;
  if (previous === undefined || now > previous) return now;
  const errorsMs = 2 * CLOCK_ERROR_MS_MAX;
  return now + errorsMs > previous ? now + errorsMs : previous + errorsMs;
}

/** Creates the id of the incarnation that a restore starts for the cluster `clusterId`. */
export function createIncarnationId(
  manifest: Pick<BackupManifest, 'incarnation' | 'clusterId'>,
  restored: Pick<SystemState, 'incarnation' | 'former'>,
  clusterId: string,
  startedAt: number,
): string {
  const inherited = parseIncarnation(manifest.incarnation)?.family;
  const origin = inherited ?? restored.former?.[0] ?? restored.incarnation;
  // A copy under another name starts a family of its own, so that it never stops the original.
  const family =
    inherited !== undefined && clusterId === manifest.clusterId
      ? inherited
      : createHash('sha256').update(`${clusterId}/${origin}`).digest('hex').slice(0, 6);
  return formatIncarnation({ startedAt, family, random: randomBytes(3).toString('hex') });
}
