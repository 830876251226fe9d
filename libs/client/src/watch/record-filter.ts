import type { RecordBody } from '@metad/contract';
import { isObject, parseJson } from '@metad/foundation';
import { buildRecordPredicate, type FieldDeclaration, type KindDeclaration } from '@metad/kinds';
import { hasId, kindOf } from '../compat/record-identity.js';
import type { RecordFilter } from './watch-types.js';

/** Copies a filter, so that a later change to the caller's object does not affect a watch. */
export const copyFilter = (filter: RecordFilter): RecordFilter =>
  parseJson(JSON.stringify(filter)) as RecordFilter;

/**
 * Builds a test of whether a record matches a watch filter. A cache needs it for nodes before 0.5,
 * which do not mark the change by which a record leaves the filter.
 */
export function buildWatchFilterTest(
  filter: RecordFilter,
  declaration: KindDeclaration | undefined,
): (record: RecordBody) => boolean {
  const { kind, id, ...conditions } = filter;
  const declaredPredicate = declaration && buildRecordPredicate(declaration, conditions);
  const hasConditions = Object.keys(conditions).length > 0;
  return (record) => {
    if (kind !== undefined && kindOf(record) !== kind) return false;
    if (id !== undefined && !hasId(record, id)) return false;
    if (!hasConditions) return true;
    const predicate =
      declaredPredicate ?? buildRecordPredicate(inferDeclaration(record), conditions);
    const { data, owner } = record;
    // With `METAD_FORM=flat`, a filter may name the time to live of a resource's ownership.
    const value = 'ttlMs' in record ? { ...data, ttlMs: record.ttlMs } : data;
    return predicate({ value, ownership: owner === undefined ? null : { owner } });
  };
}

/**
 * Derives field types from a record's values. The result stands in for the declaration of a custom
 * kind on a node of an earlier release, which sends no declarations and has only equality filters.
 */
function inferDeclaration({ kind, data }: RecordBody): KindDeclaration {
  const fields = Object.entries(data).map(([name, value]) => [name, inferField(value)] as const);
  return {
    kind,
    about: '',
    key: ['id'],
    partitionKey: '',
    fields: Object.fromEntries(fields),
    commands: {},
    events: {},
  };
}

function inferField(value: unknown): FieldDeclaration {
  if (Array.isArray(value)) {
    return {
      type: 'list',
      of: typeof value[0] === 'number' ? 'integer' : 'text',
      max: value.length,
    };
  }
  if (isObject(value)) return { type: 'labels' };
  if (typeof value === 'number') return { type: 'number' };
  return { type: typeof value === 'boolean' ? 'boolean' : 'text' };
}
