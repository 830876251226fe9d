import { invariant } from '@metad/foundation';
import {
  activeMemberNames,
  decideSystemCommand,
  type SystemCommand,
  type SystemState,
} from '@metad/state-machine';
import { nextMove, planPlacement, without } from '../placement-plan.js';

/** The state of partition 0 of a cluster whose moves succeed when a test says so. */
export class PlacedCluster {
  state: SystemState;
  private disks = 0;

  /** Creates the nodes n1, n2 and so on, one for each item of `zones`. */
  constructor(zones: readonly (string | undefined)[], partitions: number, replicas?: 3 | 5) {
    const nodes = zones.map((zone, at) => ({ node: `n${at + 1}`, zone }));
    const disks = Object.fromEntries(nodes.map(({ node }) => [node, `disk-${node}`]));
    const known = Object.fromEntries(
      nodes.flatMap(({ node, zone }) => (zone ? [[node, zone]] : [])),
    );
    const began = { disks, partitions, ...(replicas && { replicas, zones: known }) };
    const about = { clusterId: 'c', incarnation: 'i', featureLevel: 3, began };
    this.state = decideSystemCommand(null, { type: 'InitCluster', ...about }).state as SystemState;
    for (const { node, zone } of nodes) this.reportZone(node, zone);
  }

  /** Applies a command. Returns the rule that rejects the command, if there is one. */
  apply(command: SystemCommand): string | undefined {
    const { state, refusal } = decideSystemCommand(this.state, command);
    this.state = state ?? this.state;
    return refusal?.rule;
  }

  add(node: string, zone?: string): void {
    this.apply({ type: 'ExpectMember', node });
    this.apply({ type: 'AdmitDisk', node, disk: `d${(this.disks += 1)}`, ...(zone && { zone }) });
    this.reportZone(node, zone);
  }

  /** Starts the next move of every partition, from a new plan. Returns the number of new copies. */
  startMoves(): number {
    const { state } = this;
    const moves = planPlacement(state).flatMap((nodes, at) => nextMove(state, at + 1, nodes) ?? []);
    let copies = 0;
    for (const { partition, target } of moves) {
      const { settled = [], holders = [] } = state.placement?.partitions[partition - 1] ?? {};
      const [added, removed] = [without(target, settled), without(settled, target)];
      invariant(added.length <= 1 && removed.length <= 1, 'a move changes one replica at a time');
      copies += without(target, holders).length;
    }
    this.apply({ type: 'MoveReplicas', moves });
    return copies;
  }

  settleMoves(isFinished: (partition: number) => boolean = () => true): void {
    this.state.placement?.partitions.forEach(({ generation }, at) => {
      if (isFinished(at + 1))
        this.apply({ type: 'Settled', partition: at + 1, generation, index: 9 });
    });
    for (const { node, disk } of this.state.members) {
      if (disk !== null) this.apply({ type: 'ForgetDisk', node, disk });
    }
  }

  /** Runs moves until nothing changes. Returns the number of replicas that were copied. */
  converge(): number {
    let copies = 0;
    for (let round = 0, before: SystemState | null = null; before !== this.state; round += 1) {
      invariant(round < 50, 'the placement converges');
      before = this.state;
      copies += this.startMoves();
      this.settleMoves();
    }
    return copies;
  }

  settled(): (readonly string[])[] {
    return this.state.placement?.partitions.map(({ settled }) => settled) ?? [];
  }

  /** Returns the number of replicas on each member that stays. */
  loads(): number[] {
    return activeMemberNames(this.state).map(
      (node) => this.settled().filter((nodes) => nodes.includes(node)).length,
    );
  }

  private reportZone(node: string, zone: string | undefined): void {
    this.apply({ type: 'SetRules', node, rules: {}, ...(zone && { zone }) });
  }
}
