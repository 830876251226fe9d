// From feature level 6, the cluster remembers the changes of a kind that ended a computation or removed
// a field. The current declaration alone does not say which field took over a dropped field's value.
// `TracedKinds` derives the changes that were made below that level.
import { memoizeByObject } from '@metad/foundation';
import type { KindDeclaration } from '../../declaration.js';
import { parseFields } from '../declaration-parser/parse-fields.js';
import { computedFieldsOf, type ComputedField } from './computed-field.js';
import { withFirstDefaults } from './default-history.js';

type WrittenFields = Readonly<Record<string, unknown>>;

/**
 * The fields that one change of a kind removed, and the computations that it ended. This is a
 * stored format.
 */
export interface PastFieldChange {
  /** The top-level fields that the change removed. */
  readonly removed: readonly string[];
  /** The remaining fields whose computation ended, and their inputs, as submitted before the change. */
  readonly fields: WrittenFields;
}

/** The past changes of a kind, oldest first. */
export type FieldHistory = readonly PastFieldChange[];

/** Beyond either limit, the oldest changes are forgotten. */
export const FIELD_HISTORY_LIMITS = { changesMax: 32, bytesMax: 32 * 1_024 } as const;

/**
 * Appends the change from `before` to `after` to the history, if that change removes a field or
 * ends a computation. `written` has the fields of `before` as they were submitted.
 */
export function extendFieldHistory(
  history: FieldHistory,
  written: WrittenFields,
  before: KindDeclaration,
  after: KindDeclaration,
): FieldHistory {
  const remains = (name: string): boolean => Object.hasOwn(after.fields, name);
  const removed = Object.keys(before.fields).filter(
    (name) => !remains(name) && Object.hasOwn(written, name),
  );
  const continues = ({ name, inputs }: ComputedField): boolean =>
    computedFieldsOf(after).all.some(
      (field) => field.name === name && inputs.every((input) => field.inputs.includes(input)),
    );
  const needed = computedFieldsOf(before)
    .all.filter((field) => remains(field.name) && !continues(field))
    .flatMap(({ name, inputs }) => [name, ...inputs.filter((one) => !before.key.includes(one))]);
  if (removed.length + needed.length === 0) return history;
  const fields = Object.fromEntries(
    Object.entries(written).filter(([name]) => needed.includes(name)),
  );
  const { changesMax, bytesMax } = FIELD_HISTORY_LIMITS;
  const kept = [...history, { removed, fields }].slice(-changesMax);
  while (new TextEncoder().encode(JSON.stringify(kept)).length > bytesMax) kept.shift();
  return kept;
}

/** Returns the names of the fields that the ended computations have read or written. */
export const rememberedFieldNames = (history: FieldHistory): string[] =>
  history.flatMap(({ fields }) => Object.keys(fields));

/** A symbol keeps the history out of every serialized declaration. */
const HISTORY = Symbol('fieldHistory');
type KindWithHistory = KindDeclaration & { readonly [HISTORY]?: FieldHistory };

/** Returns a declaration through which past versions are converted with `history`. */
export const withFieldHistory = (
  kind: KindDeclaration,
  history: FieldHistory | undefined,
): KindWithHistory => (history === undefined ? kind : { ...kind, [HISTORY]: history });

/** A `PastFieldChange` whose fields are compiled as a declaration of their own. */
export interface CompiledFieldChange {
  readonly removed: readonly string[];
  readonly declaration: KindDeclaration;
  /** The fields that were computed before the change, and that the change did not remove. */
  readonly computed: readonly ComputedField[];
}

export const fieldHistoryOf = memoizeByObject((kind: KindWithHistory) => {
  const changes = (kind[HISTORY] ?? []).map(({ removed, fields }): CompiledFieldChange => {
    const declaration = withFirstDefaults({
      ...kind,
      fields: parseFields(fields, 'fields', kind.key),
    });
    const computed = computedFieldsOf(declaration).all.filter(
      ({ name }) => !removed.includes(name),
    );
    return { removed, declaration, computed };
  });
  const names = changes.flatMap(({ computed }) => computed.map(({ name }) => name));
  return {
    changes,
    /** The current fields that the changes can compute. */
    targets: Object.keys(kind.fields).filter((name) => names.includes(name)),
    /** The dropped fields that the history does not mention. Any field may have replaced them. */
    untraced: (kind.dropped ?? []).filter(
      (name) => !changes.some(({ removed }) => removed.includes(name)),
    ),
  };
});
