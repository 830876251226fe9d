import { MetadError } from '@metad/contract';
import { byteSizeText } from '@metad/foundation';
import type { CheckedCommand } from '@metad/kinds/rules';
import type { RecordStore } from '../records/record-store.js';
import type { NamespaceQuota } from './namespace-quota.js';

/** Records of all kinds and namespaces in one partition. */
const recordsPerPartitionMax = 4_000_000;
const retryAfterMs = 5_000;

/**
 * For the leader, before it proposes. What adds nothing is never refused: removals, and changes
 * that make no record larger. Commands in flight are not counted, so a quota can be exceeded by as
 * much as may be in flight. Throws QUOTA_EXCEEDED, naming the limit.
 */
export function checkQuota(
  records: RecordStore,
  namespace: string,
  command: CheckedCommand,
  quota: NamespaceQuota,
  /** Bytes that records would take more: asked only once the namespace has all it may. */
  grownBytes: () => number,
): void {
  if (!command.grows) return;
  checkCount(records, namespace, command.steps, quota.records);
  const { recordBytes } = quota;
  if (records.shareOf(namespace).bytes < recordBytes || grownBytes() <= 0) return;
  const bytes = `${byteSizeText(recordBytes)} of records`;
  throw exceeded('recordBytes', recordBytes, usedUp(namespace, bytes));
}

function checkCount(
  records: RecordStore,
  namespace: string,
  steps: CheckedCommand['steps'],
  recordsMax: number,
): void {
  const inNamespace = records.shareOf(namespace).records;
  const left = Math.min(recordsMax - inNamespace, recordsPerPartitionMax - records.size);
  if (steps.length <= left) return;
  const added = countAdded(records, namespace, steps);
  if (added === 0 || added <= left) return;
  if (inNamespace + added > recordsMax) {
    throw exceeded('records', recordsMax, usedUp(namespace, `${recordsMax} records`));
  }
  const max = recordsPerPartitionMax;
  const message = `all namespaces together may have ${max} records in each partition: remove some`;
  throw exceeded('recordsPerPartitionMax', max, message);
}

/** Records that the steps would create and that are not there yet. */
function countAdded(
  records: RecordStore,
  namespace: string,
  steps: CheckedCommand['steps'],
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

const usedUp = (namespace: string, quota: string): string =>
  `the quota of namespace ${namespace}, ${quota} in each partition, is used up: remove some, or ` +
  'have an operator raise it';

const exceeded = (limit: string, max: number, message: string): MetadError =>
  new MetadError('QUOTA_EXCEEDED', message, { limit, max, retryAfterMs });
