/**
 * The open parts for which a linearizable read must wait. The state machine must have applied the
 * read index before any of these functions is called.
 *
 * A part that was prepared after the read index was undecided when the read began, so the read may
 * ignore it. The home's open part is undecided too, but a read waits for it: the part can commit
 * after its deadline, when a caller takes the absence of its changes as final.
 */
import type { StoredRecord } from '@metad/eventsourcing';
import type { LogIndex } from '@metad/foundation';
import type { OpenPart, TransactionsView } from './transactions-view.js';

export function partsDelayingLookup(
  transactions: TransactionsView,
  readIndex: LogIndex,
  { kind, namespace, key }: Pick<StoredRecord, 'kind' | 'namespace' | 'key'>,
): OpenPart[] {
  const part = transactions.partChanging(kind, namespace, key);
  return part !== null && part.index <= readIndex ? [part] : [];
}

/** Also applies to the snapshot of a watch. A null namespace stands for all namespaces. */
export const partsDelayingList = (
  transactions: TransactionsView,
  readIndex: LogIndex,
  namespace: string | null,
): OpenPart[] => transactions.partsChanging(namespace).filter((part) => part.index <= readIndex);

/**
 * Returns the index that a list must reflect once no part delays it. A part that was open at the
 * read index may have been committed by any entry since. Every such commit leaves a need.
 */
export const indexRequiredByList = (
  transactions: TransactionsView,
  readIndex: LogIndex,
  appliedIndex: LogIndex,
): LogIndex => (transactions.needs().length === 0 ? readIndex : appliedIndex);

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
