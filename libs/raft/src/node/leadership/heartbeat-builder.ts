import type { NodeHeartbeat } from '../frame/round-frame.js';
import { LoadMonitor } from './load-monitor.js';
import type { LeaderPlacement } from './preferred-leaders.js';
import type { Partition } from '../partition/partition.js';

/** Weight of the latest interval in a partition's load average, which spans about ten intervals. */
const loadSmoothing = 0.1;

/**
 * Maintains this node's status (`NodeHeartbeat`), which is sent to peers at the start of every
 * batch of Raft messages. Also measures the load of each partition.
 */
export class HeartbeatBuilder {
  current: NodeHeartbeat;
  private readonly leisure = new LoadMonitor();

  /**
   * `coreUse` returns the node's recent CPU use as a fraction of one core. If `coreUse` is null,
   * or while `placement` returns a placement, this node does not agree to placing all partition
   * leaders on one node.
   */
  constructor(
    boot: number,
    mark: Uint8Array,
    private readonly isStandby: boolean,
    private readonly coreUse: (() => number) | null,
    private readonly placement: () => LeaderPlacement | null = () => null,
  ) {
    const gathers = coreUse !== null && placement() === null;
    this.current = {
      boot,
      draining: false,
      faulty: false,
      slow: false,
      standby: isStandby,
      gathers,
      diskSpace: 'enough',
      memoryFull: false,
      leaders: 0,
      load: 0,
      mark,
    };
  }

  /**
   * Updates the token for the latest write-ahead log write, which this node reports to its peers in
   * every frame.
   */
  setMark(mark: Uint8Array): void {
    if (mark !== this.current.mark) this.current = { ...this.current, mark };
  }

  setResources(diskSpace: NodeHeartbeat['diskSpace'], memoryFull: boolean): void {
    if (diskSpace === this.current.diskSpace && memoryFull === this.current.memoryFull) return;
    this.current = { ...this.current, diskSpace, memoryFull };
  }

  /** Recomputes the partition loads and the leader count at the end of a measurement interval. */
  measure(partitions: Iterable<Partition>, seconds: number, areTogether: boolean): void {
    let leaders = 0;
    let load = 0;
    for (const partition of partitions) {
      const perSecond = partition.appliedSince / seconds;
      partition.load += (perSecond - partition.load) * loadSmoothing;
      partition.appliedSince = 0;
      if (partition.role !== 'leader') continue;
      leaders += 1;
      load += partition.load;
    }
    const { coreUse } = this;
    const isIdle = coreUse !== null && this.leisure.sample(coreUse(), leaders > 0, areTogether);
    const gathers = isIdle && this.placement() === null;
    this.current = { ...this.current, gathers, leaders, load };
  }

  setFaulty(faulty: boolean): void {
    if (faulty !== this.current.faulty) this.current = { ...this.current, faulty };
  }

  /** Sets the flags that stop peers from transferring leadership to this node. */
  declineLeadership(draining: boolean, isSlow: boolean): void {
    const slow = isSlow && !draining;
    if (draining === this.current.draining && slow === this.current.slow) return;
    const standby = this.isStandby && !draining && !slow;
    this.current = { ...this.current, draining, slow, standby };
  }
}
