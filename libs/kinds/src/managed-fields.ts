/** Managed fields are ordinary fields in a record's `data` whose values metad writes. */
import type { KindDeclaration } from './declaration.js';

/** The fields that the option `reconciled` adds to a kind. */
export const GENERATION_FIELDS = {
  generation: { type: 'integer', managed: true },
  observedGeneration: { type: 'integer', optional: true, managed: true },
} as const;

/** The fields that `finalizers` and `cascade` add to a kind. Both are absent until deletion begins. */
export const DELETION_FIELDS = {
  deletingAt: { type: 'time', optional: true, managed: true },
  finalizers: { type: 'list', of: 'id', max: 16, optional: true, managed: true },
} as const;

/** The field that the option `lastError` adds to a kind. It describes the current generation. */
export const ERROR_FIELDS = {
  lastError: {
    type: 'object',
    fields: {
      /** The error's message, without its stack or cause. */
      message: { type: 'text', maxLength: 512 },
      /** The time of the failure, by the reconciler's clock. */
      at: { type: 'time' },
      /** The consecutive failures in this generation, under the reconciler's current leader. */
      attempts: { type: 'integer', min: 1 },
      /** The name of a reconciler with `observes: false`. The one that writes `observedGeneration` omits it. */
      reconciler: { type: 'text', optional: true },
    },
    optional: true,
    managed: true,
  },
} as const;

/** The finalizer that a record of a kind with `cascade` owes until its children are gone. */
export const CHILDREN_FINALIZER = '_children';

/** The options that add managed fields, in a submitted or a parsed declaration. */
interface LifecycleOptions {
  readonly reconciled?: boolean | undefined;
  readonly finalizers?: readonly string[] | undefined;
  readonly cascade?: boolean | undefined;
  readonly lastError?: boolean | undefined;
}

/** Returns true if a deleted record of the kind may remain until it has been finalized. */
export const defersDeletion = ({ finalizers, cascade }: LifecycleOptions): boolean =>
  finalizers !== undefined || cascade === true;

/** Returns every finalizer that a record of the kind can owe. */
export const finalizersOf = ({ finalizers = [], cascade }: LifecycleOptions): readonly string[] =>
  cascade === true ? [CHILDREN_FINALIZER, ...finalizers] : finalizers;

export const lifecycleFieldsOf = (options: LifecycleOptions): KindDeclaration['fields'] => ({
  ...(options.reconciled && GENERATION_FIELDS),
  ...(defersDeletion(options) && DELETION_FIELDS),
  ...(options.lastError && ERROR_FIELDS),
});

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
  defersDeletion(kind) && data['deletingAt'] !== undefined;

/** Returns true if a cascade is deleting the record's children. */
export const awaitsChildren = (kind: KindDeclaration, data: Data): boolean =>
  isBeingDeleted(kind, data) &&
  (data['finalizers'] as readonly string[] | undefined)?.includes(CHILDREN_FINALIZER) === true;

/** Returns true if no reconciler has completed the record's current generation. */
export const awaitsReconciliation = (kind: KindDeclaration, data: Data): boolean =>
  kind.reconciled === true && data['observedGeneration'] !== data['generation'];
