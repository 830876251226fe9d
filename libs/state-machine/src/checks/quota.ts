import { MetadError } from '@metad/contract';
import { formatByteSize } from '@metad/foundation';
import type { ValidatedCommand } from '@metad/kinds/rules';
import type { RecordStore } from '../records/record-store.js';
import type { NamespaceQuota } from './namespace-quota.js';

/** Maximum number of records in one partition, across all kinds and namespaces. */
export const recordsPerPartitionMax = 4_000_000;
const retryAfterMs = 5_000;
const SPREAD =
  '; the namespace is gathered in one partition, and metad restore --gather <other namespaces>|none --keep-history can spread it over all';

/**
 * Throws QUOTA_EXCEEDED, naming the limit, if a command would exceed its namespace's record quota.
 * The leader calls this before it proposes the command. Removals and changes that make no record
 * larger are never rejected. Commands in flight are not counted, so they can overshoot the quota.
 */
export function checkNamespaceRecordQuota(
  records: RecordStore,
  namespace: string,
  command: ValidatedCommand,
  quota: NamespaceQuota,
  /**
   * Returns the number of bytes that the command would add to the namespace's records. It is called
   * only if the namespace has already reached its byte quota.
   */
  grownBytes: () => number,
  /** The number of records that claims of unique values would add. */
  addedClaims = 0,
  isGathered = false,
): void {
  if (!command.grows) return;
  const spread = isGathered ? SPREAD : '';
  checkCount(records, namespace, command.steps, quota.records, addedClaims, spread);
  const { recordBytes } = quota;
  if (records.shareOf(namespace).bytes < recordBytes || grownBytes() <= 0) return;
  const bytes = `${formatByteSize(recordBytes)} of records`;
  const message = quotaReachedMessage(namespace, bytes) + spread;
  throw quotaExceededError('recordBytes', recordBytes, message);
}

function checkCount(
  records: RecordStore,
  namespace: string,
  steps: ValidatedCommand['steps'],
  recordsMax: number,
  addedClaims: number,
  furtherRemedy: string,
): void {
  const inNamespace = records.shareOf(namespace).records;
  const left = Math.min(recordsMax - inNamespace, recordsPerPartitionMax - records.size);
  if (steps.length + addedClaims <= left) return;
  const added = countAdded(records, namespace, steps) + addedClaims;
  if (added === 0 || added <= left) return;
  if (inNamespace + added > recordsMax) {
    throw quotaExceededError(
      'records',
      recordsMax,
      quotaReachedMessage(namespace, `${recordsMax} records`) + furtherRemedy,
    );
  }
  const max = recordsPerPartitionMax;
  const message = `the partition has reached its limit of ${max} records; remove some records${furtherRemedy}`;
  throw quotaExceededError('recordsPerPartitionMax', max, message);
}

/**
 * Returns the number of new records that a command or batch would create. Records that already
 * exist are not counted.
 */
function countAdded(
  records: RecordStore,
  namespace: string,
  steps: ValidatedCommand['steps'],
): number {
  const added = new Set<string>();
  for (const { registered, data } of steps) {
    const { definition, kind } = registered;
    if (!definition.grows) continue;
    for (const key of definition.recordKeys(data)) {
      if (records.get(kind.kind, namespace, key) === null) added.add(`${kind.kind}/${key}`);
    }
  }
  return added.size;
}

const quotaReachedMessage = (namespace: string, quota: string): string =>
  `namespace ${namespace} has reached its quota of ${quota} per partition; remove some records, ` +
  'or ask an operator to raise the quota';

const quotaExceededError = (limit: string, max: number, message: string): MetadError =>
  new MetadError('QUOTA_EXCEEDED', message, { limit, max, retryAfterMs });
