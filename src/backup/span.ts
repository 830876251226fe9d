/** A file with entries, by its path in the backup. */
export interface EntriesFile {
  readonly path: string;
  readonly first: number;
  readonly last: number;
  readonly bytes: number;
}

/** Entries without a hole, behind the state that a restore begins with. */
export interface Span {
  /** Index of a snapshot; 0: from nothing. */
  readonly after: number;
  /** The newest entry; `after` when there is none. */
  readonly last: number;
  /** What it takes, in order; they may overlap. */
  readonly files: readonly EntriesFile[];
}

/** As far as the files lead on from `after`, by as few of them as possible. */
export function spanAfter(files: readonly EntriesFile[], after: number): Span {
  const taken: EntriesFile[] = [];
  let last = after;
  for (;;) {
    const next = files
      .filter((file) => file.first <= last + 1 && file.last > last)
      .reduce<EntriesFile | null>(
        (best, file) => (file.last > (best?.last ?? 0) ? file : best),
        null,
      );
    if (next === null) return { after, last, files: taken };
    taken.push(next);
    last = next.last;
  }
}

/** One for each place that a restore can begin at, the longest history first. */
export const spansOf = (files: readonly EntriesFile[], snapshots: readonly number[]): Span[] =>
  [0, ...snapshots].sort((a, b) => a - b).map((after) => spanAfter(files, after));

/** Fewer small files than this at the end of a span are left alone. */
const joinedMin = 8;
/** No file grows beyond it by joining. */
export const fileBytesMax = 64 * 1024 * 1024;

/**
 * The newest files of a span, if they are worth joining into one: small ones beside each other, so
 * that an entry is rewritten a few times at most, and the number of files grows with the bytes.
 */
export function filesToJoin({ files }: Pick<Span, 'files'>): readonly EntriesFile[] {
  let bytes = 0;
  let from = files.length;
  while (from > 0) {
    const next = files[from - 1] as EntriesFile;
    const isLarge = from < files.length && next.bytes > 2 * bytes;
    if (isLarge || bytes + next.bytes > fileBytesMax) break;
    bytes += next.bytes;
    from -= 1;
  }
  return files.length - from < joinedMin ? [] : files.slice(from);
}
