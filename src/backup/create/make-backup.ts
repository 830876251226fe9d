import {
  BackupFault,
  momentsOf,
  type BackedUpPartition,
  type BackupManifest,
} from '../manifest.js';
import type { S3Place } from '../s3/s3-place.js';
import type { PartitionMark } from './backup-source.js';
import { BackupFolder, type FolderOptions } from './backup-folder.js';
import { PartitionPull, type PulledPartition, type PullOptions } from './partition-pull.js';

export interface MakingOptions extends FolderOptions, Omit<PullOptions, 'onEntries'> {
  /** Where the backup goes from the folder, which then is only where it is put together. */
  readonly remote?: S3Place | null;
  /** Entries that were read, of those that were missing at the beginning. */
  readonly onProgress?: (done: number, total: number) => void;
}

/**
 * Makes or continues the backup in a folder. Until it resolves, the folder's last backup is as it
 * was; if it fails, the next run goes on from what has arrived. Throws `BackupFault`,
 * `LockedError`, and what the disk and the source throw.
 */
export async function makeBackup(options: MakingOptions): Promise<BackupManifest> {
  const { source, clock, remote, onProgress } = options;
  const cluster = await source.cluster();
  const folder = await BackupFolder.open(options, cluster);
  try {
    const held = new Map(folder.last?.partitions.map(({ partition, last }) => [partition, last]));
    const missing = cluster.partitions.map((each) => each.last - (held.get(each.partition) ?? 0));
    const total = missing.reduce((sum, count) => sum + Math.max(0, count), 0);
    let done = 0;
    const onEntries = (count: number): void => onProgress?.((done += count), Math.max(done, total));
    const pull = new PartitionPull(folder, { ...options, onEntries });
    // How far comes first: else the last ones would have grown by what the first ones took.
    const marks: PartitionMark[] = [];
    for (const { partition } of cluster.partitions) marks.push(await source.mark(partition));
    const pulled: PulledPartition[] = [];
    for (const [at, { partition }] of cluster.partitions.entries())
      pulled.push(await pull.run(partition, marks[at] as PartitionMark));
    const { partitions: _all, ...facts } = await source.cluster();
    if (facts.incarnation !== cluster.incarnation) {
      const message = `cluster ${facts.cluster} was restored while this backup was made`;
      throw new BackupFault(message, { code: 'BACKUP_FOREIGN' });
    }
    const partitions = partitionsOf(pulled);
    const madeAt = new Date(clock.now()).toISOString();
    const files = pulled.flatMap((each) => each.files);
    const made = await folder.publish({ format: 1, ...facts, madeAt, partitions }, files);
    await remote?.send(options.directory);
    await source.note(Date.parse(momentsOf(made).until));
    return made;
  } finally {
    folder.close();
  }
}

/** What has its whole history is known, be it empty, since the cluster is there. */
function partitionsOf(pulled: readonly PulledPartition[]): BackedUpPartition[] {
  const began = pulled.find(({ about }) => about.partition === 0)?.about.from ?? '';
  return pulled
    .map(({ about, isWhole }) =>
      isWhole && began !== '' && began < about.from ? { ...about, from: began } : about,
    )
    .sort((a, b) => a.partition - b.partition);
}
