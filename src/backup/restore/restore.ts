import { logTime, type Clock, type LogTime } from '@metad/foundation';
import { loadHasher } from '@metad/contract';
import { FileIdentity, openArchive, openNodeLog, openSnapshotStore, undated } from '@metad/raft';
import { readBackup, type OpenedBackup } from '../read/open-backup.js';
import { storesOf } from '../read/stores.js';
import { beginLogs } from './begin-incarnation.js';
import { checkMoment } from './moment.js';
import { checkDirectory, makeDirectory } from './new-directory.js';
import { Restoration, type RestorationOptions } from './restoration.js';

export interface RestoreOptions extends RestorationOptions {
  /** A path, or `s3://bucket/prefix`. */
  readonly backup: string;
  /** Of its seal; empty where it has none. */
  readonly secret: string;
  readonly directory: string;
  /** The node that begins alone. */
  readonly node: string;
  readonly clock: Clock;
  /** Called with bytes. */
  readonly onChecked: (done: number, total: number) => void;
}

/** What has been made. */
export interface Restored {
  readonly cluster: string;
  readonly incarnation: string;
  readonly records: number;
  readonly moment: LogTime;
}

/**
 * Makes the data directory of a node from a backup: its partitions as they stood at a moment, and
 * the beginning of a new incarnation, in which this node is the only one that has data. Changes
 * nothing before the backup was found whole. Throws `BackupFault` and `RestoreRefused`.
 */
export async function restore(options: RestoreOptions): Promise<Restored> {
  const { backup, secret, moment, directory, onChecked } = options;
  await loadHasher();
  await checkDirectory(directory);
  return readBackup(backup, { secret, onProgress: onChecked }, (opened) => {
    if (moment !== null) checkMoment(opened.manifest, moment);
    return makeDirectory(directory, (work) => fill(work, opened, options));
  });
}

/** All that the log holds at first is where each partition begins. */
const segmentBytes = 4 * 1024 * 1024;

async function fill(
  directory: string,
  backup: OpenedBackup,
  options: RestoreOptions,
): Promise<Restored> {
  const { node, clock } = options;
  const { manifest } = backup;
  const from = storesOf(backup, clock);
  const cluster = options.cluster ?? manifest.cluster;
  const log = await openNodeLog({ directory, clock, cluster, node, segmentBytes });
  try {
    const identity = await FileIdentity.make(directory, false);
    const disks = { [node]: identity.own };
    const to = {
      archive: openArchive({ directory, clock, retention: 'keep' }),
      snapshots: openSnapshotStore({ directory }),
    };
    const now = logTime(Math.floor(clock.now()));
    const restoration = new Restoration(manifest, { from, to }, disks, options, now);
    const { incarnation } = await restoration.run();
    const { begun, records, moment } = restoration;
    await beginLogs(log, begun);
    // As of nothing yet: if a node of the lost history still answers, its word counts for more, and
    // this one does not start beside it.
    await identity.remember(undated(disks));
    return { cluster, incarnation, records, moment };
  } finally {
    await log.close();
  }
}
