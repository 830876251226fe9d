import type { CommandRequest } from '@metad/contract';
import type { ErasureScope } from '@metad/eventsourcing';
import type { LogIndex } from '@metad/foundation';
import type { UserPartitionState } from '../state/machine-state.js';
import { lockKeyOfRecord, lockKeysOfCommand, lockKeysOfPrepare } from './lock-keys.js';
import { recordName } from './part-effects.js';
import type { EntryReference, PrepareEntryPayload } from './transaction-entries.js';
import type { StoredPart, TransactionTable } from './transaction-table.js';
import type { CommitRecord, OpenPart, PartStatus, TransactionsView } from './transactions-view.js';

type EntryAddress = Pick<EntryReference, 'partition' | 'index'>;

/** Decides what waits for which part, for the state machine and its callers alike. */
export class TransactionsReader implements TransactionsView {
  private readonly listeners = new Map<LogIndex, Set<() => void>>();

  /** `state` returns the current state, which the restore of a snapshot replaces. */
  constructor(private readonly state: () => UserPartitionState) {}

  get openPartCount(): number {
    return this.table.parts.size;
  }

  openParts(): readonly StoredPart[] {
    return [...this.table.parts.values()];
  }

  openPart(index: LogIndex): OpenPart | null {
    return this.table.parts.get(index) ?? null;
  }

  commitRecords(): readonly CommitRecord[] {
    return [...this.table.commitRecords.values()];
  }

  commitRecord(part: LogIndex): CommitRecord | null {
    return this.table.commitRecords.get(part) ?? null;
  }

  needs(): readonly EntryReference[] {
    return this.table.needs;
  }

  statusOf(home: LogIndex, part: EntryAddress): PartStatus {
    if (this.openPart(home) !== null) return { status: 'undecided' };
    const record = this.commitRecord(home);
    // A late copy of a `prepare` opens a part that the commit record does not list.
    return record?.others.some((other) => isSameEntry(other, part))
      ? { status: 'committed', decision: record.decision }
      : { status: 'aborted' };
  }

  partChanging(kind: string, namespace: string, key: string): OpenPart | null {
    const part = this.partLockingRecord(kind, namespace, key);
    return part?.writes.includes(recordName({ kind, key })) ? part : null;
  }

  partsChanging(namespace: string | null): readonly OpenPart[] {
    return this.openParts().filter(
      (part) => part.writes.length > 0 && (namespace === null || part.namespace === namespace),
    );
  }

  partLocking(namespace: string, partitionKey: string): StoredPart | null {
    return this.table.lockingKeys(namespace, [partitionKey]);
  }

  partLockingRecord(kind: string, namespace: string, id: string): StoredPart | null {
    if (this.openPartCount === 0) return null;
    const key = lockKeyOfRecord(this.state().kinds.registry, kind, namespace, id);
    return key === null ? null : this.partLocking(namespace, key);
  }

  blockerOfCommand(namespace: string, command: string, request: CommandRequest): OpenPart | null {
    if (this.openPartCount === 0) return null;
    const keys = lockKeysOfCommand(this.state().kinds.registry, namespace, command, request.data);
    return this.blockerAtHome(namespace, request.commandId, keys);
  }

  blockerOfPrepare(payload: PrepareEntryPayload): OpenPart | null {
    if (this.openPartCount === 0) return null;
    const { namespace, commandId, home } = payload;
    const keys = lockKeysOfPrepare(this.state().kinds.registry, payload);
    if (home === null) return this.blockerAtHome(namespace, commandId, keys);
    const part = this.table.lockingKeys(namespace, keys);
    // The parts of one transaction share no key, so such a part came from a copy of this `prepare`.
    return part?.home && isSameEntry(part.home, home) ? null : part;
  }

  blockerOfErasure({ namespace, kind, key }: ErasureScope): OpenPart | null {
    return kind !== undefined && key !== undefined
      ? this.partLockingRecord(kind, namespace, key)
      : (this.openParts().find((part) => part.namespace === namespace) ?? null);
  }

  whenResolved(part: LogIndex, listener: () => void): () => void {
    const listeners = this.listeners.get(part) ?? new Set();
    if (this.openPart(part) === null) listener();
    else this.listeners.set(part, listeners.add(listener));
    return () => void listeners.delete(listener);
  }

  /** Calls the listeners of those of the parts that are no longer open. */
  notifyResolved(parts: Iterable<LogIndex> = this.listeners.keys()): void {
    for (const part of parts) {
      const listeners = this.listeners.get(part);
      if (listeners === undefined || this.openPart(part) !== null) continue;
      this.listeners.delete(part);
      for (const listener of listeners) listener();
    }
  }

  /** A retry of a remembered command is answered without waiting. */
  private blockerAtHome(namespace: string, commandId: string, keys: string[]): OpenPart | null {
    const { table } = this;
    const part = table.lockingCommandId(namespace, commandId) ?? table.lockingKeys(namespace, keys);
    return part !== null && this.state().remembered.find(commandId, namespace) === null
      ? part
      : null;
  }

  private get table(): TransactionTable {
    return this.state().transactions;
  }
}

const isSameEntry = (a: EntryAddress, b: EntryAddress): boolean =>
  a.partition === b.partition && a.index === b.index;
