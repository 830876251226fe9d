/**
 * An archive file in a backup, with its relative path and the range of entries that it contains.
 */
export interface BackupArchiveFile {
  readonly path: string;
  readonly first: number;
  readonly last: number;
  readonly bytes: number;
}

/**
 * A contiguous range of log entries that follows a snapshot or starts at the beginning of the log.
 */
export interface ContiguousLogSpan {
  /**
   * Log index of the snapshot that directly precedes this range of entries, or 0 if the range
   * starts at the beginning of the log.
   */
  readonly after: number;
  /** Index of the last log entry in the range. Equals `after` if the range is empty. */
  readonly last: number;
  /** Archive files that contain the entries, in order. Their ranges may overlap. */
  readonly files: readonly BackupArchiveFile[];
}

/**
 * Returns the longest gap-free range of log entries after index `after` that the archive files
 * cover, using as few files as possible. Of two files that end at the same entry, the shorter one is
 * used, so that a file without expired entries replaces the file from which it was cut.
 */
export function longestContiguousLogSpanAfter(
  files: readonly BackupArchiveFile[],
  after: number,
): ContiguousLogSpan {
  const taken: BackupArchiveFile[] = [];
  let last = after;
  for (;;) {
    const next = files
      .filter((file) => file.first <= last + 1 && file.last > last)
      .sort((a, b) => b.last - a.last || b.first - a.first)[0];
    if (next === undefined) return { after, last, files: taken };
    taken.push(next);
    last = next.last;
  }
}

/**
 * Returns the ranges of log entries that a restore can replay. A restore can start at the beginning
 * of the log or at any snapshot. For each of these starting points, in ascending order, the result
 * has the gap-free range of entries that follows it.
 */
export const findRestorableLogSpans = (
  files: readonly BackupArchiveFile[],
  snapshots: readonly number[],
): ContiguousLogSpan[] =>
  [0, ...snapshots]
    .sort((a, b) => a - b)
    .map((after) => longestContiguousLogSpanAfter(files, after));

/** The newest small archive files of a backup are merged only when there are at least this many. */
const joinedMin = 8;
/** Maximum size of an archive file produced by merging. */
export const archiveFileBytesMax = 64 * 1024 * 1024;

/**
 * Selects the newest archive files of a partition for merging into one file, or none if there are
 * too few. An older file is included only if it is at most twice as large as the newer files
 * together. Each entry is therefore rewritten only a few times, and frequent backups do not
 * accumulate small files.
 */
export function selectArchiveFilesToMerge({
  files,
}: Pick<ContiguousLogSpan, 'files'>): readonly BackupArchiveFile[] {
  let bytes = 0;
  let from = files.length;
  while (from > 0) {
    const next = files[from - 1] as BackupArchiveFile;
    const isLarge = from < files.length && next.bytes > 2 * bytes;
    if (isLarge || bytes + next.bytes > archiveFileBytesMax) break;
    bytes += next.bytes;
    from -= 1;
  }
  return files.length - from < joinedMin ? [] : files.slice(from);
}
