import { asLogIndex, type PartitionId } from '@metad/foundation';
import { longestContiguousLogSpanAfter, type ContiguousLogSpan } from '../span.js';
import type { BackupFolder } from './backup-folder.js';
import type { PartitionBackupPosition } from './backup-source.js';

/**
 * Number of snapshots that a backup takes of a changing partition per retention period. The backup
 * expires in steps of one snapshot, so it covers up to 125% of the period.
 */
const snapshotsPerPeriod = 4;

/**
 * Implements `--keep`: drops the part of a backup that precedes the newest snapshot that is older
 * than the retention period. Time is measured as the partition's age, which derives from monotonic
 * clocks and never runs fast, so a wrong wall clock cannot expire anything.
 *
 * The backup keeps all of partition 0, which holds no records. A range before a gap expires in the
 * same way as the others.
 */
export class BackupExpiry {
  constructor(
    private readonly folder: BackupFolder,
    private readonly keepMs: number,
  ) {}

  /** Returns true if the backup needs a newer snapshot of the partition in order to stay bounded. */
  async isSnapshotDue(partition: PartitionId, mark: PartitionBackupPosition): Promise<boolean> {
    const newest = this.folder.snapshotsOf(partition).at(-1) ?? 0;
    if (mark.age === undefined || mark.index <= newest) return false;
    const age = newest === 0 ? 0 : (await this.folder.clockOfSnapshot(partition, newest)).age;
    return mark.age - age >= this.keepMs / snapshotsPerPeriod;
  }

  /**
   * Returns the part of `span` that the backup must keep. No file is deleted here: the expired files
   * are deleted after a manifest that omits them is durable.
   */
  async unexpiredPart(
    partition: PartitionId,
    { age }: PartitionBackupPosition,
    span: ContiguousLogSpan,
  ): Promise<ContiguousLogSpan> {
    if (age === undefined) return span;
    const { folder } = this;
    for (const index of [...folder.snapshotsOf(partition)].reverse()) {
      if (index <= span.after || index > span.last) continue;
      if (age - (await folder.clockOfSnapshot(partition, index)).age < this.keepMs) continue;
      await folder.verifySnapshot(partition, index);
      return this.spanAfter(partition, index);
    }
    return span;
  }

  /** Returns true if a snapshot that follows a span is older than the retention period. */
  async hasExpired(
    partition: PartitionId,
    { age }: PartitionBackupPosition,
    { last }: ContiguousLogSpan,
  ): Promise<boolean> {
    const { folder } = this;
    const next = folder.snapshotsOf(partition).find((index) => index > last);
    if (age === undefined || next === undefined) return false;
    if (age - (await folder.clockOfSnapshot(partition, next)).age < this.keepMs) return false;
    await folder.verifySnapshot(partition, next);
    return true;
  }

  /** Returns the entries after a snapshot, and rewrites the file that also has earlier entries. */
  private async spanAfter(partition: PartitionId, index: number): Promise<ContiguousLogSpan> {
    const { folder } = this;
    const [first] = longestContiguousLogSpanAfter(folder.entriesOf(partition), index).files;
    if (first !== undefined && first.first <= index) {
      await folder.rewriteEntries(partition, asLogIndex(index + 1), first.last);
    }
    return longestContiguousLogSpanAfter(folder.entriesOf(partition), index);
  }
}
