import type { AppliedEntry, RecordChange, StoredRecord } from '@metad/eventsourcing';
import { buildRecordPredicate, keyFieldsOf } from '../index.js';
import {
  changeMatchesFilter,
  kindMatchesFilter,
  recordMatchesFilter,
  type WatchFilter,
} from './watch-filter.js';

type RecordAddress = Pick<StoredRecord, 'namespace' | 'kind' | 'key'>;

/** Tells which history of a partition has been erased. */
export interface ErasedHistory {
  /** Returns true if the record or its namespace was erased after the log entry `index`. */
  covers(record: RecordAddress, index: number): boolean;
}

/**
 * Selects what one watch, or one page of `Catchup`, receives from the past of the log. The log keeps
 * erased values until the horizon passes them, so their changes are omitted here.
 *
 * The consumer may have received a record before it was erased. The record's deletion is therefore
 * delivered without values, unless this selector has itself omitted the record's creation.
 */
export class ChangeSelector {
  /** The erased records whose creation was omitted, and whose deletion has not been reached yet. */
  private readonly unseen = new Set<string>();

  constructor(private readonly filter: WatchFilter) {}

  /** Returns true if a record of the base at log index `index` is delivered. */
  selectsBaseRecord(record: StoredRecord, index: number, erased: ErasedHistory): boolean {
    if (!this.matchesAddress(record)) return false;
    if (!erased.covers(record, index)) return recordMatchesFilter(this.filter, record);
    this.unseen.add(nameOf(record));
    return false;
  }

  /** Returns the changes of an entry that are delivered. Entries must be passed in log order. */
  select({ index, changes }: AppliedEntry, erased: ErasedHistory): RecordChange[] {
    return changes.flatMap((change) => {
      if (!this.matchesAddress(change)) return [];
      if (erased.covers(change, index)) return this.replaceErased(change) ?? [];
      return changeMatchesFilter(this.filter, change) ? change : [];
    });
  }

  private matchesAddress({ namespace, kind, key }: RecordAddress): boolean {
    const { filter } = this;
    return (
      (filter.namespace ?? namespace) === namespace &&
      (filter.id ?? key) === key &&
      kindMatchesFilter(filter, kind)
    );
  }

  /**
   * Only the conditions on key fields are tested. The others would reveal the erased values, and would
   * hide the deletion of a record that an omitted change has taken out of the filter.
   */
  private replaceErased(change: RecordChange): RecordChange | null {
    const { before, after } = change;
    if (before === null) {
      if (after !== null) this.unseen.add(nameOf(change));
      return null;
    }
    if (after !== null || this.unseen.delete(nameOf(change))) return null;
    const { filter } = this;
    if (filter.tests?.has(change.kind) === false) return null;
    const declaration = filter.declarationOf(change.kind);
    const value = (declaration && keyFieldsOf(declaration, change.key)) ?? {};
    const bare = { ...before, value, ownership: null, lease: null };
    const conditions = Object.entries(filter.fields).filter(([name]) => Object.hasOwn(value, name));
    if (declaration && !buildRecordPredicate(declaration, Object.fromEntries(conditions))(bare))
      return null;
    return withoutValues(change, bare);
  }
}

const nameOf = ({ namespace, kind, key }: RecordAddress): string => `${namespace} ${kind} ${key}`;

/** The name of a declared event stays, because handlers select their events by it. */
function withoutValues(deletion: RecordChange, before: StoredRecord): RecordChange {
  const { type, kind, namespace, key, version, origin: { intent, cause } = {} } = deletion;
  const origin = { ...(intent && { intent: { ...intent, input: {} } }), ...(cause && { cause }) };
  const contents = { data: before.value, before, after: null, isErased: true } as const;
  return { type, kind, namespace, key, version, ...contents, ...((intent ?? cause) && { origin }) };
}
