import { MetadError } from '@metad/contract';
import { hashContent } from '@metad/eventsourcing';
import type { CheckedCommand, CheckedStep } from '@metad/kinds/rules';
import { MERGED_BATCH_CHANGES_LEVEL } from '../feature-level.js';
import type { RecordStore } from '../records/record-store.js';

/**
 * Maximum work of one command, measured as the bytes of the records that it touches, summed over
 * its steps. This much work, or an entry with as much in renewals, blocks a node for about 10 ms,
 * which is half of the 20 ms allowed.
 */
export const maxCommandWorkBytes = 512 * 1024;

/** Cost of a lease renewal relative to a change. A renewal only reads the record. */
const RENEWAL_COST = 1 / 8;
/**
 * Relative cost of a change that a batch merges with an earlier change to the same record. A merged
 * change is cheaper because projections and watchers never see it separately.
 */
const MERGED_CHANGE_COST = 1 / 4;
const MERGEABLE_VERBS: readonly unknown[] = ['put', 'merge', 'patch'];

/**
 * Estimates the work of a multi-record command and throws TOO_LARGE if it exceeds the limit.
 * Returns 0 for single-record commands, whose size is already limited. The leader calls this before
 * it proposes a command; `level` is the active feature level.
 */
export function checkCommandWorkLimit(
  records: RecordStore,
  namespace: string,
  { steps }: CheckedCommand,
  level: number,
): number {
  const [first] = steps;
  if (first === undefined) return 0;
  const isAboutMany = first.registered.definition.report !== undefined;
  if (steps.length === 1 && !isAboutMany) return 0;
  const work = isAboutMany
    ? workOfRenewals(records, namespace, first)
    : workOfBatch(records, namespace, steps, level);
  if (work <= maxCommandWorkBytes) return work;
  const message =
    `the command would process ${Math.ceil(work)} bytes of records, but ` +
    `the limit is ${maxCommandWorkBytes} bytes; split it into smaller commands`;
  throw new MetadError('TOO_LARGE', message, { limit: 'work', max: maxCommandWorkBytes });
}

function workOfRenewals(
  records: RecordStore,
  namespace: string,
  { registered: { kind, definition }, data }: CheckedStep,
): number {
  let bytes = 0;
  for (const key of new Set(definition.recordKeys(data))) {
    bytes += records.sizeOf(kind.kind, namespace, key);
  }
  return bytes * RENEWAL_COST;
}

function workOfBatch(
  records: RecordStore,
  namespace: string,
  steps: readonly CheckedStep[],
  level: number,
): number {
  const sizes = new Map<string, number>();
  let work = 0;
  for (const { registered, data } of steps) {
    const { definition, kind } = registered;
    const key = definition.recordKeys(data)[0] as string;
    const name = `${kind.kind}/${key}`;
    const before = sizes.get(name);
    const size = Math.max(
      before ?? records.sizeOf(kind.kind, namespace, key),
      hashContent(data).bytes,
    );
    sizes.set(name, size);
    const isJoined =
      before !== undefined &&
      level >= MERGED_BATCH_CHANGES_LEVEL &&
      MERGEABLE_VERBS.includes(kind.declaration.commands[definition.name]);
    work += isJoined ? size * MERGED_CHANGE_COST : size;
  }
  return work;
}
