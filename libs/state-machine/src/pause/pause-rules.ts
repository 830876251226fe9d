/*
 * While a partition is paused, no record gets a new version and no history is removed, except by
 * the transactions that were already open. A backup that follows the pause is therefore complete.
 *
 * The flag is in the log, so no stale leader can miss it, and a restore can check it. Leases do not
 * expire: their holders could not register again, and a restore would bring the records back.
 */
import { MetadError } from '@metad/contract';

/** Payload of a `pause` entry, which pauses or resumes the writes of a partition. */
export interface PauseEntryPayload {
  readonly paused: boolean;
}

/** The partition is paused. Nothing changed or is remembered, so a later retry can succeed. */
export interface PausedResult {
  readonly status: 'paused';
}

export const PAUSED: PausedResult = { status: 'paused' };

export const writesPausedError = (): MetadError =>
  new MetadError(
    'OVERLOADED',
    "an operator has paused the cluster's writes; retry when they are resumed (metactl cluster resume-writes)",
    { limit: 'writesPaused', retryAfterMs: 1_000 },
  );

export const isWritesPausedError = ({ details }: MetadError): boolean =>
  details['limit'] === 'writesPaused';

/** Returns the result of an entry, or throws if a pause has refused the entry. */
export function unlessPaused<Result extends object>(result: Result | PausedResult): Result {
  if ('status' in result && result.status === 'paused') throw writesPausedError();
  return result as Result;
}
