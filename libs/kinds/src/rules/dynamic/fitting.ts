import { rejection, type Rejection, type StoredRecord } from '@metad/eventsourcing';
import type { KindDefinition } from '../kind.js';

/**
 * A kind whose declaration may change while there are records: each is checked against it again
 * whenever it changes, since its command may have been checked against the one before. Adds to what
 * `kind` is, which is nobody else's yet. `next`: what
 * the kind is to become, which already holds too; null when it is to go.
 */
export function fitting(kind: KindDefinition, next?: KindDefinition | null): KindDefinition {
  const own = misfitOf(kind);
  if (next === undefined) return Object.assign(kind, { misfitOf: own });
  const following = next === null ? refuseNew : misfitOf(next);
  const both: Misfit = (record, isNew) => own(record, isNew) ?? following(record, isNew);
  return Object.assign(kind, { next, misfitOf: both });
}

type Misfit = NonNullable<KindDefinition['misfitOf']>;

/** What a record holds is what the command that states it would say. */
function misfitOf({ declaration, form }: KindDefinition): Misfit {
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

const refuseNew: Misfit = ({ kind }: StoredRecord, isNew) =>
  isNew ? rejection('RULE_VIOLATED', 'kind-goes', `the kind ${kind} is being removed`) : null;

const misfit = (kind: string, key: string, reason: string): Rejection =>
  rejection('RULE_VIOLATED', 'record-fits', `${kind} ${key} would not be as declared: ${reason}`, {
    reason,
  });
