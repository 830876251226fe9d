/** Checks what a bucket's declaration needs of its kind: the kind itself, and the fields it names. */
import {
  formatNameSuggestion,
  MetadError,
  type BucketSettings,
  type FieldError,
} from '@metad/contract';
import { findClosestName } from '@metad/foundation';
import { fieldAtPath, fieldPaths, secretFieldNames, type KindDeclaration } from '@metad/kinds';
import { findMatchingKinds, requireMatchingKinds } from '@metad/kinds/queries';
import type { ActiveKinds, AppliedKindSet } from '@metad/kinds/rules';

/** The properties of a record that `fields` may name, unless the kind has a field of that name. */
const RECORD_PROPERTIES = ['id', 'version', 'createdAt', 'updatedAt', 'owner', 'fence'];

/** Returns true if a path leads into a record's `data`. */
export const isDataField = (kind: KindDeclaration, path: string): boolean =>
  kind.key.includes(path) || fieldAtPath(kind, path) !== undefined;

/** Returns an error for each name in `fields`, and the first condition, that does not fit the kind. */
export function findBucketFieldErrors(
  { where = {}, fields = [] }: BucketSettings,
  kind: KindDeclaration,
): FieldError[] {
  const known = [...kind.key, ...fieldPaths(kind).map(([path]) => path), ...RECORD_PROPERTIES];
  const errors = fields
    .filter((name) => !known.includes(name))
    .map((name): FieldError => {
      const suggestion = formatNameSuggestion(findClosestName(name, known));
      return {
        field: 'fields',
        reason: `names ${name}, which is not a field of ${kind.kind}${suggestion}`,
      };
    });
  // A condition on a sealed text would stop matching at the next rotation of the keys.
  const secret = secretFieldNames(kind).find((name) => Object.hasOwn(where, name));
  if (secret !== undefined) {
    const reason = 'is a secret field, so it cannot select the records of a bucket';
    return [...errors, { field: `where.${secret}`, reason }];
  }
  try {
    requireMatchingKinds({ ...where, kind: kind.kind }, 'where', [kind]);
  } catch (error) {
    if (!(error instanceof MetadError)) throw error;
    errors.push(...(error.details['faults'] as FieldError[]));
  }
  return errors;
}

/** Throws RULE_VIOLATED if a change to the kinds takes something away that a bucket uses. */
export function requireBucketsToFit(
  buckets: readonly BucketSettings[],
  before: ActiveKinds,
  changed: AppliedKindSet,
): void {
  if (buckets.length === 0) return;
  const after = before.following(changed);
  for (const bucket of buckets) {
    const { name, kind } = bucket;
    const [current, next] = [finalDeclaration(before, kind), finalDeclaration(after, kind)];
    const use = current === null ? null : findLostUse(bucket, current, next);
    if (use === null) continue;
    const action = next === null ? 'remove' : 'change';
    const message = `cannot ${action} kind ${kind}: the bucket ${name} ${use}; change or remove the bucket first`;
    throw new MetadError('RULE_VIOLATED', message, {
      rule: 'kind-fits-buckets',
      kind,
      bucket: name,
    });
  }
}

/** Returns a kind's declaration after its pending change, or null if the kind will not exist. */
export function finalDeclaration(kinds: ActiveKinds, kind: string): KindDeclaration | null {
  const definition = kinds.registry.kind(kind);
  if (definition === null || kinds.find(kind)?.next === null) return null;
  return (definition.next ?? definition).declaration;
}

function findLostUse(
  { where = {}, fields = [] }: BucketSettings,
  before: KindDeclaration,
  after: KindDeclaration | null,
): string | null {
  if (after === null) return 'holds its records';
  // A new field can also change a value, by hiding the record's property of the same name.
  const field = fields.find((name) => isDataField(before, name) !== isDataField(after, name));
  if (field !== undefined) return `has ${field} in its values`;
  const fits = (name: string, kind: KindDeclaration): boolean =>
    findMatchingKinds({ [name]: where[name] }, [kind]).length > 0;
  const condition = Object.keys(where).find((name) => fits(name, before) && !fits(name, after));
  return condition === undefined ? null : `has a condition on ${condition} that would be invalid`;
}
