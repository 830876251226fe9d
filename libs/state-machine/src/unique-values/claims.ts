// A value of `uniqueInNamespace` is held by a claim: a hidden record in the partition of the
// value's digest, or of its gathered namespace. The state machine changes the claims together with
// any command that changes such a value, so no writer can bypass the constraint. A claim stores a digest of its holder,
// which makes taking and releasing it repeatable.
import { LEVEL_OF } from '@metad/contract';
import {
  rejection,
  sha256Hex,
  type RecordChange,
  type Rejection,
  type StoredRecord,
} from '@metad/eventsourcing';
import { valueAtPath } from '@metad/kinds';
import {
  CLAIM_KIND,
  type KindRegistry,
  type PartitionRouting,
  type UniqueConstraint,
} from '@metad/kinds/rules';
import { applyUnchecked } from '../apply-unchecked.js';
import type { EntryExecution } from '../state/entry-execution.js';
import type { UserPartitionState } from '../state/machine-state.js';
import type { ClaimChange } from './claim-change.js';

export type { ClaimChange };

/** The internal command that takes or releases the claims of records. No client can send it. */
export const SYNC_CLAIMS_COMMAND_NAME = '_SyncClaims';

export type SyncClaimsData = Readonly<{ kind: string; ids: readonly string[] }>;

const NO_CLAIMS: readonly ClaimChange[] = [];

/** Returns the partition key of a claim, which routes and locks it. */
export const claimRouting = ({ id }: Pick<ClaimChange, 'id'>): PartitionRouting => ({
  key: id,
  prefix: true,
});

/** Returns the number of claims that the changes add, less the number that they remove. */
export const netClaimCount = (changes: readonly ClaimChange[]): number =>
  changes.reduce((sum, { delta }) => sum + delta, 0);

/** Adds up the changes of each claim and holder, and omits those that cancel out. */
export function sumClaimChanges(changes: readonly ClaimChange[]): ClaimChange[] {
  const sums = new Map<string, ClaimChange>();
  for (const change of changes) {
    const name = change.id + (change.holder ?? '');
    const sum = sums.get(name);
    const delta = (sum?.delta ?? 0) + change.delta;
    sums.set(name, { ...(change.delta > 0 ? change : (sum ?? change)), delta });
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
  level: number,
): readonly ClaimChange[] {
  if (!registry.hasUniqueInNamespace) return NO_CLAIMS;
  const claims: ClaimChange[] = [];
  for (const [nth, { kind, before, after }] of changes.entries()) {
    const { declaration, claiming, releasing } = registry.kind(kind) ?? {};
    // A leader can learn of a change to a kind before it learns of the level.
    const hasHolders = level >= LEVEL_OF.claimHolders || (claiming ?? releasing) !== undefined;
    for (const constraints of [declaration?.uniqueInNamespace, claiming, releasing]) {
      for (const fields of constraints ?? []) {
        const [lost, gained] = [claimIdOf(before, fields), claimIdOf(after, fields)];
        if (lost === gained) continue;
        const { key } = (before ?? after) as StoredRecord;
        const add = (id: string, delta: number, at?: number): void => {
          const holder = hasHolders && { holder: holderOf(id, key) };
          claims.push({ id, delta, kind, fields, ...(at !== undefined && { at }), ...holder });
        };
        if (lost !== null) add(lost, -1);
        if (gained !== null && constraints !== releasing) add(gained, 1, positions[nth]);
      }
    }
  }
  return claims.length === 0 ? NO_CLAIMS : sumClaimChanges(claims);
}

/** Returns the changes that take a record's current values under the given constraints. */
export const claimsOfRecord = (
  record: StoredRecord,
  constraints: readonly UniqueConstraint[] = [],
): ClaimChange[] =>
  constraints.flatMap((fields) => {
    const id = claimIdOf(record, fields);
    if (id === null) return [];
    return { id, delta: 1, kind: record.kind, fields, holder: holderOf(id, record.key) };
  });

/**
 * Returns the changes of a `_SyncClaims` command. They follow from the current records and kind, so
 * a late command does no harm. `at` is the position of the record in `ids`.
 */
export function claimChangesOfSync(
  { records, kinds }: Pick<UserPartitionState, 'records' | 'kinds'>,
  namespace: string,
  { kind, ids }: SyncClaimsData,
): ClaimChange[] {
  const definition = kinds.registry.kind(kind);
  if (definition === null) return [];
  return ids.flatMap((id, at) => {
    const record = records.get(kind, namespace, id);
    if (record === null) return [];
    return [
      ...claimsOfRecord(record, definition.claiming).map((claim) => ({ ...claim, at })),
      ...claimsOfRecord(record, definition.releasing).map((claim) => ({ ...claim, delta: -1 })),
    ];
  });
}

/** The digest is stored and must keep its form. It keeps the record's id out of other partitions. */
const holderOf = (claimId: string, recordId: string): string =>
  sha256Hex(JSON.stringify([claimId, recordId]));

/**
 * Returns true if a change takes a claim that its record holds already, or releases one that its
 * record does not hold. Any record may release a claim without a holder.
 */
export function isRedundantClaimChange(
  records: UserPartitionState['records'],
  namespace: string,
  { id, delta, holder }: ClaimChange,
): boolean {
  const stored = records.get(CLAIM_KIND.kind, namespace, id);
  if (stored === null) return delta < 0;
  const current = stored.value['holder'];
  if (holder === undefined || current === undefined) return false;
  return delta > 0 ? holder === current : holder !== current;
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
 * must then undo the execution.
 */
export function applyClaimChanges(
  { records }: Pick<UserPartitionState, 'records'>,
  namespace: string,
  claims: readonly ClaimChange[],
  execution: EntryExecution,
): Rejection | null {
  // Releases come first, so that a value can pass to another holder. Level 4 keeps the given order.
  const hasHolders = claims.some(({ holder }) => holder !== undefined);
  for (const claim of hasHolders ? [...claims].sort((a, b) => a.delta - b.delta) : claims) {
    if (isRedundantClaimChange(records, namespace, claim)) continue;
    const before = records.get(CLAIM_KIND.kind, namespace, claim.id);
    if (claim.delta + Number(before !== null) > 1) return takenValue(claim);
    const { delta, holder } = claim;
    const event =
      delta > 0
        ? { type: '_ValueTaken', data: holder === undefined ? {} : { holder } }
        : { type: '_ValueReleased', data: {} };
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
