import { existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { parseArchiveFileName, parseSnapshotFileName, realFileSystem } from '@metad/raft';
import { SourceError } from './source-error.js';
import type { ArchiveFile } from './storage/archive-file.js';
import { readStamps, STAMP_FORMAT, type DirectoryStamp } from './storage/directory-stamp.js';
import { LogFolder } from './storage/log-folder.js';
import { LogRecovery } from './storage/log-recovery.js';
import type { PartitionLog } from './storage/partition-log.js';
import { segmentName } from './storage/segment.js';
import type { SnapshotFile } from './storage/snapshot-file.js';

/** Size of a log segment in release 0.1, where the size was not configurable. */
const SEGMENT_BYTES = 64 * 1024 * 1024;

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
 * The data directory of one stopped node of release 0.1. Nothing is written, not even a lock file,
 * so the directory can be on a read-only volume.
 */
export class NodeDirectory {
  readonly stamp: DirectoryStamp;
  readonly warnings: string[] = [];
  private readonly logFolder: LogFolder;
  private readonly sequences: readonly number[];
  private readonly initialListing: string;
  private logs = new Map<number, PartitionLog>();
  private archiveFiles = new Map<number, ArchiveFile[]>();
  private snapshotFiles = new Map<number, SnapshotFile[]>();
  /** Damage that concerns every partition. */
  private logDamage: string | null = null;
  /** Damage that may be the reason why a partition has no log in the directory. */
  private unattributedDamage: string | null = null;

  /** Checks that `path` belongs to a stopped node of release 0.1. `recover` reads the log. */
  constructor(readonly path: string) {
    this.stamp = this.readStamp();
    this.logFolder = new LogFolder(join(path, 'log'), this.stamp.salt);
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
    // Release 0.2 appends lines to the identity file when it is started on the directory.
    const identity = existsSync(path) ? /^[0-9a-f]{24}$/m.exec(readFileSync(path, 'utf8')) : null;
    if (identity !== null) return identity[0];
    throw new SourceError(
      'DAMAGED',
      `${path} is missing or damaged. Restore the file from any copy of the directory, or leave ` +
        'the directory out',
    );
  }

  recover(): void {
    const recovery = new LogRecovery(this.logFolder);
    recovery.run(this.sequences);
    this.logs = recovery.logs;
    this.assess(recovery);
    this.archiveFiles = this.listFiles('archive', parseArchiveFileName);
    this.snapshotFiles = this.listFiles('snapshots', parseSnapshotFileName);
  }

  replica(partition: number): Replica {
    const log = this.logs.get(partition);
    const damage = log === undefined ? this.unattributedDamage : log.damage;
    return {
      node: this.node,
      log: log?.hasCheckpoint ? log : null,
      damage: this.logDamage ?? damage,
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
    this.logFolder.close();
  }

  private readStamp(): DirectoryStamp {
    const { path } = this;
    if (statSync(path, { throwIfNoEntry: false })?.isDirectory() !== true) {
      throw new SourceError('NOT_A_DATA_DIRECTORY', `${path} is not a directory`);
    }
    const copies = readStamps(path);
    if (copies.length === 0 && !existsSync(join(path, 'log'))) {
      throw new SourceError(
        'NOT_A_DATA_DIRECTORY',
        `${path} is not the data directory of a node: it has no file metad.stamp. Name the ` +
          'directory of each node, such as data/n1',
      );
    }
    const stamp = copies.find((copy) => copy !== null);
    if (stamp === undefined) {
      throw new SourceError(
        'DAMAGED',
        `both copies of metad.stamp in ${path} are missing or damaged. Restore the file from any ` +
          'copy of the directory, or leave the directory out',
      );
    }
    if (stamp.format !== STAMP_FORMAT) throw laterFormatError(path);
    return stamp;
  }

  private assertStopped(): void {
    const holder = realFileSystem.holder(this.path);
    if (holder === null) return;
    throw new SourceError(
      'NODE_RUNNING',
      `${this.path} is in use by ${holder}. Stop all nodes before migrating. If that process no ` +
        `longer exists, remove ${join(this.path, 'lock')}`,
    );
  }

  private listLogFolder(): string {
    const describe = (sequence: number): string => {
      const { size, mtimeMs } = statSync(this.logFolder.pathOf(sequence));
      return `${sequence} ${size} ${mtimeMs}`;
    };
    return this.logFolder.listSegments().map(describe).join();
  }

  /**
   * Lists the segments that release 0.1 wrote. Release 0.2 mistakes them for a damaged
   * log and appends segments of its own format, without ever serving requests.
   */
  private listOwnSegments(): number[] {
    const sequences = this.logFolder.listSegments();
    const starts = sequences.map((sequence) => this.logFolder.readSegmentStart(sequence));
    const firstLater = starts.findIndex(
      (start) => start.hasLaterBatchFormat || start.hasLaterVersion,
    );
    if (firstLater < 0) return sequences;
    if (firstLater === 0 || !starts[firstLater]?.hasLaterBatchFormat) {
      throw laterFormatError(this.path);
    }
    this.warnings.push(
      `${this.path}: a later release was started on this directory; the log segments that it ` +
        'added are ignored',
    );
    return sequences.slice(0, firstLater);
  }

  /** Records the findings of recovery, and detects the losses that recovery cannot see. */
  private assess({ segments, hasUnattributedLoss, findings }: LogRecovery): void {
    this.warnings.push(...findings.map((finding) => `${this.path}: ${finding}`));
    const newest = segments.at(-1);
    if (newest === undefined) {
      this.logDamage = 'the log segments are missing or empty';
    } else if (statSync(this.logFolder.pathOf(newest)).size <= SEGMENT_BYTES) {
      // Release 0.1 shortens a segment only after it has written to the next segment.
      const name = segmentName(newest);
      this.logDamage = `segment ${name} is truncated, or the segments after it are missing`;
    }
    if (hasUnattributedLoss) this.unattributedDamage = findings.join('; ');
    else if (segments[0] !== 1) {
      this.unattributedDamage = 'the partition is in none of the remaining log segments';
    }
  }

  private listFiles<Name extends { readonly partition: number }>(
    folder: string,
    parse: (name: string) => Name | null,
  ): Map<number, (Name & { path: string })[]> {
    const byPartition = new Map<number, (Name & { path: string })[]>();
    for (const name of realFileSystem.list(join(this.path, folder))) {
      const parsed = parse(name);
      if (parsed === null) continue;
      const files = byPartition.get(parsed.partition) ?? [];
      files.push({ ...parsed, path: join(this.path, folder, name) });
      byPartition.set(parsed.partition, files);
    }
    return byPartition;
  }
}

function laterFormatError(path: string): SourceError {
  return new SourceError(
    'LATER_FORMAT',
    `${path} was written by a release later than 0.1 and needs no migration. Start a node ` +
      'on the directory as it is',
  );
}
