import { asLogIndex, delay, type LogIndex, type PartitionId } from '@metad/foundation';
import type { ProjectionVersion } from '../processor/projection-version.js';
import type { ProjectionJobThrottle } from './job-throttle.js';
import type { RebuildPorts } from './rebuild-ports.js';

/** The index at which a pass ends in each partition. It is a copy, so new entries do not move it. */
export type Targets = ReadonlyMap<PartitionId, LogIndex>;

/** Interval between checks of how far this node or the live tables have applied the log. */
export const pollIntervalMs = 20;
/**
 * Number of polls without progress after which the live tables count as stopped. This node cannot
 * see directly that another node has stopped writing them, for example because they lack a new
 * column.
 */
const stalledPollsMax = 250;

/**
 * Chooses how far a rebuild applies the log. The *running version* is the live version, unless that
 * has stopped. A rebuild switches at the running version's checkpoints, so those are its targets.
 * Without a running version, the targets are the heads of the log.
 */
export class RebuildTargets {
  constructor(
    private readonly ports: RebuildPorts,
    private readonly version: ProjectionVersion,
    private readonly throttle: ProjectionJobThrottle,
  ) {}

  findLiveVersion(): ProjectionVersion | undefined {
    return this.ports.processor.versions.find((version) => version.name === this.version.name);
  }

  findRunningVersion(): ProjectionVersion | undefined {
    const live = this.findLiveVersion();
    return live?.fault ? undefined : live;
  }

  /** Returns the current targets, once this node can read the entries up to them. */
  async copy(partitions = this.ports.partitions()): Promise<Targets> {
    const { source, processor, clock } = this.ports;
    const remote = partitions.filter((partition) => this.ports.isRemote?.(partition) === true);
    if (remote.length > 0) {
      await processor.pollCheckpoints(remote);
      await source.refresh?.(remote);
    }
    // After a restart, the targets are 0 until the live checkpoints have been loaded. A job would
    // then skip the replay that it shares with others, and repeat it by itself afterwards.
    while (this.findRunningVersion() && processor.durable(this.version.name).length === 0) {
      await delay(clock, pollIntervalMs);
      await this.throttle.turn();
    }
    const running = this.findRunningVersion();
    const targets = new Map(partitions.map((partition) => [partition, this.current(partition)]));
    // Another node may have written rows for entries that this node cannot read yet.
    while (this.findUnreadable(targets).length > 0) {
      await delay(clock, pollIntervalMs);
      await this.throttle.turn();
      // The checkpoints may have turned out to come from a different log.
      if (this.findRunningVersion() !== running) return this.copy(partitions);
      await source.refresh?.(this.findUnreadable(targets));
    }
    return targets;
  }

  /** Lowers each index to the partition's current target. */
  limit(indexes: Iterable<readonly [PartitionId, LogIndex]>): Targets {
    return new Map(
      [...indexes].map(([partition, index]) => [
        partition,
        asLogIndex(Math.min(index, this.current(partition))),
      ]),
    );
  }

  /** Returns the number of entries that the new tables lack up to `targets`. */
  distanceTo(targets: Targets): number {
    let distance = 0;
    for (const [partition, index] of targets)
      distance += Math.max(0, index - (this.version.cursors.get(partition)?.index ?? index));
    return distance;
  }

  /** Returns the partitions whose target is beyond the entries that this node can read. */
  findUnreadable(targets: Targets): PartitionId[] {
    return [...targets]
      .filter(([partition, index]) => this.ports.source.head(partition) < index)
      .map(([partition]) => partition);
  }

  /**
   * Waits until the running version has reached `indexes`. Returns `stalled` if the version stops
   * advancing before it gets there, although it has not stopped on this node.
   */
  async waitForRunningVersion(indexes: Targets): Promise<'reached' | 'absent' | 'stalled'> {
    let smallestDistance = Infinity;
    for (let stalledPolls = 0; stalledPolls < stalledPollsMax; stalledPolls += 1) {
      if (!this.findRunningVersion()) return 'absent';
      const behind = [...indexes].filter(([partition, index]) => this.current(partition) < index);
      if (behind.length === 0) return 'reached';
      const distance = behind.reduce((sum, [one, index]) => sum + index - this.current(one), 0);
      if (distance < smallestDistance) [smallestDistance, stalledPolls] = [distance, 0];
      await delay(this.ports.clock, pollIntervalMs);
      await this.throttle.turn();
      await this.ports.processor.pollCheckpoints(behind.map(([partition]) => partition));
    }
    return 'stalled';
  }

  /** Returns the index that would be a partition's target now. It moves as the log grows. */
  current(partition: PartitionId): LogIndex {
    const running = this.findRunningVersion();
    if (!running) return this.ports.source.head(partition);
    // A cursor includes the batch that is being written, which may yet be discarded.
    const committed = this.ports.processor.watermark(running.name)?.at(partition) ?? 0;
    return asLogIndex(Math.min(committed, running.cursors.get(partition)?.index ?? 0));
  }
}
