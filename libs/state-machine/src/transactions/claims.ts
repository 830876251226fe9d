import type { RecordChange, Rejection } from '@metad/eventsourcing';
import type { KindRegistry, PartitionRouting } from '@metad/kinds/rules';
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
  _registry: KindRegistry,
  _changes: readonly RecordChange[],
  _positions: readonly number[],
): readonly ClaimChange[] {
  return NO_CLAIMS;
}

/**
 * Creates and removes the records of claims, with `records.replace` and `execution.add`. Returns a
 * rejection if a value is taken. The caller undoes the execution in either case.
 */
export function applyClaimChanges(
  _state: Pick<UserPartitionState, 'records' | 'kinds'>,
  _namespace: string,
  _claims: readonly ClaimChange[],
  _execution: EntryExecution,
): Rejection | null {
  return null;
}
