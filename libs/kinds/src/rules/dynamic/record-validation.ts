import { rejection, type Rejection, type StoredRecord } from '@metad/eventsourcing';
import type { KindDefinition } from '../kind.js';

/**
 * Makes a dynamic kind validate each record again when it changes, because the command may have
 * been validated against an earlier declaration. Modifies `kind`, which must not be shared yet.
 * `next` is the pending declaration, which records must also satisfy, or null if the kind is being
 * removed.
 */
export function withRecordValidation(
  kind: KindDefinition,
  next?: KindDefinition | null,
): KindDefinition {
  const own = misfitOf(kind);
  if (next === undefined) return Object.assign(kind, { misfitOf: own });
  const following = next === null ? refuseNew : misfitOf(next);
  const both: RecordCheck = (record, isNew) => own(record, isNew) ?? following(record, isNew);
  return Object.assign(kind, { next, misfitOf: both });
}

type RecordCheck = NonNullable<KindDefinition['misfitOf']>;

/** Returns a check that validates a stored record as if it were the data of a `put` command. */
function misfitOf({ declaration, form }: KindDefinition): RecordCheck {
  return ({ kind, key, value, ownership }) => {
    if (ownership !== null && declaration.owner !== true) {
      return misfit(kind, key, 'has an owner, which records of this kind do not have');
    }
    if (form.plain(value)) return null;
    const [issue] = form.schema().safeParse(value).error?.issues ?? [];
    return issue === undefined
      ? null
      : misfit(kind, key, `${issue.path.join('.')}: ${issue.message}`);
  };
}

const refuseNew: RecordCheck = ({ kind }: StoredRecord, isNew) =>
  isNew ? rejection('RULE_VIOLATED', 'kind-goes', `the kind ${kind} is being removed`) : null;

const misfit = (kind: string, key: string, reason: string): Rejection =>
  rejection('RULE_VIOLATED', 'record-fits', `${kind} ${key} would not be as declared: ${reason}`, {
    reason,
  });
