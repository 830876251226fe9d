import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { makeBackup } from '@metad/backup/create/make-backup.js';
import { restoreDataDirectoryFromBackup } from '@metad/backup/restore/restore.js';
import { loadRestoredNode } from '@metad/backup/testing/restored-node.js';
import type { TransactingCluster } from '@metad/backup/testing/transacting-cluster.js';
import { readFolder, withFolder, type GoldenFolder } from './golden-folder.js';

const clock = {
  now: () => 2_000_000,
  monotonic: () => 0,
  after: (_delayMs, callback) => {
    queueMicrotask(callback);
    return () => undefined;
  },
};

export const backUp = (source: TransactingCluster) =>
  withFolder({}, async (directory) => {
    await makeBackup({ directory, source, clock: source.clock });
    return readFolder(directory);
  });

/** Restores a backup, and returns the state that a node would load. */
export const restoreBackup = (files: GoldenFolder) =>
  withFolder(files, (backup) =>
    withFolder({}, async (directory) => {
      await restoreDataDirectoryFromBackup({
        backup,
        secret: '',
        moment: null,
        directory,
        node: 'n1',
        clock,
        expected: [],
        cluster: null,
        program: { registry: BUILT_IN_KINDS, fingerprint: {} },
        onChecked: () => undefined,
        onReplayed: () => undefined,
      });
      return loadRestoredNode(directory, clock);
    }),
  );
