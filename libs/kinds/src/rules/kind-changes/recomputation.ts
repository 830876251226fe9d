// Says which computed fields a change of a kind computes again, and which new values it must not store.
import { LEVEL_OF } from '@metad/contract';
import { isJsonEqual, type JsonRecordData } from '@metad/eventsourcing';
import { fieldDefaultValue, type KindDeclaration } from '../../declaration.js';
import { valueAtPath } from '../../field-paths.js';
import { pairFields } from './options/field-pairs.js';
import { checkEnumTransitions, checkImmutableFields } from '../standard-commands/field-changes.js';
import { computedFieldsOf } from '../computed-fields/computed-field.js';
import { constrainedPaths } from '../computed-fields/declaration-errors.js';
import { recomputedFieldsOf } from '../computed-fields/recomputed-fields.js';

/**
 * Returns the existing fields outside pairs that get another expression, or of which an input gains a
 * default. Returns undefined if there are none.
 */
export function findRecomputedFields(
  before: KindDeclaration,
  after: KindDeclaration,
  level: number,
): string[] | undefined {
  if (level < LEVEL_OF.enforcedComputations) return undefined;
  const gainsDefault = (name: string): boolean => {
    const [was, is] = [before.fields[name], after.fields[name]];
    if (was === undefined || is === undefined) return false;
    return [...pairFields({ [name]: was }, { [name]: is })].some(
      ({ was, is }) =>
        was && is && fieldDefaultValue(was) === null && fieldDefaultValue(is) !== null,
    );
  };
  const names = computedFieldsOf(after).unpaired.flatMap(({ name, declaration, inputs }) => {
    const was = before.fields[name];
    return was && (was.from !== declaration.from || inputs.some(gainsDefault)) ? name : [];
  });
  return names.length === 0 ? undefined : names;
}

/**
 * Returns the reason why the change from `before` to `after` may not turn a record's `stored` data into
 * `converted`, or null if it may. Nothing would check a new value against the other records, and the
 * last step of a change must not be rejected.
 */
export function whyRecomputationIsRefused(
  [before, after]: readonly [KindDeclaration, KindDeclaration],
  stored: JsonRecordData,
  converted: JsonRecordData,
): string | null {
  for (const name of recomputedFieldsOf(after)) {
    const differsAt = (path: string): boolean =>
      path.split('.', 1)[0] === name &&
      !isJsonEqual(valueAtPath(stored, path), valueAtPath(converted, path));
    if (!differsAt(name)) continue;
    if (name in stored && before.fields[name]?.from === undefined)
      return `${name} has a value that its new expression would replace; correct or remove the value, or drop the field and add it again`;
    const constrained = [before, after].flatMap(constrainedPaths).find(differsAt);
    if (constrained !== undefined)
      return `${constrained} would be computed again, although it is unique, gives a reference or counts for capacity`;
    if (!(name in stored)) continue;
    const previous = { ...converted, [name]: stored[name] };
    if (checkImmutableFields(after, previous, converted) !== null)
      return `${name} would be computed again, although it is immutable`;
    const move = checkEnumTransitions(after, previous, converted);
    if (move?.accepted === false) return move.rejection.message;
  }
  return null;
}
