import { LEVEL_OF } from '@metad/contract';
import { rejection, type Rejection, type StoredRecord } from '@metad/eventsourcing';
import { isBeingDeleted, withoutManagedFields } from '../../managed-fields.js';
import { hasChecks } from '../checks/kind-checks.js';
import { checkInvariants } from '../checks/run-checks.js';
import { ComputationRejected } from '../computed-fields/computed-field.js';
import {
  convertForeignRecord,
  convertRecord,
  convertsRecords,
} from '../computed-fields/convert-record.js';
import { constrainedFieldNames } from '../computed-fields/declaration-errors.js';
import { issuePath } from '../field-rules.js';
import type { KindDefinition } from '../kind.js';
import { withoutRemovedDefaults } from '../removed-fields.js';
import { changesUniqueInNamespace } from '../unique-in-namespace.js';
import { whyRecomputationIsRefused } from './recomputation.js';

/**
 * Makes a kind that is declared at run time validate each record when a command is applied. This is
 * needed because the kind's declaration may have changed since the command was submitted.
 *
 * If the declaration is being changed, `next` is the new definition, which records must also
 * satisfy. `next` is null if the kind is being removed.
 *
 * A field that `next` removes may still hold its default. Below feature level 11, that is so only if
 * `isRich` says that one of the two declarations uses a feature of level 3. In the old entries of other
 * kinds, every put and patch is rejected while such a field is being removed.
 *
 * This function modifies `kind` in place, so call it before any other code uses `kind`.
 */
export function withRecordValidation(
  kind: KindDefinition,
  next?: KindDefinition | null,
  isRich = false,
): KindDefinition {
  const own = afterConversion(kind, kind, convertRecord);
  if (next === undefined) return Object.assign(kind, { misfitOf: own });
  const following: RecordCheck =
    next === null
      ? refuseNew
      : kind.claiming === undefined && changesUniqueInNamespace(kind.declaration, next.declaration)
        ? refuseUnclaimed
        : afterConversion(kind, next, convertForeignRecord);
  const asChanged = (record: StoredRecord, level = 0): StoredRecord => {
    if (next === null) return record;
    // Managed fields never block a change, because its last step adds, drops or computes them.
    const data = withoutManagedFields(kind.declaration, record.value);
    const value =
      isRich || level >= LEVEL_OF.removedLists
        ? withoutRemovedDefaults(data, kind.declaration, next.declaration)
        : data;
    return { ...record, value };
  };
  const both: RecordCheck = (record, isNew, context) =>
    own(record, isNew, context) ??
    following(
      asChanged(record, context?.level),
      isNew,
      context,
      isBeingDeleted(kind.declaration, record.value),
    );
  return Object.assign(kind, { next, misfitOf: both });
}

/** `isDeleting` is given for a record whose managed fields have been removed. */
type RecordCheck = (
  record: StoredRecord,
  isNew: boolean,
  context?: { readonly level: number },
  isDeleting?: boolean,
) => Rejection | null;

/** Returns a function that checks a record as the last step of a change would rewrite it. */
function afterConversion(
  current: KindDefinition,
  definition: KindDefinition,
  convert: typeof convertForeignRecord,
): RecordCheck {
  const { declaration } = definition;
  const check = withInvariants(definition, misfitOf(definition));
  if (!convertsRecords(declaration)) return check;
  const constrained = constrainedFieldNames(declaration).filter(
    (name) => declaration.fields[name]?.from !== undefined,
  );
  return (record, isNew, context, isDeleting) => {
    const { kind, key } = record;
    const value = convert(declaration, record.value, undefined, context?.level);
    if (value instanceof ComputationRejected) {
      return { ...value.rejection, message: `${kind} ${key}: ${value.message}` };
    }
    const refusal =
      value === record.value
        ? null
        : whyRecomputationIsRefused([current.declaration, declaration], record.value, value);
    if (refusal !== null) return misfit(kind, key, refusal);
    // Nothing would check that such a value is free, and the last step must not be rejected.
    const filled = constrained.find((name) => name in value && !(name in record.value));
    if (filled === undefined) return check({ ...record, value }, isNew, context, isDeleting);
    return misfit(
      kind,
      key,
      `${filled} would be computed, although it is unique, gives a reference or counts for capacity`,
    );
  };
}

/**
 * Returns a function that checks a stored record against its kind's declaration, using the same
 * validators as for the data of a `put` command.
 */
function misfitOf({ declaration, form }: KindDefinition): RecordCheck {
  return ({ kind, key, value, ownership }) => {
    if (ownership !== null && declaration.owner !== true) {
      return misfit(kind, key, 'has an owner, which records of this kind do not have');
    }
    if (form.plain(value)) return null;
    const [issue] = form.schema().safeParse(value).error?.issues ?? [];
    return issue === undefined ? null : misfit(kind, key, `${issuePath(issue)}: ${issue.message}`);
  };
}

/** A record that is being deleted is exempt, so that no check can block its cleanup. */
function withInvariants({ declaration }: KindDefinition, checkTypes: RecordCheck): RecordCheck {
  if (!hasChecks(declaration)) return checkTypes;
  return (record, isNew, context, isDeleting = isBeingDeleted(declaration, record.value)) =>
    checkTypes(record, isNew) ??
    (isDeleting ? null : checkInvariants(declaration, record.value, context));
}

const refuseNew: RecordCheck = ({ kind }: StoredRecord, isNew) =>
  isNew ? rejection('RULE_VIOLATED', 'kind-goes', `the kind ${kind} is being removed`) : null;

/** An existing record may change, because it blocks the change of its kind anyway. */
const refuseUnclaimed: RecordCheck = ({ kind }, isNew) => {
  const message = `uniqueInNamespace of the kind ${kind} is being changed; create the record when that change has finished`;
  return isNew ? rejection('RULE_VIOLATED', 'unique-being-changed', message) : null;
};

const misfit = (kind: string, key: string, reason: string): Rejection =>
  rejection('RULE_VIOLATED', 'record-fits', `${kind} ${key} would not be as declared: ${reason}`, {
    reason,
  });
