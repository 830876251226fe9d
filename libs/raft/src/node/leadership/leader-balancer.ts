import type { NodeName, Term } from '@metad/foundation';
import type { ConfChange } from '../../core/index.js';
import {
  nodesLeadingMorePartitions,
  planLeaderCountBalancing,
  planLeaderConsolidation,
  planLoadBalancingTransfer,
  type NodeLeaderLoad,
  type LeadershipTransfer,
  type LocallyLedPartition,
} from './leadership-plan.js';
import { PlacedLeaderPlanner } from './placed-leader-planner.js';
import type { LeaderPlacement } from './preferred-leaders.js';
import { TransferBackoff } from './transfer-backoff.js';
import type { Partition } from '../partition/partition.js';
import type { PeerLinks } from '../peer/peer-links.js';

/**
 * Maximum number of entries by which a follower may lag and still be chosen as the target of a
 * leadership transfer. A busy partition appends about this many entries in one round trip.
 */
const lagEntriesMax = 1_024;
/**
 * Maximum fraction of its leaderships that a node transfers in one balancing step. A node may
 * always transfer up to `stepMin` leaderships.
 */
const stepPart = 1 / 8;
const stepMin = 4;
/**
 * Number of consecutive balancing steps in which the nodes' loads must be uneven before a
 * leadership is transferred.
 */
const loadPatienceSteps = 5;
/**
 * Number of balancing steps to wait after transferring a leadership to even out load, so that the
 * effect can be measured before the next transfer.
 */
const loadRestSteps = 30;
/** Load differences up to this many entries per second do not justify a leadership transfer. */
const loadGapMin = 200;

/**
 * Balances partition leaders across nodes. While all nodes have spare CPU, the balancer moves all
 * leaders to one node. Otherwise it first evens out the number of leaders per node, and then the
 * load. It moves a few leaders at a time, and only when no elections are running. Each node plans
 * independently from the status that its peers report, and the plans converge.
 *
 * A transfer pauses its partition and makes clients retry. Uneven leader counts are fixed at once,
 * because they follow an election or restart, when clients retry anyway. Load measurements are
 * noisy, so leaders are moved for load only if the difference lasts, one at a time and with a long
 * pause after each.
 *
 * In a cluster with a replication factor, `PlacedLeaderPlanner` plans the transfers instead. Leaders
 * are then never kept together on one node and never moved for load.
 *
 * A standby node, which is outside the leader zones, hands each partition to a voter that is not
 * standby, if one can take over. Apart from that, each of the two groups balances only within itself.
 * A node's own report decides its group, so all nodes see the same groups whatever their settings are,
 * and no leadership moves back to a standby node.
 */
export class LeaderBalancer {
  private patience = 0;
  private rest = 0;
  private readonly placedPlanner: PlacedLeaderPlanner;
  private readonly standbyBackoff = new TransferBackoff();
  /** The term in which this node last tried to hand over a partition before its own removal. */
  private readonly handOverTerms = new WeakMap<Partition, Term>();

  constructor(
    private readonly peers: PeerLinks,
    private readonly transfer: (partition: Partition, to: NodeName) => void,
    private readonly placement: () => LeaderPlacement | null = () => null,
  ) {
    this.placedPlanner = new PlacedLeaderPlanner(peers.self);
  }

  /** Runs one balancing step over all partitions of this node. */
  step(partitions: Iterable<Partition>): void {
    if (this.rest > 0) this.rest -= 1;
    const led: Partition[] = [];
    const placement = this.placement();
    const unlistedLeaders: NodeName[] = [];
    for (const partition of partitions) {
      const { id, leader, serving } = partition;
      if (serving) led.push(partition);
      if (leader !== null && placement?.voters.has(id) === false) unlistedLeaders.push(leader);
    }
    const { self, mayGather } = this.peers;
    const isStandby = this.peers.isStandby(self);
    const available = this.shares(led);
    const shares = available.filter(({ node }) => this.peers.isStandby(node) === isStandby);
    const preceding = isStandby ? available.filter((share) => !shares.includes(share)) : [];
    if (isStandby && this.handOverToLeaderZones(led, preceding)) return;
    if (placement !== null) {
      const movable = led.map((partition) => this.asLed(partition));
      const precedingNodes = preceding.map(({ node }) => node);
      const view = { placement, shares, precedingNodes, led: movable, unlistedLeaders };
      for (const plan of this.placedPlanner.plan(view, transfersPerStep(led))) this.give(led, plan);
    } else if (mayGather) {
      if (nodesLeadingMorePartitions(self, shares).length > 0)
        this.moveSome(led, shares, planLeaderConsolidation);
    } else if (isCountUneven(self, shares)) this.moveSome(led, shares, planLeaderCountBalancing);
    else if (this.isLoadUneven(shares)) this.evenLoad(led, shares);
    else this.patience = 0;
  }

  /**
   * In a cluster with a replication factor, transfers a partition's leadership to a remaining voter
   * if `change` would take this node's vote away. Returns true if the change must wait for that
   * transfer. The transfer is tried once per term, so that a failed transfer cannot block a move.
   */
  handOverBefore(partition: Partition, change: ConfChange): boolean {
    const { self } = this.peers;
    const leaving = change.steps.filter(({ action }) => action !== 'addVoter');
    const isLeaving = (voter: NodeName): boolean => leaving.some(({ node }) => node === voter);
    if (!isLeaving(self) || this.placement() === null) return false;
    const { role, term, transferTarget } = partition.replica.status();
    if (role !== 'leader' || transferTarget !== null) return true;
    if (this.handOverTerms.get(partition) === term) return false;
    const candidates = caughtUpVoters(partition);
    const staying = this.shares([])
      .filter(({ node }) => candidates.includes(node) && !isLeaving(node))
      .sort((a, b) => a.leaders - b.leaders);
    const [successor] = this.peers.bestSuited(staying.map(({ node }) => node));
    if (successor === undefined) return false;
    this.handOverTerms.set(partition, term);
    this.transfer(partition, successor);
    return true;
  }

  /** Starts transfers from this standby node to `receivers`, and returns true if it started any. */
  private handOverToLeaderZones(led: readonly Partition[], receivers: readonly Share[]): boolean {
    const { self, mayGather } = this.peers;
    const shares = receivers.map((share) => ({ ...share }));
    const wanted = led.flatMap((one) => {
      const { partition, candidates } = this.asLed(one);
      const fit = shares
        .filter(({ node }) => candidates.includes(node))
        .sort((a, b) => (mayGather ? b.leaders - a.leaders : a.leaders - b.leaders));
      // After a failed transfer, the next voter gets its turn.
      const receiver = fit[this.standbyBackoff.attemptsOf(partition) % fit.length];
      if (receiver === undefined) return [];
      account(shares, self, receiver.node, 0);
      return [{ partition, to: receiver.node }];
    });
    const transfers = this.standbyBackoff.admit(wanted, transfersPerStep(led));
    for (const plan of transfers) this.give(led, plan);
    return transfers.length > 0;
  }

  private moveSome(
    led: readonly Partition[],
    shares: readonly Share[],
    planMove: typeof planLeaderCountBalancing,
  ): void {
    const movable = led.map((partition) => this.asLed(partition));
    const movesMax = transfersPerStep(led);
    for (let move = 0; move < movesMax; move += 1) {
      const plan = planMove(this.peers.self, shares, movable);
      if (plan === null) return;
      const at = movable.findIndex((entry) => entry.partition === plan.partition);
      const [moved] = movable.splice(at, 1);
      account(shares, this.peers.self, plan.to, moved?.load ?? 0);
      this.give(led, plan);
    }
  }

  private evenLoad(led: readonly Partition[], shares: readonly Share[]): void {
    const movable = led.map((partition) => this.asLed(partition));
    const plan = planLoadBalancingTransfer(this.peers.self, shares, movable);
    this.patience = plan === null ? 0 : this.patience + 1;
    if (plan === null || this.patience < loadPatienceSteps) return;
    this.patience = 0;
    this.rest = loadRestSteps;
    this.give(led, plan);
  }

  private give(led: readonly Partition[], plan: LeadershipTransfer): void {
    const partition = led.find((entry) => entry.id === plan.partition);
    if (partition !== undefined) this.transfer(partition, plan.to);
  }

  private isLoadUneven(shares: readonly Share[]): boolean {
    if (this.rest > 0) return false;
    const own = shares.find((share) => share.node === this.peers.self);
    return shares.some((share) => own !== undefined && own.load - share.load > loadGapMin);
  }

  private shares(led: readonly Partition[]): Share[] {
    const load = led.reduce((sum, partition) => sum + partition.load, 0);
    const shares: Share[] = [{ node: this.peers.self, leaders: led.length, load }];
    for (const link of this.peers.all()) {
      const { beat, state } = link.liveness;
      if (beat === null || state !== 'alive' || beat.draining || beat.slow) continue;
      if (beat.diskSpace !== 'enough') continue;
      shares.push({ node: link.peer, leaders: beat.leaders, load: beat.load });
    }
    return shares;
  }

  private asLed(partition: Partition): LocallyLedPartition {
    const candidates = caughtUpVoters(partition).filter((one) => !this.peers.isOnProbation(one));
    return { partition: partition.id, load: partition.load, candidates };
  }
}

/** Returns the voters that could take over at once. There are none while a transfer is running. */
function caughtUpVoters(partition: Partition): NodeName[] {
  const { confInForce, progress, lastIndex, transferTarget } = partition.replica.status();
  return confInForce.voters.filter((voter) => {
    const match = progress.get(voter)?.match ?? 0;
    return transferTarget === null && match + lagEntriesMax >= lastIndex;
  });
}

const transfersPerStep = (led: readonly Partition[]): number =>
  Math.max(stepMin, Math.floor(led.length * stepPart));

/** Returns true if `self` leads at least two more partitions than some other node. */
function isCountUneven(self: NodeName, shares: readonly Share[]): boolean {
  const own = shares.find((share) => share.node === self);
  return shares.some((share) => own !== undefined && own.leaders - share.leaders >= 2);
}

type Share = { -readonly [K in keyof NodeLeaderLoad]: NodeLeaderLoad[K] };

/** Updates the leader counts and loads for a planned transfer, so that later plans include it. */
function account(shares: readonly Share[], from: NodeName, to: NodeName, load: number): void {
  for (const share of shares) {
    const sign = share.node === from ? -1 : share.node === to ? 1 : 0;
    share.leaders += sign;
    share.load += sign * load;
  }
}
