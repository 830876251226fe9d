import type { FieldError } from '@metad/contract';
import type { KindDeclaration } from '../../declaration.js';
import { capacityUsesOf, remainderFields } from '../capacity-fields.js';
import { ExpressionError, UnknownInputError } from '../expressions/expression-error.js';
import { EXPRESSION_LIMITS } from '../expressions/expression-limits.js';
import { pathsOfConstraint, siblingConstraintsOf } from '../standard-commands/unique-values.js';
import { ComputedField, computedFieldsOf } from './computed-field.js';

const errorOf = (name: string, reason: string): FieldError => ({
  field: `fields.${name}.from`,
  reason,
});

/** Validates the expressions of a declaration, and the dependencies among its computed fields. */
export function computedFieldErrors(kind: KindDeclaration): FieldError[] {
  const { allCharsMax } = EXPRESSION_LIMITS;
  let length = 0;
  for (const [name, { from = '' }] of Object.entries(kind.fields)) {
    length += from.length;
    if (length > allCharsMax)
      return [
        errorOf(name, `brings the expressions of the kind to more than ${allCharsMax} characters`),
      ];
  }
  const invalid = Object.entries(kind.fields).flatMap(([name, field]) => {
    try {
      if (field.from !== undefined) new ComputedField(kind, name, field);
      return [];
    } catch (error) {
      if (error instanceof UnknownInputError) return [errorOf(name, error.messageFor(kind.fields))];
      if (!(error instanceof ExpressionError)) throw error;
      return [errorOf(name, error.message)];
    }
  });
  if (invalid.length > 0) return invalid;
  return computedFieldsOf(kind).all.flatMap((field) => {
    const reason = dependencyError(kind, field);
    return reason === null ? [] : [errorOf(field.name, reason)];
  });
}

function dependencyError(
  kind: KindDeclaration,
  { name, inputs, partner }: ComputedField,
): string | null {
  if (kind.reconciled === true && [name, ...inputs].includes('status')) {
    return 'must neither compute nor read the status of a reconciled kind';
  }
  for (const input of inputs) {
    if (input === partner?.name || kind.key.includes(input)) continue;
    if (input === name) return 'must not read the field itself';
    if (partner !== null)
      return `may read only the key and its partner ${partner.name}, not ${input}`;
    if (kind.fields[input]?.from !== undefined) {
      return `must not read the computed field ${input}, unless that field is computed from ${name}`;
    }
  }
  return null;
}

/** Returns the paths of the fields whose values other records can make invalid. */
export const constrainedPaths = (kind: KindDeclaration): string[] => [
  ...[
    ...siblingConstraintsOf(kind).map(pathsOfConstraint),
    ...(kind.uniqueInNamespace ?? []),
    ...(kind.references ?? []).map(({ by }) => by),
  ].flat(),
  ...capacityUsesOf(kind).flatMap(({ field }) => field ?? []),
  ...remainderFields(kind).map(({ capacity }) => capacity),
];

/** Returns the top-level fields in which the `constrainedPaths` begin. */
export const constrainedFieldNames = (kind: KindDeclaration): string[] =>
  constrainedPaths(kind).map((path) => path.replace(/\..*/, ''));

/** Returns an error for each computed field that `after` may not add to `before` in this way. */
export function computedFieldChangeErrors(
  before: KindDeclaration,
  after: KindDeclaration,
): FieldError[] {
  const { all, pairs } = computedFieldsOf(after);
  const constrained = constrainedFieldNames(after);
  const wasNewer = (name: string, than: string): boolean =>
    name in before.fields
      ? computedFieldsOf(before).pairs.some(
          ({ older, newer }) => newer.name === name && older.name === than,
        )
      : than in before.fields;
  return [
    ...all
      .filter(({ name }) => !(name in before.fields) && constrained.includes(name))
      .map(({ name }) =>
        errorOf(
          name,
          'computes a new field, which can become unique, give a reference or count for capacity only in a later change',
        ),
      ),
    ...pairs
      .filter(({ older, newer }) => wasNewer(older.name, newer.name))
      .map(({ older, newer }) => ({
        field: `fields.${older.name}`,
        reason: `must be declared after ${newer.name}, because the first field of a pair is the one that older applications write`,
      })),
  ];
}
