import type { NodeName } from '@metad/foundation';
import type { ConfState, SingleNodeConfChange } from '../../../core/index.js';
import type { SimulatedOperator } from '../members/simulated-operator.js';
import type { SimulatedNode } from '../nodes/sim-node.js';
import type { SimulatedNetwork } from '../world/simulated-network.js';
import type { World } from '../world/world.js';
import type { EnabledFaults, SimulationPlan } from './plan.js';

type Act = () => void;

const FILE_FAULTS: ReadonlySet<keyof EnabledFaults> = new Set([
  ...(['fullDisks', 'failingSyncs', 'bitRot', 'lostDisks', 'disksPutBack'] as const),
]);

/**
 * Injects the kinds of faults that the simulation plan enables, at random times, and counts them.
 */
export class FaultInjector {
  readonly counts: Record<string, number> = {};
  private active = true;
  private readonly acts: readonly (readonly [keyof EnabledFaults, Act])[];

  constructor(
    private readonly world: World,
    private readonly network: SimulatedNetwork,
    private readonly nodes: readonly SimulatedNode[],
    private readonly plan: SimulationPlan,
    /**
     * The simulated operator that adds, removes and replaces nodes, or null if the run has none. If
     * there is an operator, the fault injector makes no membership changes itself.
     */
    private readonly operator: SimulatedOperator | null,
  ) {
    const all: readonly (readonly [keyof EnabledFaults, Act])[] = [
      ['splits', () => this.split()],
      ['oneWay', () => this.cutOneWay()],
      ['flapping', () => this.flap(10)],
      ['crashes', () => this.crash()],
      ['pauses', () => this.pause()],
      ['transfers', () => this.transfer()],
      ['membership', () => this.changeMembers()],
      ['deadLeaderSignals', () => this.signalDeadLeader()],
      ['duels', () => this.duel()],
      ['slowDisks', () => this.slowDisk()],
      ['fullDisks', () => this.fullDisk()],
      ['failingSyncs', () => this.victim().failSync()],
      ['bitRot', () => this.rot()],
      ['blackouts', () => this.blackout()],
      ['lostDisks', () => this.loseDisk()],
      ['disksPutBack', () => this.putDiskBack()],
    ];
    this.acts = all.filter(
      ([kind]) => plan.mischief[kind] && (operator === null || kind !== 'membership'),
    );
  }

  start(): void {
    if (this.acts.length === 0) return;
    const next = (): void => {
      const delay = this.world.random.fraction() * this.plan.mischiefEveryMs * 2;
      this.world.after(delay, () => {
        if (!this.active) return;
        const [kind, act] = this.pick(this.acts);
        // Faults that affect files are counted by the affected node, not here. Nodes that run only
        // the Raft core have no files and ignore those faults.
        if (!FILE_FAULTS.has(kind)) this.counts[kind] = (this.counts[kind] ?? 0) + 1;
        act();
        next();
      });
    };
    next();
  }

  /** Stops injecting faults, restores all network links, and restarts or resumes every node. */
  stop(): void {
    this.active = false;
    this.network.mendAll();
    for (const node of this.nodes) {
      if (this.operator !== null || this.world.random.below(2) > 0) node.giveDiskBack();
      if (!node.host.up) node.start();
      node.host.resume();
      node.slowDisk(1);
      node.fullDisk(false);
    }
  }

  private pick<T>(list: readonly T[]): T {
    return list[this.world.random.below(list.length)] as T;
  }

  private forAWhile(maxMs: number, undo: Act): void {
    this.world.after(1 + this.world.random.fraction() * maxMs, () => {
      if (this.active) undo();
    });
  }

  /** Picks the target of a fault: the leader with probability `leaderHunt`, otherwise any node. */
  private victim(): SimulatedNode {
    const hunted = this.world.random.fraction() < this.plan.leaderHunt ? this.leader() : null;
    return hunted ?? this.pick(this.nodes);
  }

  private split(): void {
    const alone = this.world.random.below(2) === 0;
    const inside = new Set(
      alone ? [this.victim()] : this.nodes.filter(() => this.world.random.below(2) === 0),
    );
    this.network.mendAll();
    for (const a of this.nodes) {
      for (const b of this.nodes) {
        if (inside.has(a) !== inside.has(b)) this.network.cut(a.name, b.name);
      }
    }
    this.forAWhile(2_000, () => this.network.mendAll());
  }

  private cutOneWay(): void {
    const ends = [this.victim().name, this.pick(this.nodes).name] as const;
    const [from, to] = this.world.random.below(2) > 0 ? ends : [ends[1], ends[0]];
    this.network.cut(from, to);
    this.forAWhile(2_000, () => this.network.mend(from, to));
  }

  private flap(times: number): void {
    const [a, b] = [this.victim().name, this.pick(this.nodes).name];
    this.network.cut(a, b);
    this.network.cut(b, a);
    this.forAWhile(200, () => {
      this.network.mend(a, b);
      this.network.mend(b, a);
      if (times > 0) this.forAWhile(200, () => this.flap(times - 1));
    });
  }

  private crash(): void {
    // Restart some nodes almost immediately, which exposes votes or entries that were not
    // persisted.
    this.crashFor(this.victim(), this.world.random.below(2) > 0 ? 1_500 : 30);
  }

  private crashFor(node: SimulatedNode, maxMs: number): void {
    if (!node.host.up) return;
    node.crash();
    this.forAWhile(maxMs, () => {
      if (!node.host.up) node.start();
    });
  }

  private blackout(): void {
    for (const node of this.nodes) this.crashFor(node, 300);
  }

  private pause(): void {
    const { host } = this.victim();
    host.pause();
    this.forAWhile(1_500, () => host.resume());
  }

  private leader(): SimulatedNode | null {
    const leaders = this.nodes.filter((node) => node.status()?.role === 'leader');
    return leaders.length === 0 ? null : this.pick(leaders);
  }

  private transfer(): void {
    this.leader()?.transfer(this.pick(this.nodes).name);
  }

  private changeMembers(): void {
    const leader = this.leader();
    const conf = leader?.status()?.confInForce;
    if (leader === null || conf === undefined) return;
    const count = 1 + this.world.random.below(3);
    const steps = Array.from({ length: count }, () => this.drawStep(conf));
    const joint = conf.votersOutgoing.length > 0;
    leader.changeMembers({
      steps: joint ? [] : steps,
      autoLeave: this.world.random.below(4) > 0,
    });
  }

  /** Picks a random membership change that aims to keep between two and five voters. */
  private drawStep(conf: ConfState): SingleNodeConfChange {
    const node: NodeName = this.pick(this.nodes).name;
    const isVoter = conf.voters.includes(node);
    if (!isVoter) {
      const few = conf.voters.length < 5;
      return { action: few && this.world.random.below(3) > 0 ? 'addVoter' : 'addLearner', node };
    }
    if (conf.voters.length <= 2) return { action: 'addVoter', node };
    return { action: this.world.random.below(2) > 0 ? 'remove' : 'addLearner', node };
  }

  /**
   * Notifies the other nodes that the leader is down. In most cases the leader is really
   * disconnected first; otherwise the notification is a false alarm.
   */
  private signalDeadLeader(): void {
    const leader = this.leader()?.name;
    if (leader === undefined) return;
    const others = this.nodes.filter((node) => node.host.up && node.name !== leader);
    if (others.length === 0) return;
    for (const { name } of this.world.random.below(4) > 0 ? others : []) {
      this.network.cut(leader, name);
      this.network.cut(name, leader);
    }
    const first = this.pick(others);
    for (const node of others) {
      if (this.world.random.below(4) > 0) node.leaderGone(leader, node === first);
    }
    this.forAWhile(1_500, () => this.network.mendAll());
  }

  /**
   * Provokes a contested election: crashes the leader and makes two other nodes campaign at the
   * same time. The old leader is restarted and crashed again during the election, to test that its
   * vote is persisted.
   */
  private duel(): void {
    const old = this.leader() ?? this.pick(this.nodes);
    const rivals = this.nodes.filter((node) => node !== old);
    const first = this.world.random.below(rivals.length);
    const duellists = [rivals[first], rivals[(first + 1) % rivals.length]];
    const tripMs = 1 + this.plan.links.delayMs;
    this.crashFor(old, 2 * tripMs);
    // Wait until the old leader's messages have arrived. If they arrived later, they would make the
    // two new candidates abandon their elections.
    this.world.after(2 * tripMs, () => {
      if (!this.active) return;
      for (const node of rivals) node.leaderGone(old.name, duellists.includes(node));
      for (let times = this.world.random.below(6); times > 0; times -= 1) {
        this.world.after(this.world.random.fraction() * 6 * tripMs, () => {
          if (this.active) this.crashFor(old, 5);
        });
      }
    });
  }

  private slowDisk(): void {
    const node = this.victim();
    node.slowDisk(10 + this.world.random.below(100));
    this.forAWhile(1_500, () => node.slowDisk(1));
  }

  private fullDisk(): void {
    const node = this.victim();
    node.fullDisk(true);
    this.forAWhile(1_500, () => node.fullDisk(false));
  }

  private rot(): void {
    const node = this.pickSound();
    if (node === null) return;
    node.rot();
    this.crashFor(node, 30);
  }

  /**
   * Picks a running voter whose data can be destroyed without losing committed entries. Returns
   * null if there is no such voter.
   */
  private pickSound(): SimulatedNode | null {
    if (this.operator !== null) {
      const expendable = this.operator.expendable();
      return expendable.length === 0 ? null : this.pick(expendable);
    }
    const { membership } = this.plan.mischief;
    if (membership || this.nodes.some((node) => node.damaged)) return null;
    // Do not destroy a disk before the first entry is committed. Until then, the cluster cannot
    // tell a node with an empty replacement disk from a node with its original disk.
    if (!this.nodes.some((node) => (node.status()?.commit ?? 0) > 0)) return null;
    const node = this.pick(this.nodes.slice(0, this.plan.voters));
    return node.host.up ? node : null;
  }

  private loseDisk(): void {
    const node = this.pickSound();
    if (node === null) return;
    this.crashFor(node, 1_500);
    node.loseDisk();
    this.forAWhile(4_000, () => {
      if (node.giveDiskBack()) node.start();
    });
  }

  /**
   * Rolls a voter's disk back to an earlier copy. If no voter has a usable copy, makes a copy of
   * one voter's disk for a later rollback.
   */
  private putDiskBack(): void {
    const node = this.pickSound();
    if (node === null) return;
    const voters = this.operator?.members() ?? this.nodes.slice(0, this.plan.voters);
    const back = (this.operator?.expendable() ?? voters).find(
      (voter) => voter.host.up && voter.putDiskBack(voters),
    );
    if (back !== undefined) {
      back.start();
      return;
    }
    this.crashFor(node, 30);
    node.copyDisk();
  }

  /**
   * Called when a node changes its role or term, or when a leader advances its commit index.
   * Occasionally crashes or isolates that node before the other nodes learn of the change.
   */
  onMoment(node: SimulatedNode): void {
    const { random } = this.world;
    if (!this.active || !this.plan.mischief.ambushes || random.fraction() > this.plan.ambushRate)
      return;
    this.counts['ambushes'] = (this.counts['ambushes'] ?? 0) + 1;
    this.world.after(random.fraction() * 3, () => {
      if (!this.active) return;
      if (random.below(2) === 0) this.crashFor(node, random.below(2) > 0 ? 800 : 30);
      else this.isolate(node);
    });
  }

  private isolate(node: SimulatedNode): void {
    for (const { name } of this.nodes) {
      this.network.cut(node.name, name);
      this.network.cut(name, node.name);
    }
    this.forAWhile(1_500, () => this.network.mendAll());
  }
}
