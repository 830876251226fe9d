import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../process/child.js';
import type { Cluster } from '../topology/cluster.js';
import type { Administration } from '../verify/administration.js';
import { DatabaseFaults } from './database-faults.js';
import { describeFault } from './fault.js';
import type { Fault, FaultKind, LinkFaultMode, PlannedFault } from './fault.js';

type Undo = () => unknown;

const brokerDownMsMax = 3_000;
/** Timeout for unpinning voters. It is long because other faults may prevent a quorum. */
const unpinMsMax = 300_000;

/** Injects planned faults into a cluster at their scheduled times and reverts them afterwards. */
export class Nemesis {
  private readonly undone: Promise<void>[] = [];
  private readonly databaseFaults: DatabaseFaults;
  private diskWasFull = false;
  /** Errors from injecting or reverting faults, such as a failed restart. They fail the run. */
  readonly troubles: string[] = [];

  constructor(
    private readonly cluster: Cluster,
    private readonly administration: Administration,
    private readonly say: (line: string) => void,
  ) {
    this.databaseFaults = new DatabaseFaults(cluster, administration, say);
  }

  /** Injects all planned faults and resolves when the last one has ended. */
  async carryOut(planned: readonly PlannedFault[]): Promise<void> {
    const startedAt = performance.now();
    for (const entry of planned) {
      await sleep(Math.max(0, startedAt + entry.at - performance.now()));
      this.say(describeFault(entry));
      this.undone.push(this.during(entry));
    }
    await Promise.all(this.undone);
  }

  /** Resumes the projections that a fault has stopped, as an operator would. Call after healing. */
  resumeProjections(): Promise<void> {
    return this.databaseFaults.resumeProjections();
  }

  private async during({ fault, lasts }: PlannedFault): Promise<void> {
    try {
      const undo = await this.strike(fault, lasts);
      await sleep(lasts);
      this.lookForTheDead();
      await undo();
    } catch (error) {
      this.troubles.push(`${fault.kind}: ${String(error)}`);
    }
  }

  private async strike(fault: Fault, lasts: number): Promise<Undo> {
    const { nodes, brokers, database, disk, clocks } = this.cluster;
    switch (fault.kind) {
      case 'kill':
        return this.killed(fault.nodes, 'SIGKILL');
      case 'power-loss':
        // On SIGUSR2, plants/power-loss.ts discards unsynced writes and kills the process.
        return this.killed(fault.back, 'SIGUSR2', fault.apartMs);
      case 'pause':
        for (const at of fault.nodes) nodes[at]?.signal('SIGSTOP');
        return () => fault.nodes.forEach((at) => nodes[at]?.signal('SIGCONT'));
      case 'restart-broker':
        await brokers[fault.broker]?.restart(Math.min(lasts, brokerDownMsMax));
        return nothing;
      case 'move-votes':
        return this.voteOnly(fault.voters);
      case 'restart-database':
        await database.restart(Math.min(lasts, brokerDownMsMax));
        return nothing;
      case 'older-database':
        return this.databaseFaults.olderCopy(fault.node, Math.min(lasts, brokerDownMsMax));
      case 'read-only-database':
        return this.databaseFaults.readOnly();
      case 'reject-rows':
        return this.databaseFaults.rejectRows(fault.node);
      case 'split':
        return this.split(fault.manner, new Set(fault.side));
      case 'fill-disk':
        disk?.fill();
        this.diskWasFull = true;
        return () => disk?.free();
      case 'step-clock':
        clocks[fault.node]?.step(fault.offsetMs);
        return () => clocks[fault.node]?.step(0);
    }
  }

  private async killed(
    which: readonly number[],
    signal: NodeJS.Signals,
    apartMs = 0,
  ): Promise<Undo> {
    const nodes = which.map((at) => this.cluster.nodes[at]).filter((node) => node !== undefined);
    // Resume first, because a suspended process would not handle SIGUSR2.
    for (const node of nodes) if (signal !== 'SIGKILL') node.signal('SIGCONT');
    await Promise.all(nodes.map((node) => node.end(signal)));
    // Do not wait for readiness, which a missing quorum or the next fault may prevent.
    return async () => {
      for (const node of nodes) {
        if (!node.alive) node.launch();
        await sleep(apartMs);
      }
    };
  }

  /**
   * Pins the voters, ignoring failures caused by other faults. The returned function unpins them.
   */
  private async voteOnly(voters: readonly number[]): Promise<Undo> {
    const names = voters.map((at) => this.cluster.nodes[at]?.name ?? '');
    await this.administration.pinVoters(names).catch(() => undefined);
    return () => this.unpinVoters();
  }

  async unpinVoters(): Promise<void> {
    const unpin = (): Promise<boolean> => this.administration.pinVoters(null).then(() => true);
    await eventually('as many voters as usual', unpin, unpinMsMax);
  }

  /** Restarts nodes that exited unexpectedly. Such an exit is an error unless a disk was full. */
  lookForTheDead(): void {
    for (const node of this.cluster.nodes) {
      if (!node.endedByItself || this.cluster.leaving.has(node)) continue;
      if (this.diskWasFull) this.say(`${node.name} ended by itself, on a disk that was full`);
      else this.troubles.push(`${node.name} ended by itself: ${node.tail()}`);
      node.launch();
    }
  }

  private split(manner: LinkFaultMode, side: ReadonlySet<number>): Undo {
    const cut = this.cluster.routes.filter(({ from, to }) => side.has(from) !== side.has(to));
    for (const { to, proxy } of cut) {
      proxy.misbehave(manner, side.has(to) ? 'forward' : 'backward');
    }
    return () => cut.forEach(({ proxy }) => proxy.heal());
  }
}

const nothing: Undo = () => undefined;

/** Returns the faults that this machine does not support, each with the reason. */
export function unsupportedFaults(cluster: Cluster): ReadonlyMap<FaultKind, string> {
  const reasons = new Map<FaultKind, string>();
  if (!cluster.disk) reasons.set('fill-disk', 'this user may not mount a tmpfs');
  if (cluster.clocks.length === 0) reasons.set('step-clock', 'libfaketime is not installed');
  return reasons;
}
