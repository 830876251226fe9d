import type { CommandRequest } from '@metad/contract';
import type { ErasureScope } from '@metad/eventsourcing';
import type { CumulativeLeaderTimeMs, LogIndex, LogTime, Term } from '@metad/foundation';
import type { EntryReference, PrepareEntryPayload } from './transaction-entries.js';

/** A part that is prepared and not yet resolved. */
export interface OpenPart {
  readonly index: LogIndex;
  readonly term: Term;
  /** The home's part, or null if this is it. A part of claims can be in the home's partition. */
  readonly home: EntryReference | null;
  readonly namespace: string;
  readonly commandId: string;
  readonly command: string;
  /** The partition keys that the part locks in its namespace. */
  readonly keys: readonly string[];
  /** The generation of the partition's kinds when the part was prepared. */
  readonly kindsGeneration: number;
  /** The partition's clocks when the part was prepared. */
  readonly time: LogTime;
  readonly age: CumulativeLeaderTimeMs;
}

/** Records at the home that a transaction has committed, until all its parts have. */
export interface CommitRecord {
  /** The home's part. */
  readonly part: LogIndex;
  readonly namespace: string;
  readonly commandId: string;
  readonly decision: EntryReference;
  /** The time of the decision. */
  readonly time: LogTime;
  readonly others: readonly EntryReference[];
}

/** What the home knows about another part. Only a linearizable read may act on `aborted`. */
export type PartStatus =
  | { readonly status: 'undecided' | 'aborted' }
  | { readonly status: 'committed'; readonly decision: EntryReference };

/** A partition's transactions at its last applied entry. The view outlasts snapshot restores. */
export interface TransactionsView {
  readonly openPartCount: number;
  /** Returns the open parts, oldest first. */
  openParts(): readonly OpenPart[];
  openPart(index: LogIndex): OpenPart | null;
  /** Returns the commit records, oldest decision first. */
  commitRecords(): readonly CommitRecord[];
  commitRecord(part: LogIndex): CommitRecord | null;
  /** Returns the highest need per partition among the entries since the last `incarnation`. */
  needs(): readonly EntryReference[];
  /** Returns the status of `part`, whose transaction has the part `home` in this partition. */
  statusOf(home: LogIndex, part: Pick<EntryReference, 'partition' | 'index'>): PartStatus;

  /** Returns the open part whose commit would change a record or renew one of its leases. */
  partChanging(kind: string, namespace: string, key: string): OpenPart | null;
  /** Returns the open parts whose steps change records of a namespace, or of any if it is null. */
  partsChanging(namespace: string | null): readonly OpenPart[];
  /** Returns the open part that locks a partition key. */
  partLocking(namespace: string, partitionKey: string): OpenPart | null;

  /** Returns the part because of which the command would be `locked` if it were applied now. */
  blockerOfCommand(namespace: string, command: string, request: CommandRequest): OpenPart | null;
  blockerOfPrepare(payload: PrepareEntryPayload): OpenPart | null;
  blockerOfErasure(scope: ErasureScope): OpenPart | null;

  /**
   * Calls `listener` once, when the part is no longer open and its changes are readable, which may
   * be at once. Listeners run in the order of their registration while an entry or a snapshot is
   * applied, so they must neither throw nor propose. Returns a function that cancels the call.
   */
  whenResolved(part: LogIndex, listener: () => void): () => void;
}
