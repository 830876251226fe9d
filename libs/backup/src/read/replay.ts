import { asLogIndex, asPartitionId, type Clock, type PartitionId } from '@metad/foundation';
import { PartitionStateMachine, SystemStateMachine } from '@metad/state-machine';
import { BUILT_IN_COMPILED_KINDS, type CompiledInKinds } from '@metad/kinds/typescript';
import { loadKeyHashFunction } from '@metad/contract';
import { replayLog, ReplayGap, type LogEntryArchive, type SnapshotStore } from '@metad/raft';
import { BackupFault } from '../manifest.js';
import { findAllBackedUpLogRanges, type BackedUpLogRange } from './history.js';
import type { OpenedBackup, ReadBackupOptions } from './open-backup.js';
import { openBackupStores } from './stores.js';

const SYSTEM = asPartitionId(0);

export interface BackupReplayOptions extends Pick<ReadBackupOptions, 'fileSystem' | 'onProgress'> {
  readonly clock: Clock;
  /** Record kinds defined by the application that wrote the log. Defaults to the built-in kinds. */
  readonly program?: CompiledInKinds;
}

/**
 * Verifies a backup by replaying all its log entries through the state machines. At the index of
 * each backed-up snapshot, the replayed state must equal the snapshot. The state machines also
 * check any state hashes that are recorded in the log. Throws `BackupFault` on a mismatch.
 */
export async function replayBackup(
  { directory, manifest }: OpenedBackup,
  { clock, program = BUILT_IN_COMPILED_KINDS, fileSystem, onProgress }: BackupReplayOptions,
): Promise<void> {
  await loadKeyHashFunction();
  const { archive, snapshots } = openBackupStores({ directory, manifest }, clock, fileSystem);
  const histories = manifest.partitions.flatMap(({ partition }) =>
    findAllBackedUpLogRanges(manifest, partition).map(
      (range) => [asPartitionId(partition), range] as const,
    ),
  );
  const total = histories.reduce((sum, [, { after, last }]) => sum + last - after, 0);
  let done = 0;
  for (const [partition, history] of histories) {
    const replay = new Replay(partition, program, archive, snapshots);
    await replay.verify(history, (count) => onProgress?.((done += count), total));
  }
}

class Replay {
  constructor(
    private readonly partition: PartitionId,
    private readonly program: CompiledInKinds,
    private readonly archive: LogEntryArchive,
    private readonly snapshots: SnapshotStore,
  ) {}

  /**
   * Replays the backed-up log entries of the partition, and reports the number of entries applied in
   * each batch.
   */
  async verify(
    { after, last, snapshots }: BackedUpLogRange,
    onProgress: (entries: number) => void,
  ): Promise<void> {
    const machine = after === 0 ? this.createMachine() : await this.restoreSnapshot(after);
    try {
      await replayLog(machine, {
        read: (from) => this.archive.read(this.partition, from),
        through: asLogIndex(last),
        afterEntry: ({ index }) =>
          snapshots.includes(index) ? this.compareWithSnapshot(machine.digest(), index) : undefined,
        afterBatch: onProgress,
        wrapApplyError: (cause, { index }) =>
          this.createFault(`entry ${index} cannot be applied`, cause),
      });
    } catch (error) {
      throw error instanceof ReplayGap
        ? this.createFault('the backup is incomplete', error)
        : error;
    }
  }

  private createMachine(): SystemStateMachine | PartitionStateMachine {
    const { partition, program } = this;
    if (partition !== SYSTEM) {
      return new PartitionStateMachine({
        partition,
        registry: program.registry,
        sink: () => undefined,
      });
    }
    return new SystemStateMachine(({ rules }) => {
      const decided = Object.keys(rules?.agreed ?? {});
      const unknown = decided.filter((kind) => program.fingerprint[kind] !== rules?.agreed[kind]);
      if (unknown.length === 0) return;
      const whose = `kind ${unknown.join(', ')} uses application-defined code that this binary does not contain`;
      throw new BackupFault(`${whose}, so the backup cannot be replayed`, {
        code: 'BACKUP_FOREIGN',
      });
    });
  }

  private async restoreSnapshot(
    index: number,
  ): Promise<SystemStateMachine | PartitionStateMachine> {
    const { partition, snapshots } = this;
    const stored = snapshots.newestUpTo(partition, asLogIndex(index));
    if (stored?.meta.index !== index) throw this.createFault(`snapshot ${index} cannot be read`);
    const machine = this.createMachine();
    await machine.restore(stored.meta, snapshots.read(partition, stored.meta.index));
    return machine;
  }

  private async compareWithSnapshot(digest: string, index: number): Promise<void> {
    if ((await this.restoreSnapshot(index)).digest() === digest) return;
    throw this.createFault(
      `replaying the log entries gives a state that differs from the snapshot at index ${index}`,
    );
  }

  private createFault(what: string, cause?: unknown): BackupFault {
    if (cause instanceof BackupFault) return cause;
    const why = cause === undefined ? '' : `: ${(cause as Error).message}`;
    return new BackupFault(`partition ${this.partition}: ${what}${why}`, { cause });
  }
}
