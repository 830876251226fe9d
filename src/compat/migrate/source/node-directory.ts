import { existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type {
  ArchiveFileName,
  DirectoryStamp,
  DiskFile,
  PartitionLog,
  ReadOnlyFileSystem,
  RecoveredPartition,
  RecoveryResult,
  ReleaseCode,
  SnapshotFileName,
} from './release-code.js';
import { SourceError } from './source-error.js';

/** Size of a log segment in the first release, where the size was not configurable. */
const SEGMENT_BYTES = 64 * 1024 * 1024;
const SEGMENT_HEADER_BYTES = 64;
const RECORD_HEADER_BYTES = 36;
/** Body length of the record that begins a segment in the first release. Later releases use 16. */
const BATCH_BODY_BYTES = 12;

export type ArchiveFile = ArchiveFileName & { readonly path: string };
export type SnapshotFile = SnapshotFileName & { readonly path: string };

/** What one node stored of one partition. */
export interface Replica {
  readonly node: string;
  /** The trustworthy part of the log, or null if the node has no log of the partition. */
  readonly log: PartitionLog | null;
  /** Why the log may lack entries that the node acknowledged, or null if the log is intact. */
  readonly damage: string | null;
  readonly archiveFiles: readonly ArchiveFile[];
  readonly snapshotFiles: readonly SnapshotFile[];
}

/**
 * The data directory of one stopped node of the first release. The release's recovery code receives
 * a file system without write operations, and no lock file is created, so the directory can be on a
 * read-only volume.
 */
export class NodeDirectory {
  readonly stamp: DirectoryStamp;
  readonly warnings: string[] = [];
  private readonly logFolder: string;
  private readonly sequences: readonly number[];
  private readonly initialListing: string;
  private readonly openFiles: DiskFile[] = [];
  private readonly recovered = new Map<number, RecoveredPartition>();
  private archiveFiles = new Map<number, ArchiveFile[]>();
  private snapshotFiles = new Map<number, SnapshotFile[]>();
  /** Damage that concerns every partition. */
  private logDamage: string | null = null;
  /** Damage that may be the reason why a partition has no log in the directory. */
  private unattributedDamage: string | null = null;

  /** Checks that `path` belongs to a stopped node of the first release. `recover` reads the log. */
  constructor(
    private readonly code: ReleaseCode,
    readonly path: string,
  ) {
    this.logFolder = join(path, 'log');
    this.stamp = this.readStamp();
    this.assertStopped();
    this.sequences = this.listOwnSegments();
    this.initialListing = this.listLogFolder();
  }

  get node(): string {
    return this.stamp.node;
  }

  /** Returns the random identity with which the node registered this directory in partition 0. */
  readIdentity(): string {
    const path = join(this.path, 'identity');
    // Release 3d220426 appends lines to the identity file when it is started on the directory.
    const identity = existsSync(path) ? /^[0-9a-f]{24}$/m.exec(readFileSync(path, 'utf8')) : null;
    if (identity !== null) return identity[0];
    throw new SourceError(
      'DAMAGED',
      `${path} is missing or damaged. Restore the file from any copy of the directory, or leave ` +
        'the directory out',
    );
  }

  recover(): void {
    const { code, logFolder, sequences } = this;
    const { salt } = this.stamp;
    const fileSystem: ReadOnlyFileSystem = {
      list: () => sequences.map((sequence) => code.segmentName(sequence)),
      open: (path) => code.realFileSystem.open(path, 'read'),
    };
    const segments = new code.Segments(fileSystem, logFolder, SEGMENT_BYTES, salt);
    const reader = new code.RecordReader(segments);
    const [budget, use] = [new code.TailBudget(0), new code.SegmentUse()];
    const createLog = (id: number): PartitionLog => new code.PartitionLog(id, reader, budget, use);
    const result = code.replayInto(this.recovered, fileSystem, logFolder, salt, createLog);
    for (const { sequence, end } of result.segments) {
      const file = fileSystem.open(this.segmentPath(sequence), 'read');
      this.openFiles.push(file);
      segments.adopt({ sequence, file, end });
    }
    for (const partition of this.recovered.values()) partition.finish();
    this.assess(result);
    this.archiveFiles = this.listFiles('archive', (name) => code.archivedIn(name));
    this.snapshotFiles = this.listFiles('snapshots', (name) => code.snapshotOf(name));
  }

  replica(partition: number): Replica {
    const found = this.recovered.get(partition);
    const damage = found === undefined ? this.unattributedDamage : found.log.damage?.reason;
    return {
      node: this.node,
      log: found === undefined || found.isBeheaded ? null : found.log,
      damage: this.logDamage ?? damage ?? null,
      archiveFiles: this.archiveFiles.get(partition) ?? [],
      snapshotFiles: this.snapshotFiles.get(partition) ?? [],
    };
  }

  /** Throws if a node has started on the directory. Every start adds a log segment. */
  assertUnchanged(): void {
    this.assertStopped();
    if (this.listLogFolder() === this.initialListing) return;
    throw new SourceError(
      'NODE_RUNNING',
      `the log in ${this.path} changed while it was being read. Keep all nodes stopped, and run ` +
        'the migration again',
    );
  }

  close(): void {
    for (const file of this.openFiles.splice(0)) file.close();
  }

  private readStamp(): DirectoryStamp {
    const { code, path } = this;
    if (statSync(path, { throwIfNoEntry: false })?.isDirectory() !== true) {
      throw new SourceError('NOT_A_DATA_DIRECTORY', `${path} is not a directory`);
    }
    const { stamp, present } = code.readStamp(code.realFileSystem, path);
    if (stamp === null && present === 0 && !existsSync(this.logFolder)) {
      throw new SourceError(
        'NOT_A_DATA_DIRECTORY',
        `${path} is not the data directory of a node: it has no file metad.stamp. Name the ` +
          'directory of each node, such as data/n1',
      );
    }
    if (stamp === null) {
      throw new SourceError(
        'DAMAGED',
        `both copies of metad.stamp in ${path} are missing or damaged. Restore the file from any ` +
          'copy of the directory, or leave the directory out',
      );
    }
    if (stamp.format !== code.STAMP_FORMAT) throw laterFormatError(path);
    return stamp;
  }

  private assertStopped(): void {
    const holder = this.code.realFileSystem.holder(this.path);
    if (holder === null) return;
    throw new SourceError(
      'NODE_RUNNING',
      `${this.path} is in use by ${holder}. Stop all nodes before migrating. If that process no ` +
        `longer exists, remove ${join(this.path, 'lock')}`,
    );
  }

  private listLogFolder(): string {
    const describe = (sequence: number): string => {
      const { size, mtimeMs } = statSync(this.segmentPath(sequence));
      return `${sequence} ${size} ${mtimeMs}`;
    };
    return this.code.listSegments(this.code.realFileSystem, this.logFolder).map(describe).join();
  }

  /**
   * Lists the segments that the first release wrote. Release 3d220426 mistakes them for a damaged
   * log and appends segments of its own format, without ever serving requests.
   */
  private listOwnSegments(): number[] {
    const sequences = this.code.listSegments(this.code.realFileSystem, this.logFolder);
    const firstLater = sequences.findIndex((sequence) => this.hasLaterFormat(sequence));
    if (firstLater < 0) return sequences;
    if (firstLater === 0) throw laterFormatError(this.path);
    this.warnings.push(
      `${this.path}: a later release was started on this directory; the log segments that it ` +
        'added are ignored',
    );
    return sequences.slice(0, firstLater);
  }

  private hasLaterFormat(sequence: number): boolean {
    const { code } = this;
    const bytes = new Uint8Array(RECORD_HEADER_BYTES);
    const file = code.realFileSystem.open(this.segmentPath(sequence), 'read');
    try {
      const length = file.read(bytes, SEGMENT_HEADER_BYTES);
      const header = new code.RecordHeader();
      const seed = code.seedOf(this.stamp.salt, sequence);
      const isRecord = code.readHeader(bytes, 0, length, seed, header);
      return isRecord && header.bodyBytes !== BATCH_BODY_BYTES;
    } finally {
      file.close();
    }
  }

  /** Records the findings of recovery, and detects the losses that recovery cannot see. */
  private assess({ segments, unattributed, findings }: RecoveryResult): void {
    this.warnings.push(...findings.map((finding) => `${this.path}: ${finding}`));
    const newest = segments.at(-1);
    if (newest === undefined) {
      this.logDamage = 'the log segments are missing or empty';
    } else if (statSync(this.segmentPath(newest.sequence)).size <= SEGMENT_BYTES) {
      // The first release shortens a segment only after it has written to the next segment.
      const name = this.code.segmentName(newest.sequence);
      this.logDamage = `segment ${name} is truncated, or the segments after it are missing`;
    }
    if (unattributed !== null) this.unattributedDamage = findings.join('; ');
    else if (segments[0]?.sequence !== 1) {
      this.unattributedDamage = 'the partition is in none of the remaining log segments';
    }
  }

  private listFiles<Name extends { readonly partition: number }>(
    folder: string,
    parse: (name: string) => Name | null,
  ): Map<number, (Name & { path: string })[]> {
    const byPartition = new Map<number, (Name & { path: string })[]>();
    for (const name of this.code.realFileSystem.list(join(this.path, folder))) {
      const parsed = parse(name);
      if (parsed === null) continue;
      const files = byPartition.get(parsed.partition) ?? [];
      files.push({ ...parsed, path: join(this.path, folder, name) });
      byPartition.set(parsed.partition, files);
    }
    return byPartition;
  }

  private segmentPath(sequence: number): string {
    return join(this.logFolder, this.code.segmentName(sequence));
  }
}

export function laterFormatError(path: string): SourceError {
  return new SourceError(
    'LATER_FORMAT',
    `${path} was written by a later release than 12c62f1d and needs no migration. Start a node ` +
      'on the directory as it is',
  );
}
