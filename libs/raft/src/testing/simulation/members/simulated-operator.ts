import type { NodeName } from '@metad/foundation';
import {
  activeMemberNames,
  desiredReplicasOf,
  type SimulatedMemberRegistry,
} from './simulated-member-registry.js';
import type { ReplicaStatus } from '../../../core/index.js';
import type { PlacementPlan } from '../faults/plan.js';
import type { FullNode } from '../nodes/full-node.js';
import type { World } from '../world/world.js';

/**
 * A simulated operator that adds, removes and replaces nodes at random times, and sometimes starts
 * a node on the wrong disk. In a run with placed replicas, the operator also moves replicas.
 */
export class SimulatedOperator {
  private active = true;

  constructor(
    private readonly world: World,
    private readonly nodes: readonly FullNode[],
    private readonly registry: SimulatedMemberRegistry,
    /** Mean time between two actions of the operator, in milliseconds. */
    private readonly everyMs: number,
    private readonly placement: PlacementPlan | null = null,
  ) {}

  start(): void {
    const { placement } = this;
    if (placement?.changesMembers !== false) this.repeat(this.everyMs, () => this.act());
    if (placement !== null) this.repeat(placement.moveEveryMs, () => this.registry.move());
  }

  private repeat(everyMs: number, action: () => void): void {
    this.world.after(this.world.random.fraction() * 2 * everyMs, () => {
      if (!this.active) return;
      if (this.registry.latest !== null) action();
      this.repeat(everyMs, action);
    });
  }

  get counts(): Readonly<Record<string, number>> {
    return this.registry.counts;
  }

  stop(): void {
    this.active = false;
  }

  /** Returns the nodes that have joined the cluster and are not leaving. */
  members(): readonly FullNode[] {
    const names = activeMemberNames(this.registry.latest?.members ?? []);
    return this.nodes.filter(({ name }) => names.includes(name));
  }

  /** Returns the running members that can lose their data now without breaking a quorum. */
  expendable(): readonly FullNode[] {
    return this.members().filter((node) => node.host.up && this.isExpendable(node));
  }

  /**
   * Returns true if this node's data can be destroyed without losing committed entries. That
   * requires a majority of undamaged nodes, not counting this node, in every voter set that may
   * still be in use. Without this check, even a correct Raft implementation would fail the
   * simulation.
   */
  private isExpendable(node: FullNode): boolean {
    const isWhole = (name: NodeName): boolean =>
      this.nodes.some((one) => one !== node && one.name === name && one.isWhole);
    const confs = this.nodes.flatMap(({ lastSeen }) =>
      lastSeen?.isWhole === true ? [lastSeen.raft.confs.latest, lastSeen.raft.confs.applied] : [],
    );
    return confs
      .flatMap(({ voters, votersOutgoing }) => [voters, votersOutgoing])
      .concat(this.registry.votersLately)
      .filter((voters) => voters.includes(node.name))
      .every((voters) => voters.filter(isWhole).length * 2 > voters.length);
  }

  /**
   * Returns true if no member is joining or leaving, and the Raft configuration has the desired
   * voters and learners.
   */
  isSettled({ conf }: ReplicaStatus): boolean {
    const { latest } = this.registry;
    if (latest === null) return false;
    const { voters, learners } = desiredReplicasOf(latest);
    return (
      latest.placement?.isSettled !== false &&
      latest.members.every(({ disk, leaving }) => disk !== null && leaving === undefined) &&
      conf.voters.join() === voters.join() &&
      conf.learners.join() === learners.join()
    );
  }

  /**
   * Simulates an operator mistake by mounting a node's old disk, which was replaced earlier. The
   * cluster must have at least one other member. Returns the affected node, or null if no node
   * qualifies.
   */
  bringOldDiskBack(): FullNode | null {
    const isMissed = (node: FullNode): boolean => this.members().some((other) => other !== node);
    return this.nodes.find((one) => isMissed(one) && one.mistakeDisk()) ?? null;
  }

  private act(): void {
    const { random } = this.world;
    const node = this.nodes[random.below(this.nodes.length)] as FullNode;
    const member = this.registry.find(node.name);
    if (random.below(4) === 0) this.mistake(node);
    else if (member === null) this.add(node);
    else if (member.disk === null || member.leaving !== undefined) return;
    else if (random.below(this.members().length) >= 3 || random.below(10) === 0) this.remove(node);
    else this.replace(node);
  }

  private add(node: FullNode): void {
    node.crash();
    node.replaceDisk();
    this.registry.expect(node.name);
    this.startSoon(node);
  }

  private remove(node: FullNode): void {
    if (this.members().length > 1) this.registry.dismiss(node.name, 'forGood');
  }

  /** Replaces a node's disk with an empty one, and updates the member records after a delay. */
  private replace(node: FullNode): void {
    if (this.members().length < 2 || !this.isExpendable(node)) return;
    node.crash();
    node.replaceDisk();
    this.world.after(this.world.random.below(300), () => {
      this.registry.dismiss(node.name, 'toReturn');
    });
    this.startSoon(node);
  }

  /** Starts a node on its old, replaced disk, and restores the correct disk after a delay. */
  private mistake(node: FullNode): void {
    if (!node.mistakeDisk()) return;
    this.startSoon(node);
    this.world.after(this.world.random.below(3_000), () => {
      if (node.giveDiskBack()) node.start();
    });
  }

  private startSoon(node: FullNode): void {
    this.world.after(this.world.random.below(400), () => {
      if (!node.host.up) node.start();
    });
  }
}
