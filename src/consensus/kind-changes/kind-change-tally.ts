import type { KindChangeProgress } from '@metad/contract';
import type { Clock, PartitionId } from '@metad/foundation';
import type { RejectedKindDeclarationChange } from '@metad/kinds/rules';
import { BlockingRecords, type KindChangeGrowth } from '@metad/state-machine';
import {
  reportedNamespacesMax,
  type KindCheckReply,
  type PartitionProgress,
} from './kind-change-job-runner.js';

/**
 * A blocked change waits this long for partitions that make no progress. It rejects writes while it
 * is pending, so an unavailable partition must not keep it pending for the sake of the count.
 */
const stalledMsMax = 5_000;

/** Adds up what the partitions' leaders report about one step of a kind change. */
export class KindChangeTally {
  private readonly awaited: Set<number>;
  private readonly counts = new Map<number, PartitionProgress>();
  private readonly overQuota = new Set<string>();
  private readonly blocking = new BlockingRecords();
  private progressedAt = 0;

  constructor(
    readonly generation: number,
    private readonly step: KindChangeProgress['step'],
    partitions: readonly PartitionId[],
    private readonly clock: Pick<Clock, 'monotonic'>,
  ) {
    this.awaited = new Set(partitions);
  }

  get progress(): KindChangeProgress {
    const counts = [...this.counts.values()];
    const paused = counts.find(({ shortage }) => shortage !== undefined)?.shortage;
    return {
      step: this.step,
      done: counts.reduce((sum, { done }) => sum + done, 0),
      total: counts.reduce((sum, { total }) => sum + total, 0),
      awaitedPartitions: [...this.awaited],
      ...(paused !== undefined && { paused }),
    };
  }

  /** What the change has yet to write, for each partition that has reported any growth so far. */
  get growths(): Map<number, KindChangeGrowth> {
    return new Map(
      [...this.counts].flatMap(([partition, { growth }]) => (growth ? [[partition, growth]] : [])),
    );
  }

  get warnings(): string[] {
    return [...this.overQuota]
      .slice(0, reportedNamespacesMax)
      .map(
        (namespace) =>
          `the rewritten records exceed the quota recordBytes of namespace ${namespace}, which cannot add or enlarge records until it removes some or gets a higher quota`,
      );
  }

  get isDecided(): boolean {
    if (this.awaited.size === 0) return true;
    return this.blocking.count > 0 && this.clock.monotonic() - this.progressedAt >= stalledMsMax;
  }

  get rejection(): RejectedKindDeclarationChange | null {
    const rejection = this.blocking.toRejection();
    if (rejection === null || this.awaited.size === 0) return rejection;
    const reason = `at least ${rejection.reason}; not every partition could be checked`;
    return { ...rejection, reason };
  }

  /** Adds the reply to a request that named only awaited partitions. */
  add({ partitions, records, count, progress, overQuota }: KindCheckReply): void {
    const hasRead = progress.some(
      ({ partition, done }) => done !== this.counts.get(partition)?.done,
    );
    if (hasRead || partitions.length > 0) this.progressedAt = this.clock.monotonic();
    for (const one of progress) this.counts.set(one.partition, one);
    for (const partition of partitions) this.awaited.delete(partition);
    for (const namespace of overQuota) this.overQuota.add(namespace);
    this.blocking.add(records, count);
  }
}
