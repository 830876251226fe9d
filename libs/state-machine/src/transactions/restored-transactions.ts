import type { PartitionId } from '@metad/foundation';
import {
  abortPart,
  commitPart,
  type EntryReference,
  type ResolveEntryPayload,
} from './transaction-entries.js';
import type { CommitRecord, OpenPart, TransactionsView } from './transactions-view.js';

interface PartitionAtCut {
  readonly openParts: readonly OpenPart[];
  readonly needs: readonly EntryReference[];
}

const keyOf = ({ partition, index, term }: EntryReference): string =>
  `${partition}.${index}.${term}`;

/** Decides the transactions that are unfinished at a cut. Add every partition before using it. */
export class RestoredTransactions {
  private readonly partitions = new Map<PartitionId, PartitionAtCut>();
  /** The commit record that lists each part. */
  private readonly committed = new Map<string, CommitRecord>();

  /** Records the state of a partition that has applied its log up to the cut. */
  add(partition: PartitionId, view: TransactionsView): void {
    this.partitions.set(partition, { openParts: [...view.openParts()], needs: [...view.needs()] });
    for (const record of view.commitRecords()) this.addCommitRecord(record);
  }

  addCommitRecord(record: CommitRecord): void {
    for (const part of record.others) this.committed.set(keyOf(part), record);
  }

  /** Returns the `resolve` entries that a partition must apply before its `incarnation` entry. */
  resolutionsOf(partition: PartitionId): ResolveEntryPayload[] {
    return (this.partitions.get(partition)?.openParts ?? []).map(({ index, term }) => {
      const record = this.committed.get(keyOf({ partition, index, term }));
      return record ? commitPart(index, record.decision) : abortPart(index);
    });
  }

  /**
   * Returns the decisions to commit of which some part is neither open nor committed.
   *
   * In a consistent cut, this happens only if a recovery uses the log of a deposed leader: Raft
   * never committed the decision, and the next leader aborted the transaction. The home's log must
   * then end before the decision.
   */
  unfulfillableDecisions(): CommitRecord[] {
    return [...new Set(this.committed.values())].filter(({ others, decision }) =>
      others.some((part) => !this.isOpenOrCommitted(part, decision)),
    );
  }

  private isOpenOrCommitted(part: EntryReference, decision: EntryReference): boolean {
    if (part.partition === decision.partition) return true;
    const { openParts = [], needs = [] } = this.partitions.get(part.partition) ?? {};
    return (
      openParts.some(({ index, term }) => index === part.index && term === part.term) ||
      needs.some(
        ({ partition, index }) => partition === decision.partition && index >= decision.index,
      )
    );
  }
}
