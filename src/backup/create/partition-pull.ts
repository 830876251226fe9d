import { delay, logIndex, type Clock, type LogIndex, type PartitionId } from '@metad/foundation';
import { decodeEntry } from '@metad/state-machine';
import { SnapshotCorruption, type Entry, type StoredSnapshot } from '@metad/raft';
import { BackupFault, type BackedUpPartition } from '../manifest.js';
import { snapshotPath, type BackupFolder } from './backup-folder.js';
import type { BackupSource, PartitionMark } from './backup-source.js';
import { keptSnapshots } from './kept-snapshots.js';
import { fileBytesMax, filesToJoin, spanAfter, spansOf, type Span } from '../span.js';

export interface PulledPartition {
  readonly about: BackedUpPartition;
  /** From its first entry on. */
  readonly isWhole: boolean;
  /** Paths of all that belongs to it. */
  readonly files: readonly string[];
}

export interface PullOptions {
  readonly source: BackupSource;
  readonly clock: Clock;
  /** False: a partition that is new to the folder begins at its snapshot. */
  readonly withHistory?: boolean;
  /** So many entries after a snapshot the next one is worth fetching, if it is small. */
  readonly snapshotEntries?: number;
  readonly onEntries: (count: number) => void;
}

/** Snapshots are pruned and entries compacted while they are read: then all is looked at again. */
const attemptsMax = 5;
/**
 * The node has commands to serve: it has pauses of so many times as long as what was read took,
 * which are longer the more it has to do.
 */
const pauseShare = 2;
/** Shorter ones are saved up. */
const pauseMsMin = 20;
const pauseMsMax = 100;
/** Sooner, entries are replayed faster than a newer snapshot is fetched. */
const snapshotEntriesUsual = 200_000;
/** And a large one is fetched after entries that weigh about half as much. */
const snapshotBytesPerEntry = 512;

/** What was to be read is no longer there. */
class Moved extends Error {}

const isMoved = (fault: unknown): boolean =>
  fault instanceof Moved || fault instanceof SnapshotCorruption;

function unlessMoved(fault: unknown): void {
  if (!isMoved(fault)) throw fault;
}

/** Brings what a folder has of a partition up to what the cluster has. */
export class PartitionPull {
  private owedMs = 0;

  constructor(
    private readonly folder: BackupFolder,
    private readonly options: PullOptions,
  ) {}

  /**
   * Up to `first`, or a later mark if that has left the cluster meanwhile. Throws `BackupFault`
   * when the cluster drops entries faster than they are read.
   */
  async run(partition: PartitionId, first: PartitionMark): Promise<PulledPartition> {
    for (let attempt = 1; attempt <= attemptsMax; attempt += 1) {
      try {
        const mark = attempt === 1 ? first : await this.options.source.mark(partition);
        const span = await this.join(partition, await this.reach(partition, mark));
        return await this.describe(partition, mark, span);
      } catch (fault) {
        unlessMoved(fault);
      }
    }
    const message = `partition ${partition}: entries left the cluster faster than they were read`;
    throw new BackupFault(message, { code: 'BACKUP_INCOMPLETE' });
  }

  /** Fetches what is missing; returns the longest history that leads up to the mark. */
  private async reach(partition: PartitionId, mark: PartitionMark): Promise<Span> {
    const { snapshot } = mark;
    const isHeld = (): boolean =>
      snapshot === null || this.folder.snapshotsOf(partition).includes(snapshot.meta.index);
    if (snapshot !== null && !isHeld() && this.isWorthIt(partition, snapshot)) {
      // One that is pruned meanwhile is missed only where the history does not go back far enough.
      await this.takeSnapshot(partition, snapshot).catch(unlessMoved);
    }
    const span = await this.goOn(partition, mark.index);
    if (span !== null) return span;
    // What follows on the folder's entries is nowhere any more.
    if (snapshot !== null && !isHeld()) await this.takeSnapshot(partition, snapshot);
    const anew = await this.goOn(partition, mark.index);
    if (anew === null) throw new Moved();
    return anew;
  }

  private isWorthIt(partition: PartitionId, { meta, bytes }: StoredSnapshot): boolean {
    const newest = this.folder.snapshotsOf(partition).at(-1);
    if (newest === undefined) return true;
    const { snapshotEntries = snapshotEntriesUsual } = this.options;
    return meta.index - newest >= Math.max(snapshotEntries, bytes / snapshotBytesPerEntry);
  }

  private async goOn(partition: PartitionId, to: number): Promise<Span | null> {
    const { folder, options } = this;
    const isNew = !(folder.last?.partitions ?? []).some((known) => known.partition === partition);
    const spans = spansOf(folder.entriesOf(partition), folder.snapshotsOf(partition));
    for (const { after, last } of spans) {
      const isBegun = after > 0 || last > 0 || spans.length === 1;
      if (!isBegun && !(isNew && options.withHistory !== false)) continue;
      if (last < to && !(await this.takeEntries(partition, last + 1, to))) continue;
      return spanAfter(folder.entriesOf(partition), after);
    }
    return null;
  }

  /** False when nobody has the first of them. */
  private async takeEntries(partition: PartitionId, from: number, to: number): Promise<boolean> {
    const reading = { next: from, run: await this.read(partition, from, to) };
    if (reading.run.length === 0) return false;
    while (reading.run.length > 0) {
      await this.folder.archive.write(partition, this.fileful(partition, reading, to));
    }
    if (reading.next <= to) throw new Moved();
    return true;
  }

  private async *fileful(
    partition: PartitionId,
    reading: { next: number; run: readonly Entry[] },
    to: number,
  ): AsyncGenerator<readonly Entry[]> {
    for (let bytes = 0; reading.run.length > 0 && bytes < fileBytesMax;) {
      const { run } = reading;
      yield run;
      this.options.onEntries(run.length);
      for (const { data } of run) bytes += data.length;
      reading.next += run.length;
      reading.run = reading.next > to ? [] : await this.read(partition, reading.next, to);
    }
  }

  private async read(partition: PartitionId, from: number, to: number): Promise<readonly Entry[]> {
    const run = await this.paced((source) => source.entries(partition, logIndex(from)));
    if (run.every(({ index }, at) => index === from + at)) return run.slice(0, to - from + 1);
    const message = `partition ${partition}: other entries came than those from ${from} on`;
    throw new BackupFault(message, { code: 'BACKUP_INCOMPLETE' });
  }

  private async takeSnapshot(partition: PartitionId, snapshot: StoredSnapshot): Promise<void> {
    const receipt = await this.folder.snapshots.receive(partition, snapshot);
    try {
      for (let at = receipt.held; at < snapshot.chunks;) {
        const { index } = snapshot.meta;
        const chunks = await this.paced((source) => source.chunks(partition, index, at));
        if (chunks.length === 0) throw new Moved();
        for (const bytes of chunks) await receipt.put(at++, bytes);
      }
      await receipt.finish();
    } catch (fault) {
      await receipt.abandon(!isMoved(fault));
      throw fault;
    }
  }

  private async join(partition: PartitionId, span: Span): Promise<Span> {
    const { archive } = this.folder;
    const files = filesToJoin(span);
    const [first, last] = [files[0], files.at(-1)];
    if (first === undefined || last === undefined) return span;
    await archive.write(partition, upTo(archive.read(partition, logIndex(first.first)), last.last));
    return spanAfter(this.folder.entriesOf(partition), span.after);
  }

  private async describe(
    partition: PartitionId,
    { time }: PartitionMark,
    { after, last, files }: Span,
  ): Promise<PulledPartition> {
    const began = files.length === 0 ? null : await this.firstStamp(partition, logIndex(after + 1));
    const from = new Date(Math.min(began ?? time, time)).toISOString();
    const snapshots = keptSnapshots(this.folder.snapshotsOf(partition), after);
    return {
      isWhole: after === 0,
      about: { partition, last, from, until: new Date(time).toISOString() },
      files: [
        ...files.map(({ path }) => path),
        ...snapshots.map((index) => snapshotPath(partition, index)),
      ],
    };
  }

  private async firstStamp(partition: PartitionId, from: LogIndex): Promise<number | null> {
    for await (const run of this.folder.archive.read(partition, from)) {
      const stamped = run.find(({ kind }) => kind === 'command');
      if (stamped !== undefined) return decodeEntry(stamped.data, false).time;
    }
    return null;
  }

  private async paced<Piece>(ask: (source: BackupSource) => Promise<Piece>): Promise<Piece> {
    const { source, clock } = this.options;
    const askedAt = clock.monotonic();
    const piece = await ask(source);
    this.owedMs += (clock.monotonic() - askedAt) * pauseShare;
    if (this.owedMs < pauseMsMin) return piece;
    const pauseMs = Math.min(pauseMsMax, this.owedMs);
    this.owedMs = 0;
    await delay(clock, pauseMs);
    return piece;
  }
}

async function* upTo(
  runs: AsyncIterable<readonly Entry[]>,
  last: number,
): AsyncGenerator<readonly Entry[]> {
  for await (const run of runs) {
    const wanted = run.filter(({ index }) => index <= last);
    if (wanted.length > 0) yield wanted;
    if (wanted.length < run.length || wanted.at(-1)?.index === last) return;
  }
}
