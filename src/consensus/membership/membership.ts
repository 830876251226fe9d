import { Inject, Injectable } from '@nestjs/common';
import { Rounds, type Clock, type NodeName, type PartitionId, type Term } from '@metad/foundation';
import {
  wantedReplicas,
  type Member,
  type SystemCommand,
  type SystemResult,
  type SystemState,
} from '@metad/state-machine';
import { judge, NotAdmitted, type Hello } from '@metad/raft';
import { Faults } from '../../common/faults.js';
import type { Logger } from '../../common/logger.js';
import { CLOCK, LOGGER } from '../../common/tokens.js';
import { Consensus } from '../consensus.js';
import { entryStamp } from '../entry-stamp.js';
import { PartitionMachines } from '../partition-machines.js';
import { SYSTEM_PARTITION } from '../system-partition.js';
import { PeerHandshake } from './peer-handshake.js';

const roundMs = 200;
/** Changes begun in one round: each lets a partition's leader send a replica all it has. */
const changesPerRound = 64;
const linearizeMs = 1_000;
/** A node that wants to join asks several times a second. */
const askerMs = 5_000;
const askersMax = 32;
/**
 * Rounds between two looks whether this node still belongs, while it is in doubt, and between two
 * calls to those that may not know that a new history has begun.
 */
const doubtRounds = 10;

/** A node that has asked whether the cluster exists. */
export type Asker = Pick<Hello, 'node' | 'identity' | 'hasLog' | 'former'>;

/**
 * Brings the replicas of each partition to where partition 0 wants them. Each partition's leader
 * takes its own steps; the leader of partition 0 lets disks in, and forgets them once no partition
 * counts on them. All of it is computed from what is, so that nothing is left over after a crash.
 */
@Injectable()
export class Membership {
  readonly rounds: Rounds;
  private readonly askers = new Map<string, { readonly asker: Asker; readonly at: number }>();
  /** Partitions that stand as these members want it. */
  private settled: { readonly members: readonly Member[]; readonly done: Set<PartitionId> } | null =
    null;
  private pinned: SystemState['pinned'] = undefined;
  /** By partition: who is waited for. */
  readonly waiting = new Map<PartitionId, readonly NodeName[]>();
  private doubts = 0;
  private calls = 0;
  /** Somebody says that the history of this node has ended. */
  private isLeftBehind = false;
  /** Partitions that this node leads, in the term in which it has made sure of the members. */
  private currentIn: ReadonlyMap<PartitionId, Term | null> = new Map();
  private leave: () => void = () => undefined;

  constructor(
    private readonly consensus: Consensus,
    private readonly machines: PartitionMachines,
    @Inject(PeerHandshake) private readonly handshake: Pick<PeerHandshake, 'hello' | 'greetAll'>,
    @Inject(Faults) private readonly faults: Pick<Faults, 'report'>,
    @Inject(CLOCK) private readonly clock: Clock,
    @Inject(LOGGER) logger: Logger,
  ) {
    const onTrouble = (error: unknown): void =>
      logger.debug({ err: error }, 'a change of members has to wait');
    this.rounds = new Rounds(clock, roundMs, () => this.round(), onTrouble);
  }

  /** `leave` is called now and then while this node is being taken out of the cluster. */
  onLeaving(leave: () => void): void {
    this.leave = leave;
  }

  /** Another node has asked whether the cluster exists. */
  heard(asker: Asker): void {
    const { incarnation } = this.machines.system.state() ?? {};
    if (incarnation !== undefined && asker.former?.includes(incarnation)) this.isLeftBehind = true;
    if (asker.hasLog || (this.askers.size >= askersMax && !this.askers.has(asker.node))) return;
    this.askers.set(asker.node, { asker, at: this.clock.monotonic() });
  }

  /** Nodes with an empty disk that want to join, by name. */
  asking(): readonly Asker[] {
    const since = this.clock.monotonic() - askerMs;
    for (const [node, { at }] of this.askers) if (at < since) this.askers.delete(node);
    const disks = this.machines.members?.disks;
    const askers = [...this.askers.values()].map(({ asker }) => asker);
    return askers.filter(({ node, identity }) => disks?.[node] !== identity);
  }

  /** For the leader of partition 0. */
  async propose(command: SystemCommand): Promise<SystemResult> {
    const { consensus, machines, clock } = this;
    const stamp = entryStamp(clock, machines.system.state()?.featureLevel ?? 1);
    return consensus.proposeSystem(stamp, command);
  }

  private async round(): Promise<void> {
    const { machines, consensus } = this;
    const known = machines.system.state();
    if (known === null) return;
    await this.doubt(known);
    await this.beCurrent();
    const state = machines.system.state() ?? known;
    await this.move(state);
    if (consensus.serves(SYSTEM_PARTITION)) {
      await this.admit(state);
      await this.forget(state);
      await this.callLeftBehind(state);
    }
  }

  /**
   * Nodes that were given up may come back, a majority of them together: they would go on with the
   * history that has ended, and serve it. Being asked, they hear of the new one.
   */
  private async callLeftBehind({ former = [] }: SystemState): Promise<void> {
    this.calls = former.length === 0 ? 0 : this.calls + 1;
    if (this.calls % doubtRounds === 1) await this.handshake.greetAll();
  }

  /** A new leader may know of members that are gone by now: it must not bring them back. */
  private async beCurrent(): Promise<void> {
    const { consensus } = this;
    const led = consensus.ledPartitions().map((id) => [id, consensus.termOf(id)] as const);
    const isNew = led.filter(([id, term]) => this.currentIn.get(id) !== term);
    if (isNew.length === 0) return;
    await consensus.linearize(SYSTEM_PARTITION, linearizeMs);
    // Whoever led them meanwhile may have changed them.
    for (const [id] of isNew) this.settled?.done.delete(id);
    this.currentIn = new Map(led);
  }

  /** Takes the next step of every partition that this node leads. */
  private async move(state: SystemState): Promise<void> {
    const { consensus } = this;
    if (this.settled?.members !== state.members || this.pinned !== state.pinned) {
      this.settled = { members: state.members, done: new Set() };
      this.pinned = state.pinned;
      this.waiting.clear();
    }
    const { done } = this.settled;
    let changes = 0;
    for (const partition of consensus.ledPartitions()) {
      if (changes === changesPerRound) return;
      if (done.has(partition)) continue;
      const step = await consensus.node.moveTowards(partition, wantedReplicas(state, partition));
      if (step?.kind === 'settled') done.add(partition);
      if (step?.kind === 'change') changes += 1;
      if (step?.kind === 'wait' && step.for.length > 0) this.waiting.set(partition, step.for);
      else this.waiting.delete(partition);
    }
  }

  /** Lets in who is expected and has come with an empty disk. */
  private async admit(state: SystemState): Promise<void> {
    for (const { node, identity: disk } of this.asking()) {
      const isExpected = state.members.some((one) => one.node === node && one.disk === null);
      if (!isExpected || !(await this.haveForgotten(state, node))) continue;
      await this.propose({ type: 'AdmitDisk', node, disk });
    }
  }

  /**
   * Every member has recorded that the node's former disk is gone. Who has not could count its
   * vote, if it came back, for a partition in whose log the new disk votes already.
   */
  private async haveForgotten({ members, forgotten }: SystemState, node: string): Promise<boolean> {
    const before = forgotten?.[node];
    if (before === undefined) return true;
    const heard = [this.handshake.hello(), ...(await this.handshake.greetAll())];
    const recorded = heard.filter((one) => one.forgotten.includes(before)).map((one) => one.node);
    const counting = members.filter(({ disk }) => disk !== null);
    return counting.every((member) => recorded.includes(member.node));
  }

  /** Forgets the disks of those that leave, once no partition has them any more. */
  private async forget(state: SystemState): Promise<void> {
    const { consensus } = this;
    for (const { node, disk, leaving } of state.members) {
      if (leaving === undefined || disk === null) continue;
      let isGone = true;
      for (const partition of consensus.node.partitions()) {
        isGone = isGone && !this.counts(partition, node);
        // What this replica has applied may be old, and so may be whom it counts.
        if (isGone) await consensus.linearize(partition, linearizeMs);
        isGone = isGone && !this.counts(partition, node);
      }
      if (isGone) await this.propose({ type: 'ForgetDisk', node, disk });
    }
  }

  private counts(partition: PartitionId, node: string): boolean {
    const status = this.consensus.node.status(partition);
    if (status === null || (status.state !== 'running' && status.state !== 'quiet')) return true;
    // A change that is not committed yet may come to be.
    return [status.conf, status.confInForce].some(
      ({ voters, votersOutgoing, learners, learnersNext }) =>
        [voters, votersOutgoing, learners, learnersNext].some((names) =>
          (names as readonly string[]).includes(node),
        ),
    );
  }

  /** A node that nobody speaks to any more may have been removed, or replaced. */
  private async doubt({ members }: SystemState): Promise<void> {
    const { consensus, handshake, faults } = this;
    const own = members.find(({ node }) => node === consensus.node.self);
    const isLed = consensus.leaderOf(SYSTEM_PARTITION) !== null;
    const isSure = own?.leaving === undefined && isLed && !this.isLeftBehind;
    this.doubts = isSure ? 0 : this.doubts + 1;
    if (isSure || this.doubts % doubtRounds !== 1) return;
    if (own?.leaving !== undefined) this.leave();
    this.isLeftBehind = false;
    const self = handshake.hello();
    const heard = await handshake.greetAll();
    try {
      judge(self, heard, self.disks);
    } catch (error) {
      if (!(error instanceof NotAdmitted)) throw error;
      faults.report(error);
    }
  }
}
