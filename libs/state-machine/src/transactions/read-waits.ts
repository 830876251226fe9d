/**
 * The open parts for which a linearizable read must wait. The state machine must have applied the
 * read index before any of these functions is called.
 *
 * A transaction takes effect at its decision, so a read may ignore a transaction that was undecided
 * when the read began. This holds for a part that was prepared after the read index, and for the
 * home's part, whose `resolve` is the decision. Any other part may have been decided already.
 */
import type { StoredRecord } from '@metad/eventsourcing';
import type { LogIndex } from '@metad/foundation';
import type { OpenPart, TransactionsView } from './transactions-view.js';

const mayBeDecided = ({ home, index }: OpenPart, readIndex: LogIndex): boolean =>
  home !== null && index <= readIndex;

export function partsDelayingLookup(
  transactions: TransactionsView,
  readIndex: LogIndex,
  { kind, namespace, key }: Pick<StoredRecord, 'kind' | 'namespace' | 'key'>,
): OpenPart[] {
  const part = transactions.partChanging(kind, namespace, key);
  return part !== null && mayBeDecided(part, readIndex) ? [part] : [];
}

/** Also applies to the snapshot of a watch. A null namespace stands for all namespaces. */
export const partsDelayingList = (
  transactions: TransactionsView,
  readIndex: LogIndex,
  namespace: string | null,
): OpenPart[] =>
  transactions.partsChanging(namespace).filter((part) => mayBeDecided(part, readIndex));

/**
 * Returns the index that a list must reflect once no part delays it. A part that was open at the
 * read index may have been committed by any entry since. Every such commit leaves a need.
 */
export const indexRequiredByList = (
  transactions: TransactionsView,
  readIndex: LogIndex,
  appliedIndex: LogIndex,
): LogIndex => (transactions.needs().length === 0 ? readIndex : appliedIndex);

/**
 * A lookup of a command's outcome waits for the home's part too. A prepared command can commit
 * after its deadline, when the caller would take a missing outcome as final.
 */
export const partsDelayingOutcome = (
  transactions: TransactionsView,
  namespace: string,
  commandId: string,
): OpenPart[] =>
  transactions
    .openParts()
    .filter(
      (part) =>
        part.namespace === namespace && part.commandId.toLowerCase() === commandId.toLowerCase(),
    );

/**
 * Returns the parts that were prepared before the kind change of `generation`. Their records have
 * not been checked against the change, and a scan does not see them.
 */
export const partsDelayingKindCheck = (
  transactions: TransactionsView,
  generation: number,
): OpenPart[] => transactions.openParts().filter((part) => part.kindsGeneration < generation);
