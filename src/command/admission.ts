import { checkQuota, checkWork, Room } from '@metad/state-machine';
import type { Clock } from '@metad/foundation';
import type { MemoryGauge } from '../limits/memory/memory-gauge.js';
import { entryStamp } from '../consensus/entry-stamp.js';
import type { PartitionDirectory } from '../consensus/partition-directory.js';
import type { PartitionMachines } from '../consensus/partition-machines.js';
import { droppedError } from '../consensus/proposal-outcome.js';
import type { Quotas } from '../consensus/quotas.js';
import type { RoutedCommand } from './command-router.js';

/** Whether only removals are admitted because the disk is nearly full. */
export interface StorageGauge {
  isStorageFull(): boolean;
}

/** What a leader refuses before there is an entry. */
export class Admission {
  constructor(
    private readonly directory: PartitionDirectory,
    private readonly machines: PartitionMachines,
    private readonly clock: Clock,
    private readonly storage: StorageGauge,
    private readonly memory: MemoryGauge,
    private readonly quotas: Quotas,
  ) {}

  /**
   * Returns the command's work, see `checkWork`: that limit is for all, since also what is only
   * tried holds the node. Removals pass the others: they make room. `bytes`: of the request.
   */
  check(routed: RoutedCommand, bytes = 0): number {
    const { namespace, request, partition, checked } = routed;
    const { records } = this.machines.user(partition);
    const { featureLevel } = this.directory.cluster();
    const work = checkWork(records, namespace, checked, featureLevel);
    if (!checked.grows || request.dryRun === true) return work;
    if (this.storage.isStorageFull()) throw droppedError(partition, 'storageFull', null);
    const grownBytes = this.growthOf(routed, featureLevel);
    // Owners must still be able to renew their claims.
    if (this.memory.isFull(bytes) && grownBytes() > 0) throw this.memory.refusal();
    if (!this.quotas.isOwn(namespace)) this.room.check(namespace, this.memory, grownBytes);
    checkQuota(records, namespace, checked, this.quotas.of(namespace), grownBytes);
    return work;
  }

  /** The closure has no name: the bundle would define one anew for every command. */
  private growthOf({ namespace, command, request, partition }: RoutedCommand, level: number) {
    return (): number => {
      const stamp = entryStamp(this.clock, level);
      return this.machines.user(partition).dryRun(namespace, command, request, stamp).grownBytes;
    };
  }

  private readonly room = new Room(() =>
    this.machines.partitions().map((id) => this.machines.user(id).records),
  );
}
