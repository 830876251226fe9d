import { LEVEL_OF, MetadError } from '@metad/contract';
import { hashContent, type JsonRecordData } from '@metad/eventsourcing';
import { findDeclaredCommand, keyFieldsOf } from '@metad/kinds';
import {
  checkBatchPatternWork,
  createFieldDefaultsApplier,
  hasPatterns,
  isLongBatch,
  isReadOnlyStep,
  patternWork,
  predictAssignedValues,
  type ValidatedCommand,
  type ValidatedCommandStep,
} from '@metad/kinds/rules';
import type { RecordStore } from '../records/record-store.js';

/**
 * Maximum total size of the records that one command may touch. A record counts once for each step
 * of a batch that touches it. Processing this many bytes blocks a node's event loop for about 10
 * ms, which leaves a margin below the target of 20 ms. The same limit applies to a log entry of
 * lease renewals.
 */
export const maxRecordBytesPerCommand = 512 * 1024;

/**
 * Cost of renewing a record's lease, as a fraction of the cost of changing the record. A renewal is
 * cheaper because it only reads the record's data.
 */
const RENEWAL_COST = 1 / 8;
/**
 * Cost of writing the same record again within a batch, as a fraction of the cost of the first
 * write. Repeated writes are cheaper because they are merged into one event before projections and
 * watchers receive them.
 */
export const MERGED_CHANGE_COST = 1 / 4;
const MERGEABLE_VERBS: readonly unknown[] = ['put', 'merge', 'patch'];

/**
 * Estimates how many bytes of records a multi-record command would process, and throws TOO_LARGE
 * above the limit. Returns 0 for a single-record command, because the record size limit already
 * bounds its cost. The leader calls this before proposing a command. `level` is the cluster's
 * feature level.
 */
export function checkRecordBytesPerCommand(
  records: RecordStore,
  namespace: string,
  { steps }: ValidatedCommand,
  level: number,
): number {
  const [first] = steps;
  if (first === undefined) return 0;
  const isAboutMany = first.registered.definition.report !== undefined;
  if (steps.length === 1 && !isAboutMany) return 0;
  checkBatchPatternWork(patternWorkOfSteps(records, namespace, steps));
  const work = isAboutMany
    ? workOfRenewals(records, namespace, first)
    : workOfBatch(records, namespace, steps, level);
  if (work <= maxRecordBytesPerCommand) return work;
  const message =
    `the command would process ${Math.ceil(work)} bytes of records, but ` +
    `the limit is ${maxRecordBytesPerCommand} bytes; split it into smaller commands`;
  throw new MetadError('TOO_LARGE', message, { limit: 'work', max: maxRecordBytesPerCommand });
}

/**
 * Estimates for each step the cost of matching its resulting record against patterns. A record is
 * validated as a whole after every write, so a small patch of a large record is costly too.
 */
function patternWorkOfSteps(
  records: RecordStore,
  namespace: string,
  steps: readonly ValidatedCommandStep[],
): number[] {
  const workByRecord = new Map<string, number>();
  return steps.map((step) => {
    const { registered, data } = step;
    const { definition, kind } = registered;
    const { fields, commands } = kind.declaration;
    if (!definition.grows || !hasPatterns(fields)) return 0;
    const key = definition.recordKeys(data)[0] as string;
    const name = `${kind.kind}/${key}`;
    const kept =
      commands[definition.name] === 'put'
        ? 0
        : (workByRecord.get(name) ??
          patternWork(fields, records.get(kind.kind, namespace, key)?.value));
    const work = kept + patternWork(fields, knownValuesOf(step));
    workByRecord.set(name, work);
    return work;
  });
}

/** Returns the values that a step is known to write. `DeclaredStepWork` counts what a declared step really wrote. */
function knownValuesOf({ registered, data }: ValidatedCommandStep): JsonRecordData {
  const { declaration } = registered.kind;
  const declared = findDeclaredCommand(declaration, registered.definition.name);
  return declared === undefined ? data : predictAssignedValues(declaration, declared, data);
}

function workOfRenewals(
  records: RecordStore,
  namespace: string,
  { registered: { kind, definition }, data }: ValidatedCommandStep,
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
  steps: readonly ValidatedCommandStep[],
  level: number,
): number {
  const sizes = new Map<string, number>();
  /** The including parents, each of which changes once after the last step. */
  const parents = new Map<string, number>();
  let work = 0;
  // Defaults can make a record far larger than its request. In a short batch, the number of steps bounds them.
  const countsDefaults = isLongBatch(steps);
  for (const step of steps) {
    if (countsDefaults && work > maxRecordBytesPerCommand) break;
    const { registered, data } = step;
    const { definition, kind } = registered;
    const key = definition.recordKeys(data)[0] as string;
    const name = `${kind.kind}/${key}`;
    const before = sizes.get(name);
    const given =
      countsDefaults && definition.grows
        ? createFieldDefaultsApplier(kind.declaration)(data)
        : data;
    const size = Math.max(
      before ?? records.sizeOf(kind.kind, namespace, key),
      hashContent(given).bytes,
    );
    sizes.set(name, size);
    const isJoined =
      before !== undefined &&
      level >= LEVEL_OF.mergedBatchChanges &&
      MERGEABLE_VERBS.includes(kind.declaration.commands[definition.name]);
    work += isJoined ? size * MERGED_CHANGE_COST : size;
    if (isReadOnlyStep(definition.name)) continue;
    if (records.includingParents.includes(kind.kind)) {
      const keyFields = keyFieldsOf(kind.declaration, key) ?? {};
      for (const parent of records.includingParents.chainOf(kind.kind, keyFields))
        parents.set(
          `${parent.kind.kind}/${parent.key}`,
          records.sizeOf(parent.kind.kind, namespace, parent.key),
        );
    }
    if (!records.consumed.isConsumer(kind.kind)) continue;
    const stored = records.get(kind.kind, namespace, key)?.value;
    const written = { ...stored, ...knownValuesOf(step), ...keyFieldsOf(kind.declaration, key) };
    for (const target of records.consumed.targetsOf(kind.kind, stored, written)) {
      const targetName = `${target.kind}/${target.key}`;
      const known = sizes.get(targetName);
      const targetSize = known ?? records.sizeOf(target.kind, namespace, target.key);
      sizes.set(targetName, targetSize);
      work += known === undefined ? targetSize : targetSize * MERGED_CHANGE_COST;
    }
  }
  for (const [name, size] of parents) if (!sizes.has(name)) work += size;
  return work;
}
