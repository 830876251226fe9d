import {
  rejection,
  sha256Hex,
  type RecordChange,
  type Rejection,
  type StoredRecord,
} from '@metad/eventsourcing';
import { valueAtPath } from '@metad/kinds';
import { CLAIM_KIND, type KindRegistry, type PartitionRouting } from '@metad/kinds/rules';
import { applyUnchecked } from '../apply-unchecked.js';
import type { EntryExecution } from '../state/entry-execution.js';
import type { UserPartitionState } from '../state/machine-state.js';

/** A change in the number of records that have one value of a `uniqueInNamespace` constraint. */
export interface ClaimChange {
  /** The digest of namespace, kind, constraint and values. */
  readonly id: string;
  /** The number of records that gain the value, less the number that lose it. Never 0. */
  readonly delta: number;
  readonly kind: string;
  readonly fields: readonly string[];
  /** The position of the step that gains the value, if the request has steps. */
  readonly at?: number;
}

const NO_CLAIMS: readonly ClaimChange[] = [];

/** Returns the partition key of a claim, which routes and locks it. */
export const claimRouting = ({ id }: Pick<ClaimChange, 'id'>): PartitionRouting => ({
  key: id,
  prefix: true,
});

/** Returns the number of claims that the changes add, less the number that they remove. */
export const netClaimCount = (changes: readonly ClaimChange[]): number =>
  changes.reduce((sum, { delta }) => sum + delta, 0);

/** Adds up the changes of each claim, and omits the claims whose changes cancel out. */
export function sumClaimChanges(changes: readonly ClaimChange[]): ClaimChange[] {
  const sums = new Map<string, ClaimChange>();
  for (const change of changes) {
    const sum = sums.get(change.id);
    const delta = (sum?.delta ?? 0) + change.delta;
    sums.set(change.id, { ...(change.delta > 0 ? change : (sum ?? change)), delta });
  }
  return [...sums.values()].filter(({ delta }) => delta !== 0);
}

/**
 * Returns the sum of the claims that record changes gain and lose. `positions` has the step of each
 * change, and is empty for a single command. This runs for every accepted command from level 4 on.
 */
export function claimChangesOf(
  registry: KindRegistry,
  changes: readonly RecordChange[],
  positions: readonly number[],
): readonly ClaimChange[] {
  if (!registry.hasUniqueInNamespace) return NO_CLAIMS;
  const claims: ClaimChange[] = [];
  for (const [nth, change] of changes.entries()) {
    const { kind, before, after } = change;
    const at = positions[nth];
    for (const fields of registry.kind(kind)?.declaration.uniqueInNamespace ?? []) {
      const [lost, gained] = [claimIdOf(before, fields), claimIdOf(after, fields)];
      if (lost === gained) continue;
      if (lost !== null) claims.push({ id: lost, delta: -1, kind, fields });
      if (gained !== null)
        claims.push({ id: gained, delta: 1, kind, fields, ...(at !== undefined && { at }) });
    }
  }
  return claims.length === 0 ? NO_CLAIMS : sumClaimChanges(claims);
}

/** Returns null if the record lacks one of the fields. The id is stored and must keep its form. */
function claimIdOf(record: StoredRecord | null, fields: readonly string[]): string | null {
  if (record === null) return null;
  const values = fields.map((path) => valueAtPath(record.value, path) ?? null);
  if (values.includes(null)) return null;
  return sha256Hex(JSON.stringify([record.namespace, record.kind, fields, values]));
}

/**
 * Creates and removes the records of claims. Returns a rejection if a value is taken. The caller
 * undoes the execution in either case.
 */
export function applyClaimChanges(
  { records }: Pick<UserPartitionState, 'records'>,
  namespace: string,
  claims: readonly ClaimChange[],
  execution: EntryExecution,
): Rejection | null {
  for (const claim of claims) {
    const before = records.get(CLAIM_KIND.kind, namespace, claim.id);
    if (claim.delta + Number(before !== null) > 1) return takenValue(claim);
    // After a restore of partial transactions, two records may release the same claim.
    if (claim.delta < 0 && before === null) continue;
    const event = { type: claim.delta > 0 ? '_ValueTaken' : '_ValueReleased', data: {} };
    applyUnchecked(
      records,
      { kind: CLAIM_KIND, namespace, key: claim.id },
      before,
      event,
      execution,
    );
  }
  return null;
}

function takenValue({ kind, fields, at }: ClaimChange): Rejection {
  const step = at === undefined ? '' : `commands.${at}: `;
  const message = `${step}another ${kind} in the namespace has the same ${fields.join(' and ')}`;
  return rejection('RULE_VIOLATED', 'unique', message, { fields, ...(at !== undefined && { at }) });
}
