import type { Clock } from '@metad/foundation';
import { grantsLease, isNumbered, silentTicksMin, type GroupStatus } from './group-status.js';
import type { LinkMonitor } from '../link-monitor.js';

/** The number of ticks in which a lease runs out. Every tick renews it. */
export const ticksPerLease = 4;
/** A node waits this much longer than the lease that it has granted, because clocks drift. */
const driftFactor = 1.1;

export interface QueueGroupPorts {
  readonly self: string;
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly leaseMs: number;
  readonly links: LinkMonitor;
  members(): readonly string[];
  /** The voters of partition 0: two sets while they change, and none while they are unknown. */
  voterSets(): readonly (readonly string[])[];
  /** Calls back at most once. `gone` means that the broker has no subscription of the peer. */
  ask(
    peer: string,
    status: GroupStatus,
    onReply: (reply: GroupStatus | 'gone' | null) => void,
  ): void;
  /** The monotonic time at which this node last connected to the broker. */
  connectedAt(): number;
  /** True if the broker is in no cluster. It may still be a leaf node, or have leaf nodes. */
  isBrokerAlone(): boolean;
  /** The id of the nats-server to which this node is connected. */
  brokerId(): string | undefined;
  /** Whether the broker allows numbered groups, or null if that is not known yet. */
  mayMove(): boolean | null;
  isListening(): boolean;
  isServing(): boolean;
  /** Stores the number of the next group, and closes the subscriptions. Never rejects. */
  leave(nextGroup: number): Promise<void>;
  join(group: number): void;
  /** Called when a lease begins. Unless it `coversThePast`, earlier requests may have had copies. */
  onLease(coversThePast: boolean): void;
}

class Peer {
  status: GroupStatus | null = null;
  ticksSinceReply = 0;
  /** When this node last asked and learned that the peer is gone, or null if the peer is present. */
  goneAt: number | null = null;
  /** The end of the lease that the peer has granted this node for the current group. */
  grantedUntil = -Infinity;
  /** The last lease that this node has granted the peer. */
  promise = { group: 0, until: -Infinity };
  hasBeenAskedBack = false;
  /** True if the peer's last reply came through another nats-server than this node's. */
  isOnOtherBroker = false;
  /** The group in which the peer was listening according to its last reply, if any. */
  listenedIn: number | null = null;

  constructor(readonly name: string) {}

  get isSilent(): boolean {
    return this.ticksSinceReply >= silentTicksMin;
  }
}

/**
 * Agrees with the other nodes on the NATS queue group in which they receive requests.
 *
 * The broker keeps a frozen or cut-off node in its group, and gives it a share of the requests. The
 * other nodes therefore move to the next group. The broker then delivers every request to both
 * groups, and the silent node may be alive, so two rules ensure that at most one node acts on it:
 *
 * 1. A node acts on a request only while a majority of partition 0's voters grants it a lease for
 *    the group in which the request arrived. It subscribes in a new group only with such a lease,
 *    or else while it is isolated. In that case its first lease covers no earlier request.
 * 2. A node grants leases for a group only after those that it granted for earlier groups have run
 *    out or were given up.
 *
 * A lease lasts for 1 second, or for `METAD_ELECTION_MS` if that is longer.
 *
 * Any two majorities share a node, so a lease for one group excludes the leases for all others. A
 * lease also proves that no later group has had a subscription yet, so it covers the requests that
 * arrived while the node had none.
 *
 * The nodes move if a majority finds the same peer silent, and every node follows the highest group
 * that it sees. Silence is measured by replies, because a peer may be able to send but not to receive.
 * It is counted in ticks, so a node that was itself stalled blames nobody. A peer whose connection
 * has closed is in no group, and causes no move.
 *
 * One node is enough to move if its link to a silent peer is cut, because its broker still sends
 * requests over that link. The peer's subscriptions in the next group do not get across.
 */
export class QueueGroupAgreement {
  private readonly peers = new Map<string, Peer>();
  private leaseUntil = -Infinity;
  private majorityLeaseUntil = -Infinity;
  private hasJoined: boolean;
  /** True if an earlier group may have served the requests that this node has received. */
  private hasJoinedWithoutMajority = false;
  private isLeaving = false;
  /** The status that was last sent to all peers, as JSON. */
  private announced = '';

  constructor(
    private readonly ports: QueueGroupPorts,
    public group: number,
  ) {
    this.hasJoined = group === 0;
  }

  /** True if this node may act on a request that arrives in its current group. */
  get hasLease(): boolean {
    return this.ports.clock.monotonic() < this.leaseUntil;
  }

  /** True if a majority grants the lease. Only then is it certain that no other group has one. */
  get hasMajorityLease(): boolean {
    return this.ports.clock.monotonic() < this.majorityLeaseUntil;
  }

  /** True if so many voters are gone that no majority can exist on this side of the brokers. */
  get isIsolated(): boolean {
    const isPresent = (name: string): boolean => (this.peers.get(name)?.goneAt ?? null) === null;
    return this.ports.voterSets().length > 0 && !this.isMajority(isPresent);
  }

  get silentPeers(): string[] {
    return [...this.peers.values()].filter((peer) => peer.isSilent).map(({ name }) => name);
  }

  tick(): void {
    const members = this.ports.members().filter((name) => name !== this.ports.self);
    for (const name of this.peers.keys()) if (!members.includes(name)) this.peers.delete(name);
    for (const peer of members.map((name) => this.peerOf(name))) {
      if (peer.goneAt === null) peer.ticksSinceReply += 1;
      peer.hasBeenAskedBack = false;
    }
    this.ports.links.tick(members, this.ports.clock.monotonic());
    this.announced = '';
    this.update();
  }

  /** Handles a peer's request, and returns the reply. */
  answer(from: string, status: GroupStatus): GroupStatus {
    const peer = this.peerOf(from);
    const now = this.ports.clock.monotonic();
    peer.status = newerOf(peer.status, status);
    peer.goneAt = null;
    if (status.reached.includes(this.ports.self)) this.ports.links.noteRequest(from, status);
    const mayGrant = grantsLease(status, this.ports.self, this.group) && peer.grantedUntil <= now;
    if ((peer.isSilent || mayGrant) && !peer.hasBeenAskedBack) {
      peer.hasBeenAskedBack = true;
      this.ask(peer, this.status());
    }
    const reply = this.update();
    if (grantsLease(reply, from, status.group)) {
      peer.promise = { group: reply.group, until: now + status.leaseMs * driftFactor };
    }
    return reply;
  }

  /** Changes the group or renews the lease if due, and sends a changed status to the peers. */
  update(): GroupStatus {
    const next = this.isLeaving ? null : this.chooseNextGroup();
    if (next !== null) void this.moveTo(next);
    this.updateLease();
    if (!this.hasJoined && !this.isLeaving && (this.hasLease || this.isIsolated)) {
      this.hasJoined = true;
      this.hasJoinedWithoutMajority = !this.hasMajorityLease;
      this.ports.join(this.group);
    }
    const status = this.status();
    const text = JSON.stringify(status);
    if (text !== this.announced) {
      this.announced = text;
      for (const peer of this.peers.values()) this.ask(peer, status);
    }
    return status;
  }

  private status(): GroupStatus {
    const { group, ports } = this;
    const silent = this.silentPeers;
    const wasListening = (name: string): boolean => {
      const { status } = this.peerOf(name);
      return status?.group === group && status.isListening;
    };
    return {
      group,
      isCleared: this.isCleared(),
      isListening: this.hasJoined && ports.isListening(),
      mayMove: ports.mayMove() !== false,
      leaseMs: ports.leaseMs,
      silent,
      stranded: silent.filter(wasListening),
      brokerId: ports.brokerId(),
      reached: ports.links.reached,
      isServing: this.hasJoined && ports.isServing(),
    };
  }

  /**
   * A node that has just connected waits for one lease. After a restart it has forgotten its grants,
   * and after a reconnect a peer may hold a lease that counts this node as gone.
   */
  private isCleared(): boolean {
    const { group, ports } = this;
    if (group === 0) return true;
    const now = ports.clock.monotonic();
    const isSettled = now >= ports.connectedAt() + ports.leaseMs * driftFactor;
    const hasNoOldLease = (name: string): boolean => {
      const { status, promise } = this.peerOf(name);
      if (status !== null && status.group >= group) return true;
      return isSettled && (promise.group === group || now >= promise.until);
    };
    const known = new Set([...ports.members(), ...this.peers.keys()]);
    return [...known].every((name) => name === ports.self || hasNoOldLease(name));
  }

  private ask(peer: Peer, status: GroupStatus): void {
    const askedAt = this.ports.clock.monotonic();
    this.ports.ask(peer.name, status, (reply) => {
      if (reply === 'gone') {
        Object.assign(peer, { status: null, ticksSinceReply: 0, goneAt: askedAt });
        this.ports.links.noteGone(peer.name);
      } else if (reply !== null) {
        this.noteReply(peer, reply);
        this.ports.links.noteReply(peer.name, reply, this.ports.clock.monotonic() - askedAt);
        if (status.group === this.group && grantsLease(reply, this.ports.self, this.group)) {
          peer.grantedUntil = Math.max(peer.grantedUntil, askedAt + status.leaseMs);
        }
      } else if (peer.goneAt !== null && askedAt > peer.goneAt) {
        peer.goneAt = null; // The broker has the peer's subscription again.
      }
      this.update();
    });
  }

  private noteReply(peer: Peer, reply: GroupStatus): void {
    // If a majority was silent, the fault was probably this node's own. The other replies are due.
    const wasCutOff = peer.isSilent && !this.isMajority((name) => !this.peers.get(name)?.isSilent);
    for (const one of wasCutOff ? this.peers.values() : [peer]) one.ticksSinceReply = 0;
    peer.goneAt = null;
    peer.status = newerOf(peer.status, reply);
    peer.listenedIn = reply.isListening ? reply.group : null;
    peer.isOnOtherBroker = reply.brokerId !== undefined && reply.brokerId !== this.ports.brokerId();
  }

  private chooseNextGroup(): number | null {
    const { group, ports } = this;
    const highest = Math.max(...[...this.peers.values()].map(({ status }) => status?.group ?? 0));
    if (highest > group) return highest;
    if (isNumbered(group) && ports.mayMove() === false) return group + 1;
    if (ports.mayMove() !== true || this.silentPeers.length === 0) return null;

    const reports = new Map([[ports.self, this.status()]]);
    for (const { name, status, isSilent } of this.peers.values()) {
      if (status?.group === group && !isSilent) reports.set(name, status);
    }
    const statuses = [...reports.values()];
    const isSilentToMajority = (peer: string): boolean =>
      this.isMajority((name) => reports.get(name)?.silent.includes(peer) === true);
    // Only replies count here. Requests may still arrive from the peer, and would repeat the move.
    const isStranded = ({ isSilent, listenedIn }: Peer): boolean =>
      isSilent && listenedIn === group;
    const mustMove =
      statuses.flatMap(({ stranded }) => stranded).some(isSilentToMajority) ||
      ports.links.cutPeers.some((name) => isStranded(this.peerOf(name)));
    if (!mustMove || !statuses.every(({ mayMove }) => mayMove)) return null;
    return group + (isNumbered(group) ? 2 : 1);
  }

  /**
   * Moves this node to the queue group `next`. The node keeps its lease while it leaves the old group,
   * so that it can still act on the requests that have arrived there.
   */
  private async moveTo(next: number): Promise<void> {
    const { self } = this.ports;
    this.isLeaving = true;
    // The clock of a suspended machine may have stood still, so that its lease seems to be valid.
    const peers = [...this.peers.values()];
    if (peers.some(({ status }) => status?.group === next && status.silent.includes(self))) {
      this.giveUpLease();
    }
    await this.ports.leave(next);
    this.giveUpLease();
    this.group = next;
    this.hasJoined = this.isLeaving = false;
    this.update();
  }

  private giveUpLease(): void {
    this.leaseUntil = this.majorityLeaseUntil = -Infinity;
    for (const peer of this.peers.values()) peer.grantedUntil = -Infinity;
  }

  private updateLease(): void {
    const hadLease = this.hasLease;
    const fromMajority = this.endOfMajorityLease();
    // A lease lasts through a change of the voters. Only that of a sole voter has no end of its own.
    const keep = (until: number): number =>
      Math.min(until, this.ports.clock.monotonic() + this.ports.leaseMs);
    this.majorityLeaseUntil = Math.max(keep(this.majorityLeaseUntil), fromMajority);
    this.leaseUntil = Math.max(
      keep(this.leaseUntil),
      fromMajority,
      this.endOfLeaseWithoutMajority(),
    );
    if (this.hasJoinedWithoutMajority && this.hasMajorityLease) {
      this.hasJoinedWithoutMajority = false;
      this.ports.onLease(false);
    } else if (!hadLease && this.hasLease) this.ports.onLease(this.hasMajorityLease);
  }

  private endOfMajorityLease(): number {
    const { ports } = this;
    const own = this.isCleared() ? Infinity : -Infinity;
    const ends = ports.voterSets().map((voters) => {
      const grants = voters.map((name) =>
        name === ports.self ? own : (this.peers.get(name)?.grantedUntil ?? -Infinity),
      );
      return grants.sort((a, b) => (a < b ? 1 : -1))[voters.length >> 1] ?? -Infinity;
    });
    return ends.length === 0 ? -Infinity : Math.min(...ends);
  }

  /**
   * If the only broker has lost most voters, the remaining nodes need no majority. It is enough that
   * all of them agree, because nobody else can receive a request.
   *
   * A broker does not tell its clients about leaf nodes, so only a peer's reply can show that it is
   * not the only one. A node that connects to a leaf node whose link is down has had no such reply.
   * This lease therefore does not cover the subjects that need a majority.
   */
  private endOfLeaseWithoutMajority(): number {
    const { ports } = this;
    if (!this.isIsolated || !ports.isBrokerAlone()) return -Infinity;
    const peers = [...this.peers.values()];
    if (peers.some(({ isOnOtherBroker }) => isOnOtherBroker)) return -Infinity;
    const ends = peers.map(({ goneAt, grantedUntil }) =>
      goneAt === null ? grantedUntil : goneAt + ports.leaseMs,
    );
    return Math.min(...ends);
  }

  private isMajority(includes: (voter: string) => boolean): boolean {
    const sets = this.ports.voterSets();
    return (
      sets.length > 0 && sets.every((voters) => voters.filter(includes).length > voters.length / 2)
    );
  }

  private peerOf(name: string): Peer {
    const peer = this.peers.get(name) ?? new Peer(name);
    this.peers.set(name, peer);
    return peer;
  }
}

/** Messages may be reordered, and a node never returns to an earlier group. */
const newerOf = (known: GroupStatus | null, received: GroupStatus): GroupStatus =>
  known !== null && known.group > received.group ? known : received;
