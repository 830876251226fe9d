/** Managed fields are ordinary fields in a record's `data` whose values metad writes. */
import type { KindDeclaration } from './declaration.js';

/** The fields that the option `reconciled` adds to a kind. */
export const GENERATION_FIELDS = {
  generation: { type: 'integer', managed: true },
  observedGeneration: { type: 'integer', optional: true, managed: true },
} as const;

/** The fields that the option `finalizers` adds to a kind. Both are absent until deletion begins. */
export const DELETION_FIELDS = {
  deletingAt: { type: 'time', optional: true, managed: true },
  finalizers: { type: 'list', of: 'id', max: 16, optional: true, managed: true },
} as const;

type Fields = Pick<KindDeclaration, 'fields'>;
type Data = Readonly<Record<string, unknown>>;

export const managedFieldNames = ({ fields }: Fields): string[] =>
  Object.keys(fields).filter((name) => fields[name]?.managed === true);

export const withoutManagedFields = ({ fields }: Fields, data: Data): Data =>
  Object.fromEntries(Object.entries(data).filter(([name]) => fields[name]?.managed !== true));

/** Returns the desired state in a record: no managed fields, and no `status` if it is reconciled. */
export function desiredStateOf(kind: KindDeclaration, data: Data): Data {
  const { status: _status, ...others } = data;
  return withoutManagedFields(kind, kind.reconciled === true ? others : data);
}

export const isBeingDeleted = (kind: KindDeclaration, data: Data): boolean =>
  kind.finalizers !== undefined && data['deletingAt'] !== undefined;

/** Returns true if no reconciler has completed the record's current generation. */
export const awaitsReconciliation = (kind: KindDeclaration, data: Data): boolean =>
  kind.reconciled === true && data['observedGeneration'] !== data['generation'];
