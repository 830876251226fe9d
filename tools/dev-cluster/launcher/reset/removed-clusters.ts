import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { DirectoryError, FileDiskIdentity } from '@metad/raft';
import { removedClustersMax } from '@metad/settings/configuration.js';

/**
 * The incarnation ids of the clusters that were reset in a data folder. A user's own database may
 * still have their tables, which a later cluster may replace, unlike those of any other cluster.
 */
export class RemovedClusters {
  private readonly file: string;

  constructor(dataDir: string) {
    this.file = join(dataDir, 'removed-clusters');
  }

  add(nodeDirectories: readonly string[]): void {
    const ids = new Set(nodeDirectories.flatMap(readIncarnations));
    if (ids.size > 0) appendFileSync(this.file, `${[...ids].join('\n')}\n`);
  }

  /** Returns the latest ids, as many as `METAD_REMOVED_CLUSTERS` accepts. */
  list(): string[] {
    if (!existsSync(this.file)) return [];
    return readFileSync(this.file, 'utf8').split('\n').filter(Boolean).slice(-removedClustersMax);
  }

  /** True if `reason`, which a node gives for having no tables, is that a removed cluster owns them. */
  isCauseOf(reason: string): boolean {
    const [, owner] = /holds the tables of cluster (\S+):/.exec(reason) ?? [];
    return owner !== undefined && this.list().includes(owner);
  }
}

function readIncarnations(directory: string): string[] {
  try {
    const members = FileDiskIdentity.read(directory)?.members;
    return members?.incarnation ? [members.incarnation, ...members.former] : [];
  } catch (error) {
    // A damaged directory is a reason for a reset, and must not prevent it.
    if (error instanceof DirectoryError) return [];
    throw error;
  }
}
