import { Inject, Injectable } from '@nestjs/common';
import type { Clock, PartitionId } from '@metad/foundation';
import { encodeEntry } from '@metad/state-machine';
import { changeSince } from '@metad/kinds/rules';
import { CLOCK } from '../../common/tokens.js';
import { Consensus } from '../consensus.js';
import { entryStamp } from '../entry-stamp.js';
import { KnownKinds } from '../known-kinds.js';
import { PartitionDirectory } from '../partition-directory.js';
import { PartitionMachines } from '../partition-machines.js';

interface Step {
  readonly generation: number;
  readonly applied: Promise<void>;
}

/**
 * Brings what applications have applied into the partitions that this node leads. A kind is in
 * force in a partition from an entry of its own log on, so on all replicas at one index; taken from
 * partition 0 at apply, it would be so at another one on each.
 */
@Injectable()
export class KindsUptake {
  private readonly underWay = new Map<PartitionId, Step>();

  constructor(
    private readonly consensus: Consensus,
    private readonly machines: PartitionMachines,
    private readonly kinds: KnownKinds,
    private readonly directory: PartitionDirectory,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {}

  /**
   * Proposes what the partition does not know yet of the kinds that this node knows: null when that
   * is nothing. What is proposed after this call comes after it in the log, without waiting.
   */
  bring(partition: PartitionId): Promise<void> | null {
    const { now } = this.kinds;
    const { kinds } = this.machines.user(partition);
    if (kinds.generation >= now.generation) return null;
    const known = this.underWay.get(partition);
    if (known?.generation === now.generation) return known.applied;
    const stamp = entryStamp(this.clock, this.directory.cluster().featureLevel);
    const entry = encodeEntry('kinds', stamp, changeSince(kinds, now));
    const applied = this.consensus.propose<void>(partition, entry);
    const step = { generation: now.generation, applied };
    this.underWay.set(partition, step);
    const end = (): void => {
      if (this.underWay.get(partition) === step) this.underWay.delete(partition);
    };
    applied.then(end, end);
    return applied;
  }
}
