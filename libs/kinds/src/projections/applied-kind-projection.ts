import type { JsonRecordData } from '@metad/eventsourcing';
import type { RecordProjection } from '@metad/projection';
import { fieldAtPath, viewColumns, type KindDeclaration } from '../index.js';
import { appliedKindTableDefinition } from '../queries/table.js';
import { convertsRecords } from '../rules/computed-fields/convert-record.js';
import { columnNameErrors } from '../rules/declaration-parser/column-names.js';
import { createKindProjectionClass } from './projection.js';

/**
 * Returns true if a change gives existing records new values, so that their columns must exist
 * before the change takes effect.
 */
export const addsComputedField = (current: KindDeclaration, next: KindDeclaration): boolean =>
  Object.entries(next.fields).some(
    ([name, { from }]) => from !== undefined && current.fields[name]?.from === undefined,
  );

/**
 * Creates the projection class of a kind that is declared at run time. If the pending declaration
 * `next` adds a computed field, the table already has columns for the fields that `next` adds.
 */
export function createAppliedKindProjectionClass(
  current: KindDeclaration,
  next: KindDeclaration = current,
): new () => RecordProjection<JsonRecordData> {
  const stored = addsComputedField(current, next) ? withPendingFields(current, next) : current;
  const shape = appliedKindTableDefinition(stored);
  const declared = new Set(viewColumns(current).map(({ name }) => name));
  const columns = shape.columns.map((column) =>
    declared.has(column.name) ? column : { ...column, isPending: true },
  );
  const keepsRemovedColumns = convertsRecords(stored);
  return createKindProjectionClass(stored, { ...shape, columns, keepsRemovedColumns });
}

/**
 * Adds the new fields and indexes of `next` to `current`, unless their columns cannot share a table.
 * The order is that of `next`, so that a change which only adds needs no second table.
 */
function withPendingFields(current: KindDeclaration, next: KindDeclaration): KindDeclaration {
  const both = { ...current, fields: { ...next.fields, ...current.fields } };
  const exists = (path: string): boolean =>
    both.key.includes(path) || fieldAtPath(both, path) !== undefined;
  const usable = [...(next.indexes ?? []), ...(current.indexes ?? [])].filter((paths) =>
    paths.every(exists),
  );
  const indexes = [...new Map(usable.map((paths) => [paths.join(), paths])).values()];
  const references = [...(next.references ?? []), ...(current.references ?? [])].filter(({ by }) =>
    by.every(exists),
  );
  const merged = {
    ...both,
    ...(indexes.length > 0 && { indexes }),
    ...(references.length > 0 && { references }),
  };
  return columnNameErrors(merged).length === 0 ? merged : current;
}
