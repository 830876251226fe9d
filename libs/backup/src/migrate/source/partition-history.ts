import { assertNotBehind, chooseReplica, lastIndexOf, lastTermOf } from './choose-log.js';
import type { Replica } from './node-directory.js';
import { SourceError } from './source-error.js';
import { readArchiveFile, type ArchiveFile } from './storage/archive-file.js';
import type { LogEntry } from './storage/encoding.js';
import type { PartitionLog } from './storage/partition-log.js';
import { readSnapshotFile, type Snapshot, type SnapshotFile } from './storage/snapshot-file.js';

/** Consecutive entries of the chosen history that one log or one archive file holds. */
interface Span {
  readonly first: number;
  readonly last: number;
  /** Yields the entries in order, beginning at or before `from`. */
  read(from: number): AsyncIterable<readonly LogEntry[]> | Iterable<readonly LogEntry[]>;
}

/**
 * The history of one partition, assembled from all directories. A node that received a snapshot has
 * a gap in its archive, so older entries may be available only from another node's archive or log.
 * If the oldest entries are in no directory, the history begins at the oldest usable snapshot.
 */
export class PartitionHistory {
  readonly node: string;
  readonly lastIndex: number;
  readonly lastTerm: number;
  private readonly chosen: Replica;
  private readonly spans: readonly Span[];
  private readonly snapshot: SnapshotFile | null;

  constructor(
    readonly partition: number,
    voters: readonly string[],
    private readonly replicas: readonly Replica[],
    private readonly warn: (warning: string) => void,
  ) {
    const chosen = chooseReplica(partition, voters, replicas);
    this.chosen = chosen;
    this.node = chosen.node;
    this.lastIndex = lastIndexOf(chosen);
    this.lastTerm = lastTermOf(chosen);
    this.spans = [chosen, ...replicas.filter((replica) => replica !== chosen)].flatMap(
      (replica) => [...logSpans(replica.log, chosen.log), ...replica.archiveFiles.map(archiveSpan)],
    );
    this.snapshot = this.findStartingSnapshot();
    for (const { node, damage } of replicas) {
      if (damage === null) continue;
      warn(`the log of ${node} is damaged (${damage}); the other nodes' logs are used instead`);
    }
  }

  get snapshotIndex(): number {
    return this.snapshot?.index ?? 0;
  }

  /** Throws if a directory shows that the history ends before a committed entry. */
  assertComplete(): void {
    for (const replica of this.replicas) assertNotBehind(this.partition, this.chosen, replica);
  }

  /** Returns the state that `restore` reads from the starting snapshot, or null if there is none. */
  restoreSnapshot<State>(restore: (snapshot: Snapshot) => State): State | null {
    const { snapshot } = this;
    if (snapshot === null) return null;
    try {
      return restore(readSnapshotFile(snapshot));
    } catch (error) {
      const message = `cannot load ${snapshot.path}: ${(error as Error).message}`;
      throw new SourceError('DAMAGED', message, { cause: error });
    }
  }

  /** Yields the entries after the starting snapshot. A damaged file is replaced by another copy. */
  async *entries(): AsyncGenerator<LogEntry> {
    const failures = new Map<Span, string>();
    let next = this.snapshotIndex + 1;
    while (next <= this.lastIndex) {
      const candidates = this.spans.filter(({ first, last }) => first <= next && next <= last);
      const span = candidates.find((candidate) => !failures.has(candidate));
      if (span === undefined) {
        const causes = candidates.map((candidate) => failures.get(candidate)).join('; ');
        throw new SourceError(
          'DAMAGED',
          `no directory has an intact copy of entry ${next} of partition ${this.partition}: ` +
            `${causes}. ${this.describeRemedies(next)}`,
        );
      }
      try {
        for await (const run of span.read(next)) {
          for (const entry of run) {
            if (entry.index !== next) continue;
            next += 1;
            yield entry;
          }
        }
        failures.set(span, 'a file ends before its last entry');
      } catch (error) {
        failures.set(span, (error as Error).message);
        this.warn((error as Error).message);
      }
    }
  }

  /** Returns the lowest index from which every entry up to the last one is available. */
  private findFirstAvailableIndex(): number {
    let first = this.lastIndex + 1;
    for (const span of [...this.spans].sort((a, b) => b.last - a.last)) {
      if (span.last >= first - 1) first = Math.min(first, span.first);
    }
    return first;
  }

  private findStartingSnapshot(): SnapshotFile | null {
    const first = this.findFirstAvailableIndex();
    if (first === 1) return null;
    const { partition, replicas } = this;
    // `METAD_ARCHIVE` removes the oldest files first. A gap after an archive file therefore suggests
    // that a file is lost, and the history before the gap must not be dropped silently.
    const beforeGap = replicas
      .flatMap(({ archiveFiles }) => archiveFiles)
      .reduce((last, file) => (file.last < first ? Math.max(last, file.last) : last), 0);
    if (beforeGap > 0) {
      throw new SourceError(
        'INCOMPLETE',
        `the archive of partition ${partition} has a gap: entries ${beforeGap + 1} to ` +
          `${first - 1} are missing. ${this.describeRemedies(first - 1)}`,
      );
    }
    const snapshot = replicas
      .flatMap(({ snapshotFiles }) => snapshotFiles)
      .filter(({ index }) => index >= first - 1 && index <= this.lastIndex)
      .sort((a, b) => a.index - b.index)
      .find((file) => this.isIntact(file));
    if (snapshot !== undefined) return snapshot;
    throw new SourceError(
      'INCOMPLETE',
      `the entries of partition ${partition} before ${first} are in no log or archive, and no ` +
        'directory has an intact snapshot that covers them. Add the directory of another node, ' +
        `or restore the files snapshots/p${partition}.*.snap`,
    );
  }

  private isIntact(snapshot: SnapshotFile): boolean {
    try {
      readSnapshotFile(snapshot);
      return true;
    } catch (error) {
      this.warn(`a snapshot cannot be used: ${(error as Error).message}`);
      return false;
    }
  }

  private describeRemedies(lostIndex: number): string {
    return (
      'Add the directory of another node, or restore the archive file. To migrate without the ' +
      `earlier history, move the files archive/p${this.partition}.* that begin at or before ` +
      `entry ${lostIndex} out of all directories`
    );
  }
}

/**
 * Returns the part of `log` that is known to belong to the chosen history, if any. An entry belongs
 * to it if it is committed, or if the same or a later entry has the same term in the chosen log.
 */
function logSpans(log: PartitionLog | null, chosen: PartitionLog | null): Span[] {
  if (log === null || chosen === null) return [];
  const committed = Math.min(log.lastIndex, Math.max(log.commitIndex, log.snapshot.index));
  let last = log.lastIndex;
  while (last > committed && log.termAt(last) !== chosen.termAt(last)) last -= 1;
  if (last < log.firstIndex) return [];
  return [{ first: log.firstIndex, last, read: (from) => log.read(from, last) }];
}

function archiveSpan(file: ArchiveFile): Span {
  return { first: file.first, last: file.last, read: () => readArchiveFile(file) };
}
