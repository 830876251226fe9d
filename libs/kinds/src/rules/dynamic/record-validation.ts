import { rejection, type Rejection, type StoredRecord } from '@metad/eventsourcing';
import type { KindDefinition } from '../kind.js';

/**
 * Adds a check to a dynamic kind that validates each record when a command is applied. The check is
 * needed because the declaration may have changed since the command was submitted.
 *
 * `next` is a pending new declaration that records must also satisfy, or null if the kind is being
 * removed. The function modifies `kind` in place, so `kind` must not be shared yet.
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
