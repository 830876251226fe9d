import { BackupFault, type BackupFaultCode, type BackupManifest } from '../manifest.js';
import { makeBackup, type MakingOptions } from './make-backup.js';

interface FollowOptions extends MakingOptions {
  readonly everyMs: number;
  /** Ends it, at the next question to the cluster at the latest. */
  readonly signal: AbortSignal;
  readonly onMade: (manifest: BackupManifest) => void | Promise<void>;
  /** A run has failed: the next one goes on from what it has brought. */
  readonly onTrouble: (fault: Error) => void;
}

const FOR_GOOD: readonly BackupFaultCode[] = ['BACKUP_DAMAGED', 'BACKUP_FOREIGN'];

/** Goes on with a backup until `signal`. Throws `BackupFault` when the folder can never be used. */
export async function followCluster(options: FollowOptions): Promise<void> {
  const { clock, everyMs, signal, onMade, onTrouble } = options;
  while (!signal.aborted) {
    const beganAt = clock.monotonic();
    try {
      await onMade(await makeBackup(options));
    } catch (fault) {
      if (signal.aborted) return;
      if (fault instanceof BackupFault && FOR_GOOD.includes(fault.code)) throw fault;
      onTrouble(fault as Error);
    }
    const leftMs = Math.max(0, beganAt + everyMs - clock.monotonic());
    await new Promise<void>((resolve) => {
      const cancel = clock.after(leftMs, resolve);
      signal.addEventListener('abort', () => (cancel(), resolve()), { once: true });
    });
  }
}
