import { MetadError } from '@metad/contract';
import type { RecordBlockingKindChange, RejectedKindDeclarationChange } from '@metad/kinds/rules';

export const reportedRecordsMax = 10;

/** Counts the records that block a change of a kind, and keeps the first few. */
export class BlockingRecords {
  readonly records: RecordBlockingKindChange[] = [];
  count = 0;

  add(records: readonly RecordBlockingKindChange[], count = records.length): void {
    this.records.push(...records.slice(0, reportedRecordsMax - this.records.length));
    this.count += count;
  }

  /** Returns null if no record blocks the change. */
  toRejection(): RejectedKindDeclarationChange | null {
    const { records, count } = this;
    const reason = `${count} ${count === 1 ? 'record stands' : 'records stand'} in the way`;
    return count === 0 ? null : { reason, records, count };
  }
}

export function kindNotChangedError(
  kind: string,
  { reason, records, count }: RejectedKindDeclarationChange,
): MetadError {
  const message = `kind ${kind} was not changed: ${reason}`;
  return new MetadError('RULE_VIOLATED', message, { rule: 'records-fit', kind, records, count });
}
