// Takes and releases the claims of existing records while `uniqueInNamespace` changes.
import { MetadError } from '@metad/contract';
import type { PartitionId } from '@metad/foundation';
import type { KindDefinition, RecordBlockingKindChange } from '@metad/kinds/rules';
import { SYNC_CLAIMS_COMMAND_NAME, type SyncClaimsData } from './claims.js';
import type { TransactionDriver } from '../transactions/driver/transaction-driver.js';
import { TRANSACTION_LIMITS } from '../transactions/transaction-limits.js';

export const recordsPerCommandMax = 64;

export interface ClaimSyncContext {
  readonly driver: Pick<TransactionDriver, 'execute'>;
  readonly partition: PartitionId;
  readonly kind: KindDefinition;
  readonly newCommandId: () => string;
}

const changingConstraintCount = ({ claiming = [], releasing = [] }: KindDefinition): number =>
  claiming.length + releasing.length;

/** Returns true if the current step of a kind's change must pass every record to `syncClaims`. */
export const needsClaimSync = (kind: KindDefinition): boolean => changingConstraintCount(kind) > 0;

/**
 * Claims the records' values during the check of a change, and releases them in its last step. No
 * record changes. The partition's parts from before the step must have been resolved.
 *
 * Returns the records that block the change, because their value is taken or a quota is full. Throws
 * a `MetadError` if the work is unfinished. The call can be repeated.
 */
export async function syncClaims(
  context: ClaimSyncContext,
  records: readonly Pick<RecordBlockingKindChange, 'namespace' | 'id'>[],
): Promise<RecordBlockingKindChange[]> {
  const fitting = TRANSACTION_LIMITS.uniqueValuesMax / changingConstraintCount(context.kind);
  const size = Math.min(recordsPerCommandMax, Math.floor(fitting));
  const blocking: RecordBlockingKindChange[] = [];
  for (const namespace of new Set(records.map((record) => record.namespace))) {
    const ids = records.filter((record) => record.namespace === namespace).map(({ id }) => id);
    for (let at = 0; at < ids.length; at += size)
      blocking.push(...(await syncInNamespace(context, namespace, ids.slice(at, at + size))));
  }
  return blocking;
}

async function syncInNamespace(
  context: ClaimSyncContext,
  namespace: string,
  ids: readonly string[],
): Promise<RecordBlockingKindChange[]> {
  if (ids.length === 0) return [];
  const { driver, partition, kind, newCommandId } = context;
  const data: SyncClaimsData = { kind: kind.kind, ids };
  const request = { commandId: newCommandId(), data };
  try {
    const command = SYNC_CLAIMS_COMMAND_NAME;
    const { outcome } = await driver.execute({ partition, namespace, command, request });
    if (outcome.accepted) return [];
    const { code, rule, message, details } = outcome.rejection;
    if (rule !== 'unique') throw new MetadError(code, message);
    const { at, fields } = details as { at: number; fields: string[] };
    const id = ids[at] as string;
    const reason = `another ${kind.kind} in the namespace has the same ${fields.join(' and ')}`;
    const others = ids.filter((other) => other !== id);
    return [{ namespace, id, reason }, ...(await syncInNamespace(context, namespace, others))];
  } catch (error) {
    const isFull = error instanceof MetadError && error.code === 'QUOTA_EXCEEDED';
    if (!isFull || kind.claiming === undefined) throw error;
    const reason = `its unique values cannot be stored: ${error.message}`;
    return ids.map((id) => ({ namespace, id, reason }));
  }
}
