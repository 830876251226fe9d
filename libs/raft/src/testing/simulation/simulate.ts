/**
 * Runs a Raft cluster in virtual time from one seed. A run injects faults while clients read and
 * write, then removes the faults and requires the cluster to recover. The oracle checks the safety
 * invariants after every event, and the clients' history is checked for linearizability at the end.
 */
import type { NodeName } from '@metad/foundation';
import type { RetentionStatus } from '../../node/raft-node-port.js';
import { FaultInjector } from './faults/fault-injector.js';
import { adaptToPlacement, type DiskFaults, type SimulationPlan } from './faults/plan.js';
import type { PlantedBug } from './faults/planted-bugs.js';
import { checkStepDown } from './faults/step-down-check.js';
import { SimulatedMemberRegistry } from './members/simulated-member-registry.js';
import { SimulatedOperator } from './members/simulated-operator.js';
import { createCoreNodes, createFullNodes, namesOf } from './nodes/create-nodes.js';
import type { FullNode } from './nodes/full-node.js';
import type { SimulatedNode } from './nodes/sim-node.js';
import { Oracle, type ObservedNodeState } from './oracle/oracle.js';
import { Violation, assertInvariant } from './oracle/violation.js';
import { PlacementChecker } from './placement/placement-checker.js';
import type { SharedPlacement } from './placement/simulated-placement.js';
import { proposeHorizons } from './retention/retention-workload.js';
import { SimulatedClient, ClientHistory } from './workload/client.js';
import { findLinearizabilityViolation, type RegisterOperation } from './workload/history.js';
import { FAULT_FREE_LINKS, SimulatedNetwork } from './world/simulated-network.js';
import { World } from './world/world.js';

/**
 * Selects what a simulation runs. `core` runs only the Raft core and is much faster. `whole` runs
 * production nodes. `members` runs production nodes and a simulated operator who adds, removes and
 * replaces them. `retention` runs production nodes whose history is trimmed, in some runs with the
 * operator. `placement` runs production nodes of which only some hold a replica, while replicas move,
 * are deleted and return.
 */
export type SimulationDetailLevel = 'core' | 'whole' | 'members' | 'retention' | 'placement';

/** Statistics of a simulation run that found no violation. */
export interface SimulationReport {
  readonly seed: number;
  readonly virtualMs: number;
  readonly events: number;
  readonly applied: number;
  readonly operations: number;
  readonly faults: Readonly<Record<string, number>>;
}

const FAULT_FREE_DISK: DiskFaults = { syncMs: 1, laggardFactor: 1, stalling: 0, stallMs: 0 };
/** Number of simulation events between two checks that the logs of all nodes match. */
const compareEvery = 500;
/** Time within which trimming must finish. The base keeper pauses for up to a minute. */
const TRIMMING_MS_MAX = 90_000;
/** Interval at which the end of a run looks for the remains of deleted replicas. */
const DELETION_CHECK_MS = 200;

class Run {
  private readonly world: World;
  private readonly network: SimulatedNetwork;
  private readonly oracle = new Oracle();
  private readonly history = new ClientHistory();
  private readonly nodes: readonly SimulatedNode[];
  /** All nodes if the run has horizons, and otherwise none. */
  private readonly trimmingNodes: readonly FullNode[] = [];
  /** All nodes if the run has placed replicas, and otherwise none. */
  private readonly placedNodes: readonly FullNode[] = [];
  private readonly placement: SharedPlacement | null;
  private readonly nemesis: FaultInjector;
  private readonly operator: SimulatedOperator | null = null;
  private readonly staggerMs: number;
  private over = false;

  constructor(
    private readonly plan: SimulationPlan,
    private readonly level: SimulationDetailLevel,
    sabotage: PlantedBug | null,
  ) {
    this.staggerMs = level === 'core' ? 0 : plan.staggerMs;
    this.world = new World(plan.seed, level !== 'core');
    this.network = new SimulatedNetwork(this.world);
    const { world, network, oracle } = this;
    const isPlaced = level === 'placement';
    const trims = isPlaced ? plan.placement.trims : level === 'retention';
    const retention = trims ? plan.retention : null;
    const placedOn = isPlaced ? namesOf(plan).slice(0, plan.voters) : null;
    const records =
      level === 'members' || isPlaced || retention?.changesMembers === true
        ? new SimulatedMemberRegistry(world.random, sabotage?.admitsHastily === true, placedOn)
        : null;
    const placement =
      isPlaced && records !== null
        ? { plan: plan.placement, records, checker: new PlacementChecker(oracle, records) }
        : null;
    this.placement = placement;
    const cast = { plan, world, network, oracle, sabotage, records, retention, placement };
    if (level === 'core') this.nodes = createCoreNodes(cast);
    else {
      const nodes = createFullNodes(cast);
      this.nodes = nodes;
      if (retention !== null) this.trimmingNodes = nodes;
      if (isPlaced) this.placedNodes = nodes;
      this.operator =
        records &&
        new SimulatedOperator(world, nodes, records, plan.ordersEveryMs, placement?.plan);
    }
    this.nemesis = new FaultInjector(world, network, this.nodes, plan, this.operator);
  }

  async run(): Promise<SimulationReport> {
    const { world, plan, network, nodes } = this;
    world.afterEvent = () => this.check();
    for (const node of nodes) {
      if (this.staggerMs === 0) node.start();
      else world.after(world.random.below(this.staggerMs), () => node.start());
    }
    this.makeClients().forEach((client) => client.start(() => this.over));
    // In runs that simulate an operator who adds and removes nodes, inject no faults until the
    // cluster has bootstrapped. The other runs already test bootstrapping under faults.
    const hasBegun = (): boolean => nodes.some((node) => (node.status()?.commit ?? 0) > 0);
    if (this.operator !== null) await world.runUntil(plan.recoveryMs, hasBegun);
    network.faults = plan.links;
    nodes.forEach((node, at) => {
      const syncMs = plan.disk.syncMs * (at === 0 ? plan.disk.laggardFactor : 1);
      node.diskFaults({ ...plan.disk, syncMs });
    });
    this.nemesis.start();
    this.operator?.start();
    if (this.trimmingNodes.length > 0)
      proposeHorizons(world, nodes, plan.retention, () => this.over);
    this.aimPowerFailures(true);
    await world.runUntil(world.now + plan.faultsMs);
    this.aimPowerFailures(false);
    this.operator?.stop();
    this.nemesis.stop();
    network.faults = FAULT_FREE_LINKS;
    for (const node of nodes) node.diskFaults(FAULT_FREE_DISK);
    this.over = true;
    await this.recover('last');
    if (
      this.level === 'whole' &&
      (await checkStepDown(world, plan, nodes, this.client('during')))
    ) {
      await this.recover('after');
    }
    await this.checkDeletions();
    await this.checkRetention();
    await this.tryOldDisk();
    this.judge();
    return this.report();
  }

  private makeClients(): readonly SimulatedClient[] {
    return Array.from({ length: this.plan.clients }, (_, at) => this.client(`c${at + 1}`));
  }

  private client(name: string): SimulatedClient {
    const { plan, world, nodes, history } = this;
    return new SimulatedClient(name, world, nodes, history, plan.keys, plan.thinkMs);
  }

  private witnesses(): readonly ObservedNodeState[] {
    return this.nodes.map((node) => node.witness()).filter((witness) => witness !== null);
  }

  private aimPowerFailures(isEnabled: boolean): void {
    for (const { retention } of this.trimmingNodes) retention?.aimPowerFailures(isEnabled);
    for (const { placement } of this.placedNodes) placement?.aimPowerFailures(isEnabled);
  }

  /** Checks that every member outside the settled placement deletes its replica and its files. */
  private async checkDeletions(): Promise<void> {
    const holders = this.placement?.records.latest?.placement?.holders;
    if (holders === undefined) return;
    const remains = (): string[] =>
      (this.operator?.members() ?? [])
        .filter(({ name }) => !holders.includes(name))
        .flatMap((node) => node.remainsOfReplica().map((what) => `${node.name} has ${what}`));
    const deadline = this.world.now + this.plan.recoveryMs;
    while (remains().length > 0 && this.world.now < deadline) {
      await this.world.runUntil(this.world.now + DELETION_CHECK_MS);
    }
    assertInvariant(
      remains().length === 0,
      () => `placement: replicas were not deleted: ${remains().join(', ')}`,
    );
  }

  /**
   * Checks that every member removes its history up to the horizon, and that it obtains the base if
   * any member has the base. Then checks each member's files.
   */
  private async checkRetention(): Promise<void> {
    if (this.trimmingNodes.length === 0) return;
    const members = (): FullNode[] => {
      const leader = this.nodes.findLast((node) => node.status()?.role === 'leader')?.status();
      return this.trimmingNodes.filter((node) => node.status() && leader?.progress.has(node.name));
    };
    const statuses = (): RetentionStatus[] =>
      members().flatMap((node) => node.retentionStatus() ?? []);
    const isTrimmed = (): boolean => {
      const { horizon } = this.oracle;
      const all = statuses();
      const bases = all.filter(({ base }) => base >= horizon).length;
      const isBaseShared = bases === all.length || all.every(({ base }) => base !== horizon);
      return (
        this.isConverged() && isBaseShared && all.every((one) => one.removedThrough >= horizon)
      );
    };
    await this.world.runUntil(this.world.now + TRIMMING_MS_MAX, isTrimmed);
    assertInvariant(
      isTrimmed(),
      () => `liveness: trimming did not finish: ${JSON.stringify(statuses())}; ${this.describe()}`,
    );
    for (const node of members()) await node.checkRetention();
  }

  private check(): void {
    for (const node of this.trimmingNodes) node.stopIfPowerFailed();
    for (const node of this.placedNodes) node.stopIfPowerFailed();
    this.placement?.checker.checkCopies(this.placedNodes.map((node) => node.logCopy()));
    const witnesses = this.witnesses();
    for (const witness of witnesses) {
      if (this.oracle.observe(witness)) this.onMoment(witness.name);
    }
    if (this.world.events % compareEvery === 0) this.oracle.compareLogs(witnesses);
  }

  private onMoment(name: NodeName): void {
    const node = this.nodes.find((other) => other.name === name);
    if (node !== undefined) this.nemesis.onMoment(node);
  }

  /** Checks liveness: a client must succeed again, and every member must apply the whole log. */
  private async recover(clientName: string): Promise<void> {
    const { world, plan } = this;
    const deadline = world.now + plan.recoveryMs;
    let alive = false;
    this.client(clientName).prove(() => {
      alive = true;
    });
    await world.runUntil(deadline, () => alive && this.isConverged());
    assertInvariant(
      alive,
      () => `liveness: no progress in ${plan.recoveryMs} ms: ${this.describe()}`,
    );
    assertInvariant(
      this.isConverged(),
      () => `liveness: not every member has applied the whole log: ${this.describe()}`,
    );
  }

  private async tryOldDisk(): Promise<void> {
    const node = this.operator?.bringOldDiskBack() ?? null;
    if (node === null) return;
    node.fullDisk(false);
    node.diskFaults(FAULT_FREE_DISK);
    node.start();
    await this.world.runUntil(this.world.now + 1_500, () => node.isMistaken);
    assertInvariant(
      !node.isMistaken,
      () => `membership: ${node.name} was admitted with an old, replaced disk`,
    );
  }

  private isConverged(): boolean {
    const leaders = this.nodes.filter((node) => node.status()?.role === 'leader');
    const status = leaders[leaders.length - 1]?.status();
    if (!status || status.commit !== status.lastIndex || status.conf !== status.confInForce) {
      return false;
    }
    if (this.operator?.isSettled(status) === false) return false;
    return [...status.progress.keys()].every((name) => {
      const member = this.nodes.find((node) => node.name === name);
      const known = member?.status() ?? null;
      if (known !== null) return known.applied === status.lastIndex;
      // Do not wait for a node with a damaged log to catch up, unless the run simulates an operator
      // who replaces nodes. If the damage destroyed the node's Raft configuration, the node cannot
      // rejoin until it is replaced.
      return this.operator === null && member?.damaged === true;
    });
  }

  private describe(): string {
    return this.nodes
      .map((node) => {
        const status = node.status();
        const trouble = node.lastTrouble === null ? '' : ` (${node.lastTrouble})`;
        return status === null ? `${node.name} down${trouble}` : describeStatus(status);
      })
      .join('; ');
  }

  private judge(): void {
    this.oracle.compareLogs(this.witnesses());
    for (const [id, index] of this.history.acknowledged) {
      const at = this.oracle.effects.get(id);
      assertInvariant(
        at !== undefined,
        () => `durability: ${id}, acknowledged at ${index}, had no effect`,
      );
      assertInvariant(
        at <= index,
        () => `${id} was acknowledged at ${index}, before its effect at ${at}`,
      );
    }
    const byKey = new Map<string, RegisterOperation[]>();
    for (const operation of this.history.operations) {
      const list = byKey.get(operation.key) ?? [];
      list.push(operation);
      byKey.set(operation.key, list);
    }
    for (const [key, operations] of byKey) {
      const fault = findLinearizabilityViolation(key, operations);
      assertInvariant(fault === null, () => `linearizability: ${fault}`);
    }
  }

  private report(): SimulationReport {
    const { world, plan, network, nodes, nemesis, oracle, history: ledger } = this;
    const disks: Record<string, number> = {};
    for (const { counts } of nodes) {
      for (const [kind, count] of Object.entries(counts)) disks[kind] = (disks[kind] ?? 0) + count;
    }
    const { sent: _sent, ...links } = network.counts;
    return {
      seed: plan.seed,
      virtualMs: world.now,
      events: world.events,
      applied: oracle.appliedMax,
      operations: ledger.operations.length + ledger.increments.size,
      faults: { ...nemesis.counts, ...this.operator?.counts, ...links, ...disks },
    };
  }
}

const describeStatus = (status: NonNullable<ReturnType<SimulatedNode['status']>>): string =>
  `${status.self} ${status.role}@${status.term} leader=${status.leader} last=${status.lastIndex} ` +
  `commit=${status.commit} applied=${status.applied} ` +
  `voters=${status.confInForce.voters.join(',')}/${status.confInForce.votersOutgoing.join(',')}`;

/** Runs one simulation plan to its end. Throws `Violation` if an invariant is broken. */
export async function runSimulation(
  plan: SimulationPlan,
  level: SimulationDetailLevel,
  sabotage: PlantedBug | null = null,
): Promise<SimulationReport> {
  return new Run(level === 'placement' ? adaptToPlacement(plan) : plan, level, sabotage).run();
}

export { Violation };
