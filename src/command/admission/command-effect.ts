import { isJsonEqual, type RecordChange } from '@metad/eventsourcing';
import type { ValidatedCommand } from '@metad/kinds/rules';
import type { PartitionStateMachine } from '@metad/state-machine';

export type DryRunResult = ReturnType<PartitionStateMachine['dryRun']>;

/**
 * Returns true if a command takes effect and does nothing but renew leases, release ownerships and
 * remove data. The name of a command does not tell: a claim by the current owner renews the
 * ownership, and so does a put of unchanged data for a record with a TTL.
 */
export function addsNoData(
  { grows }: ValidatedCommand,
  { outcome, duplicate, changes }: DryRunResult,
): boolean {
  if (duplicate || !outcome.accepted || !outcome.changed) return false;
  return !changes.some(onlyReportsEvent) && (!grows || changes.every(keepsOrRemovesData));
}

/** A declared command that changes no field still adds its input to the log and the history. */
const onlyReportsEvent = ({ origin, before, after }: RecordChange): boolean =>
  origin?.intent !== undefined && isJsonEqual(before?.value, after?.value);

function keepsOrRemovesData({ before, after }: RecordChange): boolean {
  if (after === null) return true;
  if (before === null) return false;
  if (after.ownership !== null && after.ownership.owner !== before.ownership?.owner) return false;
  if (before.lease === null) return isJsonEqual(before.value, after.value);
  return isJsonEqual({ ...before.value, ttlMs: null }, { ...after.value, ttlMs: null });
}
