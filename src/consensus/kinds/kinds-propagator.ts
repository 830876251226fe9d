import { Inject, Injectable, type OnModuleInit } from '@nestjs/common';
import type { Clock, PartitionId } from '@metad/foundation';
import { encodeJsonLogEntry } from '@metad/state-machine';
import { diffDynamicKinds } from '@metad/kinds/rules';
import { CLOCK } from '../../common/tokens.js';
import { ConsensusService } from '../consensus.service.js';
import { createLogEntryHeaderFields } from '../entry-stamp.js';
import { KnownKinds } from '../known-kinds.js';
import { PartitionDirectory } from '../partition-directory.js';
import { PartitionStateMachines } from '../partition-state-machines.js';
import { SYSTEM_PARTITION } from '../system-partition.js';

/** Size of missing declarations above which a partition receives them before it needs them. */
const backlogBytesMax = 256 * 1024;

const isLarge = (declarations: object): boolean =>
  Buffer.byteLength(JSON.stringify(declarations)) > backlogBytesMax;

interface Step {
  readonly generation: number;
  readonly applied: Promise<void>;
}

/**
 * Copies the record kinds that are declared at run time from the system partition into the log of
 * each partition that this node leads. A declaration takes effect through an entry in the
 * partition's own log, so all replicas start using it at the same index. If replicas read
 * declarations from the system partition directly, each would start at a different index.
 */
@Injectable()
export class KindsPropagator implements OnModuleInit {
  private readonly underWay = new Map<PartitionId, Step>();

  constructor(
    private readonly consensus: ConsensusService,
    private readonly machines: PartitionStateMachines,
    private readonly kinds: KnownKinds,
    private readonly directory: PartitionDirectory,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {}

  onModuleInit(): void {
    this.kinds.onChange(({ applied }) => {
      // Nothing may be proposed while an entry is being applied.
      if (isLarge(applied)) setImmediate(() => void this.propagateLargeBacklogs());
    });
  }

  /**
   * Appends to a partition's log the kind declarations that the partition has not yet applied.
   * Returns null if the partition is up to date or has no replica here. The caller need not await
   * the result, because any entry proposed later follows the declarations in the log.
   */
  propagate(partition: PartitionId): Promise<void> | null {
    if (!this.machines.has(partition)) return null;
    const { now } = this.kinds;
    const { kinds } = this.machines.user(partition);
    if (kinds.generation >= now.generation) return null;
    const known = this.underWay.get(partition);
    if (known?.generation === now.generation) return known.applied;
    const stamp = createLogEntryHeaderFields(this.clock, this.directory.cluster().featureLevel);
    const entry = encodeJsonLogEntry('kinds', stamp, diffDynamicKinds(kinds, now));
    const applied = this.consensus.propose<void>(partition, entry);
    const step = { generation: now.generation, applied };
    this.underWay.set(partition, step);
    const end = (): void => {
      if (this.underWay.get(partition) === step) this.underWay.delete(partition);
    };
    applied.then(end, end);
    return applied;
  }

  /** One entry carries all declarations that a partition lacks, so they must not outgrow an entry. */
  private async propagateLargeBacklogs(): Promise<void> {
    for (const partition of this.consensus.ledPartitions()) {
      if (partition === SYSTEM_PARTITION || !this.machines.has(partition)) continue;
      const backlog = diffDynamicKinds(this.machines.user(partition).kinds, this.kinds.now);
      if (isLarge(backlog)) await this.propagate(partition)?.catch(() => undefined);
    }
  }
}
