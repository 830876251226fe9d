import { Inject, Injectable } from '@nestjs/common';
import type { Clock, PartitionId } from '@metad/foundation';
import { encodeKindsEntries, kindsBehindError } from '@metad/state-machine';
import { diffAppliedKinds, type ValidatedCommand } from '@metad/kinds/rules';
import { CLOCK } from '../../common/tokens.js';
import { ConsensusService } from '../consensus.service.js';
import { createLogEntryHeaderFields } from '../entry-stamp.js';
import { KnownKinds } from '../state/known-kinds.js';
import { PartitionDirectory } from '../state/partition-directory.js';
import { PartitionStateMachines } from '../state/partition-state-machines.js';

interface Step {
  readonly generation: number;
  readonly applied: Promise<unknown>;
}

/**
 * Copies the record kinds that are declared at run time from the system partition into the log of
 * each partition that this node leads. A declaration takes effect through an entry in the
 * partition's own log, so all replicas start using it at the same index. If replicas read
 * declarations from the system partition directly, each would start at a different index.
 */
@Injectable()
export class KindsPropagator {
  private readonly underWay = new Map<PartitionId, Step>();

  constructor(
    private readonly consensus: ConsensusService,
    private readonly machines: PartitionStateMachines,
    private readonly kinds: KnownKinds,
    private readonly directory: PartitionDirectory,
    @Inject(CLOCK) private readonly clock: Clock,
  ) {}

  /**
   * Appends to a partition's log the kind declarations that the partition has not yet applied.
   * Returns null if the partition is up to date or has no replica here. The caller need not await
   * the result, because any entry proposed later follows the declarations in the log.
   */
  propagate(partition: PartitionId): Promise<unknown> | null {
    if (!this.machines.has(partition)) return null;
    const { now } = this.kinds;
    const { kinds, partialKindsDiff } = this.machines.user(partition);
    if (kinds.generation >= now.generation) return null;
    const known = this.underWay.get(partition);
    if (known?.generation === now.generation) return known.applied;
    const stamp = createLogEntryHeaderFields(this.clock, this.directory.cluster().featureLevel);
    // An earlier step that is still under way may discard the fragments that the partition has.
    const partial = known === undefined ? partialKindsDiff : null;
    const entries = encodeKindsEntries(stamp, diffAppliedKinds(kinds, now), partial);
    const applied = Promise.all(entries.map((entry) => this.consensus.propose(partition, entry)));
    const step = { generation: now.generation, applied };
    this.underWay.set(partition, step);
    const end = (): void => {
      if (this.underWay.get(partition) === step) this.underWay.delete(partition);
    };
    applied.then(end, end);
    return applied;
  }

  /**
   * Throws a retryable error while the partition gives the name of a step to another kind than the one
   * by which the step was routed. The name of a declared command can pass from one kind to another. If
   * Raft refused the entry with that change and accepted the command, the former kind would run the
   * command, in a partition that need not own its key.
   */
  checkCommandNames(partition: PartitionId, { steps }: ValidatedCommand): void {
    if (!this.machines.has(partition)) return;
    const { generation, registry } = this.machines.user(partition).kinds;
    if (generation >= this.kinds.now.generation) return;
    const hasMoved = steps.some(({ registered: { kind, definition } }) => {
      const former = registry.command(definition.name);
      return former !== null && former.kind.kind !== kind.kind;
    });
    if (!hasMoved) return;
    void this.propagate(partition)?.catch(() => undefined);
    throw kindsBehindError(partition);
  }
}
