import {
  TransferWindow,
  type TransferPiece,
  asLogIndex,
  type Clock,
  type LogIndex,
  type PartitionId,
} from '@metad/foundation';
import { readEntryTime } from '@metad/state-machine';
import { SnapshotCorruption, type Entry, type StoredSnapshot } from '@metad/raft';
import { BackupFault, type BackedUpPartition, type EarlierRange } from '../manifest.js';
import { findBackedUpLogRange } from '../read/history.js';
import { findLayoutChangeTime } from '../read/layout-change-time.js';
import { entriesUpTo } from '../read/stores.js';
import type { BackupExpiry } from './backup-expiry.js';
import { backupSnapshotPath, type BackupFolder } from './backup-folder.js';
import type { BackupSource, PartitionBackupPosition } from './backup-source.js';
import { selectSnapshotsToKeep } from './kept-snapshots.js';
import {
  archiveFileBytesMax,
  findRestorableLogSpans,
  selectArchiveFilesToMerge,
  longestContiguousLogSpanAfter,
  type ContiguousLogSpan,
} from '../span.js';

export interface CopiedPartition {
  readonly about: BackedUpPartition;
  /** Index of the snapshot at which the latest range begins, or 0 if it has the whole log. */
  readonly after: number;
  /**
   * True if the cluster had deleted entries that the backup lacked, so that the backup of the
   * partition begins again at a snapshot.
   */
  readonly hasRestarted: boolean;
  /** Paths of all backup files that belong to the partition. */
  readonly files: readonly string[];
}

export interface PartitionCopyOptions {
  readonly source: BackupSource;
  readonly clock: Clock;
  /**
   * If false, the first backup of a partition starts at the partition's latest snapshot and omits
   * the earlier log entries.
   */
  readonly withHistory?: boolean;
  /**
   * Minimum number of log entries between two snapshots in a backup. The backup copies a node's
   * snapshot only if it is at least this far ahead of the last snapshot copied. For large
   * snapshots, the required distance grows with the snapshot's size.
   */
  readonly snapshotEntries?: number;
  /** Limits the backup to a retention period. Without it, the backup keeps everything. */
  readonly expiry: BackupExpiry | null;
  readonly onEntries: (count: number) => void;
}

/**
 * Maximum number of attempts to copy one partition into a backup. A new attempt is needed when the
 * node deletes a snapshot or compacts its log while the backup is reading it.
 */
const attemptsMax = 5;
/**
 * Number of attempts that may begin at the node's base. The entries after the base are the first to
 * be trimmed, so later attempts begin at the latest snapshot.
 */
const attemptsFromBaseMax = 2;
/**
 * Ratio of pause time to read time during a backup. The backup pauses between reads so that the
 * node has time to serve commands. A busy node answers more slowly and therefore gets longer
 * pauses.
 */
const pauseShare = 2;
/**
 * Minimum length of a pause between backup reads. Shorter pauses are added up and taken together
 * once their sum reaches this length.
 */
const pauseMsMin = 20;
const pauseMsMax = 100;
/** The usual size of a node's reply with entries or snapshot chunks. */
const replyBytesUsual = 256 * 1024;
/**
 * Default minimum number of log entries between two snapshots in a backup. A closer snapshot is not
 * worth copying, because replaying the entries is faster than fetching the snapshot.
 */
const snapshotEntriesUsual = 200_000;
/**
 * Limits how often large snapshots are backed up. A snapshot of N bytes is copied only if at least
 * N / 512 log entries have been written since the previous backed-up snapshot. That many entries
 * take about half as much space as the snapshot.
 */
const snapshotBytesPerEntry = 512;

/** Consecutive chunks of a snapshot, of which the first has the number `first`. */
interface ChunkRun {
  readonly first: number;
  readonly chunks: readonly Uint8Array[];
}

/**
 * Thrown when a node deletes log entries or a snapshot before the backup has finished reading them.
 */
class SourceDataDeleted extends Error {}

const isSourceDataDeleted = (fault: unknown): boolean =>
  fault instanceof SourceDataDeleted || fault instanceof SnapshotCorruption;

function rethrowUnlessDeleted(fault: unknown): void {
  if (!isSourceDataDeleted(fault)) throw fault;
}

/**
 * Copies a partition's new entries and snapshots from the cluster into the backup directory.
 *
 * Copying decodes only an entry's type, timestamp and needs, a change of the layout, and the clock
 * and needs in a snapshot's header. Later formats must keep these in place.
 */
export class PartitionCopier {
  private readonly entryWindow: TransferWindow;
  private owedMs = 0;

  constructor(
    private readonly folder: BackupFolder,
    private readonly options: PartitionCopyOptions,
  ) {
    this.entryWindow = new TransferWindow(options.clock);
  }

  /**
   * Copies a partition into the backup. `first` is the log position that the first attempt copies
   * up to. If the cluster deletes the required data during the copy, the next attempt copies up to
   * the partition's current position instead. Throws `BackupFault` if the cluster keeps deleting
   * entries faster than the backup reads them.
   */
  async run(partition: PartitionId, first: PartitionBackupPosition): Promise<CopiedPartition> {
    for (let attempt = 1; attempt <= attemptsMax; attempt += 1) {
      try {
        const mark = attempt === 1 ? first : await this.options.source.mark(partition);
        const usesBase = this.options.withHistory !== false && attempt <= attemptsFromBaseMax;
        const copied = await this.reach(partition, usesBase ? mark : { ...mark, base: null });
        const kept = (await this.options.expiry?.unexpiredPart(partition, mark, copied)) ?? copied;
        const described = await this.describe(partition, mark, await this.join(partition, kept));
        const { earlier, files } = await this.keepEarlierRanges(partition, mark, copied.after);
        return {
          ...described,
          about: { ...described.about, ...(earlier.length > 0 && { earlier }) },
          files: [...files, ...described.files],
          hasRestarted: copied.after > (this.previousRanges(partition).at(-1)?.after ?? Infinity),
        };
      } catch (fault) {
        rethrowUnlessDeleted(fault);
      }
    }
    const message = `partition ${partition}: the cluster deleted log entries faster than the backup could read them`;
    throw new BackupFault(message, { code: 'BACKUP_INCOMPLETE' });
  }

  /**
   * Copies the log entries and snapshots that the backup lacks. Returns the longest gap-free range
   * of backed-up entries that reaches the target log position `mark`.
   */
  private async reach(
    partition: PartitionId,
    mark: PartitionBackupPosition,
  ): Promise<ContiguousLogSpan> {
    const { folder } = this;
    const { snapshot, index: to } = mark;
    const isHeld = (index: number): boolean => folder.snapshotsOf(partition).includes(index);
    if (snapshot !== null && !isHeld(snapshot.meta.index)) {
      // It is not an error if the node deletes this snapshot during the copy. The backup needs the
      // snapshot only if the earlier log entries are no longer available.
      const isWanted = await this.isWorthCopying(partition, mark, snapshot);
      if (isWanted) await this.takeSnapshot(partition, snapshot).catch(rethrowUnlessDeleted);
    }
    for (const after of this.startingPoints(partition, mark)) {
      const { last } = longestContiguousLogSpanAfter(folder.entriesOf(partition), after);
      const start = [mark.base, snapshot].find((one) => one?.meta.index === after);
      if (start && !isHeld(after)) {
        if (last < to && (await this.read(partition, last + 1, to)).length === 0) continue;
        await this.takeSnapshot(partition, start);
      }
      if (last < to && !(await this.takeEntries(partition, last + 1, to))) continue;
      return longestContiguousLogSpanAfter(folder.entriesOf(partition), after);
    }
    throw new SourceDataDeleted();
  }

  /**
   * Returns the log indexes after which the backup of a partition may begin, best first. Each
   * is 0, or the index of a snapshot in the backup or on the node.
   */
  private startingPoints(
    partition: PartitionId,
    { snapshot, base, horizon = 0 }: PartitionBackupPosition,
  ): readonly number[] {
    const { folder, options } = this;
    const previousLast = this.previous(partition)?.last ?? 0;
    const points = new Set(folder.snapshotsOf(partition));
    const offered = [base, snapshot].flatMap((one) => (one ? [one.meta.index] : []));
    for (const index of offered) if (index > previousLast) points.add(index);
    // A slow node may still have entries that precede the horizon, including erased values. A new
    // backup does not copy them.
    const isTrimmed = base ? base.meta.index <= horizon : false;
    const latestStart = this.previousRanges(partition).at(-1)?.after ?? 0;
    const wantsWholeLog = latestStart === 0 && options.withHistory !== false && !isTrimmed;
    const hasFirstEntry = folder.entriesOf(partition).some(({ first }) => first === 1);
    if (wantsWholeLog || hasFirstEntry || points.size + offered.length === 0) points.add(0);
    // A gap is never filled later, for the same reason.
    for (const point of points) if (point < latestStart) points.delete(point);
    // An earlier snapshot of the node would bring expired entries back into the backup. It is the
    // last resort, for a backup that has lost files.
    return [...new Set([...[...points].sort((a, b) => a - b), ...offered])];
  }

  private previous(partition: PartitionId): BackedUpPartition | undefined {
    return this.folder.last?.partitions.find((known) => known.partition === partition);
  }

  /** Returns all ranges of a partition in the previous manifest, oldest first. */
  private previousRanges(partition: PartitionId): readonly EarlierRange[] {
    const previous = this.previous(partition);
    if (previous === undefined || this.folder.last === null) return [];
    const { after, last } = findBackedUpLogRange(this.folder.last, partition);
    return [
      ...(previous.earlier ?? []),
      { after, last, from: previous.from, until: previous.until },
    ];
  }

  /**
   * Returns the unexpired ranges that end before the index `start`, and their files. If a range has
   * lost files, the parts that can still be restored are kept.
   */
  private async keepEarlierRanges(
    partition: PartitionId,
    mark: PartitionBackupPosition,
    start: number,
  ): Promise<{ earlier: EarlierRange[]; files: string[] }> {
    const { folder } = this;
    const { expiry } = this.options;
    const ranges = this.previousRanges(partition);
    const snapshots = folder.snapshotsOf(partition);
    const earlier: EarlierRange[] = [];
    const files: string[] = [];
    let covered = -1;
    for (const whole of findRestorableLogSpans(folder.entriesOf(partition), snapshots)) {
      const range = ranges.find(({ after, last }) => after <= whole.after && whole.after <= last);
      if (range === undefined || whole.after <= covered || whole.after >= start) continue;
      covered = whole.last;
      if (await expiry?.hasExpired(partition, mark, whole)) continue;
      const span = (await expiry?.unexpiredPart(partition, mark, whole)) ?? whole;
      const { after, last } = span;
      const from = await this.earliestRestorableTime(partition, span, range);
      const until =
        last >= range.last
          ? Date.parse(range.until)
          : await this.latestCompleteTime(partition, span);
      if (from === null || until === null) continue;
      earlier.push({
        after,
        last,
        from: new Date(from).toISOString(),
        until: new Date(until).toISOString(),
      });
      const held = snapshots.filter((index) => index >= after && index <= last);
      files.push(
        ...span.files.map(({ path }) => path),
        ...held.map((index) => backupSnapshotPath(partition, index)),
      );
    }
    return { earlier, files };
  }

  /** Returns the time just before a span's last command, whose timestamp a lost entry may share. */
  private async latestCompleteTime(
    partition: PartitionId,
    { after, last }: ContiguousLogSpan,
  ): Promise<number | null> {
    if (after === last) return null;
    let time: number | null = null;
    for await (const run of this.folder.archive.read(partition, asLogIndex(after + 1))) {
      const stamped = run.findLast(({ kind }) => kind === 'command');
      if (stamped !== undefined) time = readEntryTime(stamped.data) - 1;
      if (run.at(-1)?.index === last) break;
    }
    return time;
  }

  private async isWorthCopying(
    partition: PartitionId,
    mark: PartitionBackupPosition,
    { meta, bytes }: StoredSnapshot,
  ): Promise<boolean> {
    const newest = this.folder.snapshotsOf(partition).at(-1);
    if (newest === undefined) return true;
    const { expiry, snapshotEntries = snapshotEntriesUsual } = this.options;
    if (expiry !== null && mark.age !== undefined) {
      return meta.index > newest && expiry.isSnapshotDue(partition, mark);
    }
    return meta.index - newest >= Math.max(snapshotEntries, bytes / snapshotBytesPerEntry);
  }

  /**
   * Copies a range of log entries into the backup. Returns false if no node has the first entry of
   * the range.
   */
  private async takeEntries(partition: PartitionId, from: number, to: number): Promise<boolean> {
    const reading = { next: from, run: await this.read(partition, from, to) };
    if (reading.run.length === 0) return false;
    while (reading.run.length > 0) {
      await this.folder.archive.write(partition, this.readOneFile(partition, reading, to));
    }
    if (reading.next <= to) throw new SourceDataDeleted();
    return true;
  }

  private async *readOneFile(
    partition: PartitionId,
    reading: { next: number; run: readonly Entry[] },
    to: number,
  ): AsyncGenerator<readonly Entry[]> {
    for (let bytes = 0; reading.run.length > 0 && bytes < archiveFileBytesMax;) {
      const { run } = reading;
      yield run;
      this.options.onEntries(run.length);
      for (const { data } of run) bytes += data.length;
      reading.next += run.length;
      reading.run = reading.next > to ? [] : await this.read(partition, reading.next, to);
    }
  }

  private async read(partition: PartitionId, from: number, to: number): Promise<readonly Entry[]> {
    const request = this.paced((source) => source.entries(partition, asLogIndex(from)));
    const run = await this.entryWindow.send(request);
    if (run.every(({ index }, at) => index === from + at)) return run.slice(0, to - from + 1);
    const message = `partition ${partition}: the backup requested consecutive log entries starting at index ${from}, but the node returned other entries`;
    throw new BackupFault(message, { code: 'BACKUP_INCOMPLETE' });
  }

  private async takeSnapshot(partition: PartitionId, snapshot: StoredSnapshot): Promise<void> {
    const receipt = await this.folder.snapshots.receive(partition, snapshot);
    try {
      let at = receipt.held;
      for await (const bytes of this.readChunks(partition, snapshot, at))
        await receipt.put(at++, bytes);
      await receipt.finish();
    } catch (fault) {
      await receipt.abandon(!isSourceDataDeleted(fault));
      throw fault;
    }
  }

  /**
   * Yields a snapshot's chunks from `start` on. The node decides how many chunks a reply has, so the
   * requests that are sent ahead assume as many as in the last reply. Any gap is filled afterwards.
   */
  private async *readChunks(
    partition: PartitionId,
    { meta, chunks: count }: StoredSnapshot,
    start: number,
  ): AsyncGenerator<Uint8Array> {
    // Each partition may come from another node, so the measurements of other copies do not apply.
    const window = new TransferWindow(this.options.clock);
    let [next, stride] = [start, 1];
    const request = (first: number) =>
      this.paced(async (source) => ({
        first,
        chunks: await source.chunks(partition, meta.index, first),
      }));
    function* requests() {
      for (let first = start; first < count; first = Math.max(first + stride, next))
        yield request(first);
    }
    function take({ first, chunks }: ChunkRun): Uint8Array[] {
      if (chunks.length === 0) throw new SourceDataDeleted();
      const unseen = chunks.slice(next - first);
      [next, stride] = [next + unseen.length, chunks.length];
      return unseen;
    }
    for await (const reply of window.pipeline(requests())) {
      while (next < reply.first) yield* take(await window.send(request(next)));
      yield* take(reply);
    }
    while (next < count) yield* take(await window.send(request(next)));
  }

  private async join(partition: PartitionId, span: ContiguousLogSpan): Promise<ContiguousLogSpan> {
    const files = selectArchiveFilesToMerge(span);
    const [first, last] = [files[0], files.at(-1)];
    if (first === undefined || last === undefined) return span;
    await this.folder.rewriteEntries(partition, asLogIndex(first.first), last.last);
    return longestContiguousLogSpanAfter(this.folder.entriesOf(partition), span.after);
  }

  private async describe(
    partition: PartitionId,
    { time, age }: PartitionBackupPosition,
    span: ContiguousLogSpan,
  ): Promise<Omit<CopiedPartition, 'hasRestarted'>> {
    const { after, last, files } = span;
    const began = await this.earliestRestorableTime(
      partition,
      span,
      this.previousRanges(partition).findLast((range) => range.after <= after),
    );
    const from = new Date(Math.min(began ?? time, time)).toISOString();
    const held = this.folder.snapshotsOf(partition);
    // Snapshots that expire are spaced by time, and each one is needed as a later starting point.
    const snapshots =
      this.options.expiry !== null && age !== undefined
        ? held.filter((index) => index >= after)
        : selectSnapshotsToKeep(held, after);
    return {
      after,
      about: { partition, last, from, until: new Date(time).toISOString() },
      files: [
        ...files.map(({ path }) => path),
        ...snapshots.map((index) => backupSnapshotPath(partition, index)),
      ],
    };
  }

  /** Returns the earliest time to which a span can be restored, or null if it has no timestamp. */
  private async earliestRestorableTime(
    partition: PartitionId,
    { after, last }: ContiguousLogSpan,
    previous: EarlierRange | undefined,
  ): Promise<number | null> {
    if (after === 0 || partition === 0) {
      if (previous?.after === after) return Date.parse(previous.from);
      if (after === last) return null;
      const first = asLogIndex(after + 1);
      // The other logs have only the latest layout, even if their entries have earlier times.
      const changedAt =
        partition === 0
          ? await findLayoutChangeTime(
              entriesUpTo(this.folder.archive.read(partition, first), last),
            )
          : null;
      return changedAt ?? this.firstStamp(partition, first, last);
    }
    // A leader's clock may have been behind when the snapshot's last entry was written. The time
    // range must not grow backward for that reason.
    const { time } = await this.folder.clockOfSnapshot(partition, after);
    return Math.max(time, previous === undefined ? 0 : Date.parse(previous.from));
  }

  private async firstStamp(
    partition: PartitionId,
    from: LogIndex,
    last: number,
  ): Promise<number | null> {
    for await (const run of this.folder.archive.read(partition, from)) {
      const stamped = run.find(({ kind }) => kind === 'command');
      if (stamped !== undefined) return readEntryTime(stamped.data);
      if (run.at(-1)?.index === last) break;
    }
    return null;
  }

  private paced<Reply>(ask: (source: BackupSource) => Promise<Reply>): TransferPiece<Reply> {
    const pauseMs = (tookMs: number): number => {
      this.owedMs += tookMs * pauseShare;
      if (this.owedMs < pauseMsMin) return 0;
      const ms = Math.min(pauseMsMax, this.owedMs);
      this.owedMs = 0;
      return ms;
    };
    return { bytes: replyBytesUsual, send: () => ask(this.options.source), pauseMs };
  }
}
