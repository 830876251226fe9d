// Finds the conditions on parents and references that a set of writes does not meet, with the server's own
// functions. A dry run cannot tell, because the set may also change the targets and the declarations,
// and because `SetRecord` is exempt. A target counts as the set leaves it.
import { MetadError } from '@metad/contract';
import { isJsonEqual } from '@metad/eventsourcing';
import type { KindDeclaration } from '@metad/kinds';
import { checkCondition, dueConditionsOf, type DueCondition } from '@metad/kinds/rules';
import type { RecordData } from '../declarative/record-document.js';
import { formatRecordName, readStoredRecord } from '../declarative/stored-record.js';
import type { MetactlSession } from '../session/metactl-session.js';
import type { Write } from './demands.js';

interface TargetAddress {
  readonly kind: string;
  readonly namespace: string;
  readonly id: string;
}

interface StoredTarget {
  readonly kind: KindDeclaration;
  readonly data: RecordData;
}

/** Returns null if the target does not exist. */
export type TargetReader = (address: TargetAddress) => Promise<StoredTarget | null>;

export const createTargetReader =
  (session: MetactlSession): TargetReader =>
  async ({ kind: name, namespace, id }) => {
    const kind = await session.kinds.find(name);
    const stored = kind && (await readStoredRecord(session, { kind, namespace, id }));
    return kind && stored && { kind, data: stored.data };
  };

interface ConditionReview<W> {
  /** The given writes, with the order that their conditions need. */
  readonly ordered: W[];
  readonly unmet: { readonly write: W; readonly error: MetadError }[];
  /** The conditions that read a managed field of a target which the set changes. */
  readonly unchecked: { readonly write: W; readonly due: DueCondition }[];
}

/** Returns the target whose condition has rejected a write, or undefined for any other error. */
export const rejectingTargetOf = (error: unknown): Omit<TargetAddress, 'namespace'> | undefined =>
  error instanceof MetadError && error.details['rule'] === 'check'
    ? (error.details['target'] as TargetAddress | undefined)
    : undefined;

/** Names the condition that has rejected a write, for a warning that it is bypassed. */
export const describeCondition = ({ details, message }: MetadError): string =>
  `the condition ${String(details['check'])} (${message})`;

const hasConditionOn = ({ references = [] }: KindDeclaration, target: KindDeclaration): boolean =>
  references.some(({ kind, whenSet }) => kind === target.kind && whenSet !== undefined);

/** Returns true if either kind has a condition on a reference to the other. */
export const sharesReferenceCondition = (one: KindDeclaration, other: KindDeclaration): boolean =>
  hasConditionOn(one, other) || hasConditionOn(other, one);

/** `isAccepted` is true for a write that a dry run has already checked against the stored targets. */
export async function reviewConditions<W extends Write>(
  writes: readonly W[],
  readTarget: TargetReader,
  isAccepted: (write: W) => boolean = () => false,
): Promise<ConditionReview<W>> {
  const byName = new Map(writes.map((write) => [formatRecordName(write), write]));
  const targets = new Map<string, StoredTarget | null>();
  const awaitedBy = new Map<W, DueCondition[]>();
  const awaited = new Set<W>();
  const unmet: ConditionReview<W>['unmet'] = [];
  const unchecked: ConditionReview<W>['unchecked'] = [];
  for (const write of writes) {
    const { namespace, before, after } = write;
    for (const due of after === null ? [] : dueConditionsOf(write.kind, before, after)) {
      const { kind, id } = due;
      const name = `${kind} ${namespace}/${id}`;
      const change = byName.get(name);
      if (change === undefined && isAccepted(write)) continue;
      if (!targets.has(name)) targets.set(name, await readTarget({ kind, namespace, id }));
      const stored = targets.get(name) ?? null;
      const target = targetAfter(change, stored, due);
      if (target === null && change?.after) unchecked.push({ write, due });
      const error = errorOf(due, target);
      if (error !== null) unmet.push({ write, error });
      else if (change !== undefined && errorOf(due, stored) !== null) {
        awaited.add(change);
        awaitedBy.set(write, [...(awaitedBy.get(write) ?? []), due]);
      }
    }
  }
  const ordered = writes.map((write) => ({
    ...write,
    awaitedTargets: awaitedBy.get(write) ?? [],
    isAwaited: awaited.has(write),
  }));
  return { ordered, unmet, unchecked };
}

/** Returns null if the condition reads a managed field, whose new value only the write can tell. */
function targetAfter(
  change: Write | undefined,
  stored: StoredTarget | null,
  { condition }: DueCondition,
): StoredTarget | null {
  if (change === undefined || isJsonEqual(change.before, change.after)) return stored;
  const { kind, after } = change;
  if (after === null || condition.targetInputs.some((name) => kind.fields[name]?.managed))
    return null;
  const status = kind.reconciled && stored?.data['status'];
  return { kind, data: status === undefined ? after : { ...after, status } };
}

function errorOf(due: DueCondition, target: StoredTarget | null): MetadError | null {
  const rejection = target && checkCondition(due, target.kind, target.data);
  return (
    rejection &&
    new MetadError(rejection.code, rejection.message, {
      rule: rejection.rule,
      ...rejection.details,
    })
  );
}
