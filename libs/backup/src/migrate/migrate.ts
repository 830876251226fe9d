import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { loadKeyHashFunction, PartitionMap } from '@metad/contract';
import { hasSameJsonContent } from '@metad/eventsourcing';
import type { Clock } from '@metad/foundation';
import type { CompiledInKinds } from '@metad/kinds/typescript';
import { openArchive, openSnapshotStore } from '@metad/raft';
import {
  CONVERTED_BACKUP_FOLDER,
  createDataDirectory,
  type NewDirectory,
} from '../restore/new-directory.js';
import { fillDataDirectory, type RestoreResult } from '../restore/restore.js';
import { PartitionComparison, type ComparedPartition } from './partition-comparison.js';
import { writeConvertedBackup } from './converted-backup.js';
import { MigrationError } from './migration-error.js';
import { SOURCE_KINDS, type FirstReleaseSource } from './source/index.js';

export type MigrationStage = 'converted' | 'restored' | 'compared';

export interface MigrationOptions extends NewDirectory {
  /** The new data directory, which `checkMigrationTarget` has accepted. */
  readonly directory: string;
  /** Name of the node that gets the new data directory. */
  readonly node: string;
  /** Nodes that will join the migrated cluster with empty data directories. */
  readonly expected: readonly string[];
  /** Name of the migrated cluster, or null to keep the original name. */
  readonly cluster: string | null;
  readonly program: CompiledInKinds;
  readonly clock: Clock;
  readonly onProgress: (stage: MigrationStage, done: number, total: number) => void;
}

export interface MigrationResult extends Pick<RestoreResult, 'cluster' | 'incarnation'> {
  readonly partitions: readonly ComparedPartition[];
}

/**
 * Creates a node's data directory from the data of release 0.1: converts the logs to a
 * backup, restores the backup, and compares the result with the source. All of this happens in a
 * staging directory, so a node can start on the new directory only after the comparison has passed.
 *
 * The current rules would decide the old commands differently. The logs are therefore replayed with
 * the rules in `source`, and each result becomes a `carried` entry, which the state machine applies
 * without running any rule.
 */
export async function migrate(
  source: FirstReleaseSource,
  options: MigrationOptions,
): Promise<MigrationResult> {
  await loadKeyHashFunction();
  const map = checkSource(source, options.program);
  return createDataDirectory(options, async (staging) => {
    const { cluster, incarnation } = await convertAndRestore(source, staging, options);
    const comparison = {
      written: {
        archive: openArchive({ directory: staging, clock: options.clock, retention: 'keep' }),
        snapshots: openSnapshotStore({ directory: staging }),
      },
      registry: options.program.registry,
      map,
      onEntries: entryCounter(source, 'compared', options),
    };
    const partitions: ComparedPartition[] = [];
    for (const partition of source.partitions) {
      partitions.push(await new PartitionComparison(partition, comparison).run());
    }
    source.assertUnchanged();
    return { cluster, incarnation, partitions };
  });
}

/** Throws unless this binary can serve the source's records. Returns the new partition map. */
function checkSource(source: FirstReleaseSource, { registry }: CompiledInKinds): PartitionMap {
  const missing = SOURCE_KINDS.map(({ kind }) => kind).filter(
    (kind) => registry.kind(kind) === null,
  );
  if (missing.length > 0) {
    throw new MigrationError(
      `this binary lacks the built-in kinds ${missing.join(', ')}: migrate with a binary that has them`,
    );
  }
  const map = PartitionMap.withEqualRanges(source.partitions.length);
  if (hasSameJsonContent(map.data.ranges, source.cluster.map.ranges)) return map;
  throw new MigrationError(
    'the partitions of the old cluster have unequal key ranges, which this version does not support',
  );
}

async function convertAndRestore(
  source: FirstReleaseSource,
  staging: string,
  options: MigrationOptions,
): Promise<RestoreResult> {
  const directory = join(staging, CONVERTED_BACKUP_FOLDER);
  const onEntries = entryCounter(source, 'converted', options);
  const manifest = await writeConvertedBackup(source, directory, { ...options, onEntries });
  const restored = await fillDataDirectory(
    staging,
    { directory, manifest },
    {
      ...options,
      moment: null,
      isLossless: true,
      onReplayed: (done, total) => options.onProgress('restored', done, total),
    },
  );
  await rm(directory, { recursive: true });
  return restored;
}

/** Returns a function that adds up processed entries and reports the progress of a stage. */
function entryCounter(
  { partitions }: FirstReleaseSource,
  stage: MigrationStage,
  { onProgress }: MigrationOptions,
): (count: number) => void {
  const total = partitions.reduce((sum, each) => sum + each.lastIndex - each.snapshotIndex, 0);
  let done = 0;
  return (count) => onProgress(stage, (done += count), total);
}
