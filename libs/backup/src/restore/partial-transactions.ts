import { parseJson, type PartitionId } from '@metad/foundation';
import type { Entry } from '@metad/raft';
import {
  decodeStateMachineEntry,
  readEntryNeeds,
  type ConsistentCut,
  type ForgetEntryPayload,
  type OpenPart,
  type PartitionStateMachine,
  type ResolveEntryPayload,
  type RestoredTransactions,
  type TransactionsView,
} from '@metad/state-machine';
import type { ReplayTarget } from './replayed-partition.js';

/**
 * Finds the transactions that `--keep-partial-transactions` restores only in part.
 *
 * The transactions within a starting snapshot cannot be named, so a message only says that there
 * may be some.
 */
export class PartialTransactions {
  private readonly found = new Set<string>();

  constructor(
    private readonly cut: ConsistentCut,
    private readonly restoredTransactions: RestoredTransactions,
  ) {}

  /** Wraps a state machine, so that each entry is examined before it is applied. */
  observe(partition: PartitionId, machine: PartitionStateMachine): ReplayTarget {
    return {
      appliedIndex: () => machine.appliedIndex(),
      restore: (meta, chunks) => machine.restore(meta, chunks),
      apply: (entry, attachment) => {
        this.examine(partition, machine.transactions, entry);
        return machine.apply(entry, attachment);
      },
    };
  }

  private examine(
    partition: PartitionId,
    view: TransactionsView,
    { index, kind, data }: Entry,
  ): void {
    const { cut } = this;
    if (kind !== 'command' || index <= (cut.logs.get(partition)?.end ?? 0)) return;
    if (readEntryNeeds(data).every((need) => cut.isWithinLimits(need))) return;
    const { type, body } = decodeStateMachineEntry(data, true);
    if (type === 'resolve') {
      const part = view.openPart((parseJson(body) as ResolveEntryPayload).part);
      if (part !== null) this.add(part);
      return;
    }
    // The home forgets these transactions, but a shorter log may still have an open part of them.
    for (const part of (parseJson(body) as ForgetEntryPayload).parts) {
      const record = view.commitRecord(part);
      if (record !== null) this.restoredTransactions.addCommitRecord(record);
    }
  }

  /** Returns the messages for the operator. Call it after all partitions have been replayed. */
  describe(): string[] {
    for (const record of this.restoredTransactions.unfulfillableDecisions()) this.add(record);
    const notes = [...this.found].map((name) => `${name} may be restored only in part`);
    if (this.cut.missing !== null) {
      notes.push(
        'the snapshots at which the backup begins may contain further partial transactions, whose command ids are unknown',
      );
    }
    return notes.length > 0 ? notes : ['found no partial transaction'];
  }

  private add({ commandId, namespace }: Pick<OpenPart, 'commandId' | 'namespace'>): void {
    this.found.add(`command ${commandId} in namespace ${namespace}`);
  }
}
