import type { LogIndex, NodeName, Random } from '@metad/foundation';
import type { DesiredReplicaSet } from '../../../core/index.js';
import type { DiskIdsByNode } from '../../../storage/identity-port.js';
import {
  drawTarget,
  fillTarget,
  initialPlacement,
  withSettled,
  withTarget,
  type PlacementRecord,
} from '../placement/placement-record.js';

/** A node that belongs to the cluster. */
export interface Member {
  readonly node: NodeName;
  /**
   * The id of the only data directory with which this node may participate. Null while the cluster
   * is waiting for the node to join with an empty directory.
   */
  readonly disk: string | null;
  readonly leaving?: 'forGood' | 'toReturn';
}

/** One version of the simulated cluster's member list and desired voters. */
export interface VersionedMemberList {
  readonly version: number;
  readonly members: readonly Member[];
  readonly voters: readonly NodeName[];
  /** Absent if every member holds a replica. */
  readonly placement?: PlacementRecord;
}

/**
 * Simulates the cluster's member list, which production stores in partition 0. It follows the rules
 * of `member-rules.ts` in `libs/state-machine`. All nodes share one instance and poll it, so a node
 * may see a change late.
 */
export class SimulatedMemberRegistry {
  /** The current member records, or null until the cluster has been bootstrapped. */
  latest: VersionedMemberList | null = null;
  /**
   * The most recent few sets of desired voters. A leader that has read an outdated member list may
   * still change the Raft configuration to any of these sets.
   */
  votersLately: readonly (readonly NodeName[])[] = [];
  readonly counts = { admittedDisks: 0, forgottenDisks: 0, settledMoves: 0, staleSettlements: 0 };
  /** The disk ids with which the cluster was bootstrapped, or null before the bootstrap. */
  began: DiskIdsByNode | null = null;
  /**
   * For each node name, the version of the member list in which the node's previous disk id was
   * removed.
   */
  private readonly forgottenIn = new Map<NodeName, number>();
  /** For each disk id, the version of the member list that the node has stored on that disk. */
  private readonly writtenOn = new Map<string, number>();
  /** Every placement that has been settled, oldest first. */
  private readonly settled: PlacementRecord[] = [];

  constructor(
    private readonly random: Random,
    /**
     * Enables a deliberate bug: a node may rejoin with an empty disk before its old disk has been
     * removed from the member list.
     */
    private readonly isHasty: boolean,
    /** The first voters of a run with placed replicas, or null if every member holds a replica. */
    private readonly placedOn: readonly NodeName[] | null = null,
  ) {}

  /** Bootstraps the member records with the disk ids that the initial members agreed on. */
  begin(disks: DiskIdsByNode): void {
    if (this.latest !== null) return;
    this.began = disks;
    const members = Object.entries(disks).map(([node, disk]) => ({ node: node as NodeName, disk }));
    this.latest = { version: 0, members, voters: members.map(({ node }) => node) };
    if (this.placedOn === null) return;
    const placement = initialPlacement(this.placedOn);
    this.settled.push(placement);
    this.publish(members, placement.target.voters, placement);
  }

  /** Changes the target of a placed partition at random, and sometimes in the middle of a move. */
  move(): void {
    if (this.latest?.placement === undefined) return;
    const { members, placement } = this.latest;
    if (!placement.isSettled && this.random.below(8) > 0) return;
    const target = drawTarget(placement.target, activeMemberNames(members), this.random);
    this.publish(members, target.voters, withTarget(placement, target));
  }

  /** Applies a leader's report that the target of `generation` was committed at `index`. */
  settle(generation: number, index: LogIndex): void {
    if (this.latest?.placement === undefined || this.latest.placement.isSettled) return;
    if (this.latest.placement.generation !== generation) {
      this.counts.staleSettlements += 1;
      return;
    }
    const placement = withSettled(this.latest.placement, index);
    this.counts.settledMoves += 1;
    this.settled.push(placement);
    this.latest = { ...this.latest, version: this.latest.version + 1, placement };
  }

  /** Returns the log index of the last settled move that left the node out, or null if none did. */
  lastSettledWithout(node: NodeName): LogIndex | null {
    return this.settled.findLast(({ holders }) => !holders.includes(node))?.settledIndex ?? null;
  }

  /** Returns true if the node joined with this disk id after the cluster was bootstrapped. */
  isNewcomer(node: NodeName, disk: string): boolean {
    return this.latest !== null && this.began?.[node] !== disk;
  }

  /** Picks a random interval at which a node polls the member records, so that some nodes lag. */
  pollIntervalMs(): number {
    // A move takes about five polls of the leader, and a run should complete several moves.
    return this.placedOn === null ? 20 * 2 ** this.random.below(7) : 15 * 2 ** this.random.below(4);
  }

  find(node: NodeName): Member | null {
    return this.latest?.members.find((member) => member.node === node) ?? null;
  }

  expect(node: NodeName): void {
    if (this.find(node) === null) this.put(node, { node, disk: null });
  }

  /**
   * Admits a node that has an empty disk to the cluster. Admission waits until every other member
   * has stored a member list that no longer contains the node's previous disk id. Otherwise a
   * member could count two votes from the node, one from each disk.
   */
  admit(node: NodeName, disk: string): void {
    const known = this.find(node);
    const forgotten = this.forgottenIn.get(node) ?? 0;
    const isKnown = (this.latest?.members ?? []).every(
      (one) => !isPresent(one) || this.storedVersion(one.disk ?? '') >= forgotten,
    );
    const isFree = known?.disk === null && isKnown;
    if (!isFree && !(this.isHasty && known?.leaving === 'toReturn')) return;
    this.counts.admittedDisks += 1;
    this.put(node, { node, disk });
    // Treat the admitted node as if it had already stored the current member list. This is safe
    // because the node takes no part in Raft until it has read the member list that admits it.
    this.recordStoredVersion(disk, this.latest?.version ?? 0);
  }

  dismiss(node: NodeName, leaving: 'forGood' | 'toReturn'): void {
    const known = this.find(node);
    if (known === null) return;
    if (known.disk !== null) this.put(node, { ...known, leaving });
    else if (leaving === 'forGood') this.put(node, null);
  }

  /** Records which version of the member list is stored on the disk with id `disk`. */
  recordStoredVersion(disk: string, version: number): void {
    this.writtenOn.set(disk, version);
  }

  /**
   * Returns the version of the member list that is stored on the disk with id `disk`, or 0 if the
   * disk has none.
   */
  storedVersion(disk: string): number {
    return this.writtenOn.get(disk) ?? 0;
  }

  /**
   * Removes a leaving member's disk id from the member list. Call this only when no partition's
   * Raft configuration includes the member.
   */
  forget(node: NodeName, disk: string): void {
    const known = this.find(node);
    if (known?.disk !== disk || known.leaving === undefined) return;
    this.counts.forgottenDisks += 1;
    this.forgottenIn.set(node, (this.latest?.version ?? 0) + 1);
    this.put(node, known.leaving === 'forGood' ? null : { node, disk: null });
  }

  private put(node: NodeName, member: Member | null): void {
    const { members: before = [], voters = [], placement } = this.latest ?? {};
    const others = before.filter((one) => one.node !== node);
    const members = member === null ? others : [...others, member];
    const present = activeMemberNames(members);
    if (placement !== undefined) {
      const target = fillTarget(voters, present, 3, this.random);
      this.publish(members, target.voters, withTarget(placement, target));
      return;
    }
    // Usually keep the current voters, but occasionally choose a new set.
    const kept = this.random.below(3) > 0 ? voters.filter((name) => present.includes(name)) : [];
    const free = present.filter((name) => !kept.includes(name));
    const count = present.length >= 5 ? 5 : Math.min(present.length, 3);
    while (kept.length < count) kept.push(...free.splice(this.random.below(free.length), 1));
    this.publish(members, kept.slice(0, count).sort());
  }

  private publish(
    members: readonly Member[],
    voters: readonly NodeName[],
    placement?: PlacementRecord,
  ): void {
    const version = (this.latest?.version ?? 0) + 1;
    this.latest = { version, members, voters, ...(placement && { placement }) };
    this.votersLately = [...this.votersLately.slice(-3), voters];
  }
}

/** Returns true if the member has joined and is not leaving. */
const isPresent = ({ disk, leaving }: Member): boolean => disk !== null && leaving === undefined;

export const activeMemberNames = (members: readonly Member[]): NodeName[] =>
  members
    .filter(isPresent)
    .map(({ node }) => node)
    .sort();

export function desiredReplicasOf(list: VersionedMemberList): DesiredReplicaSet {
  const { members, voters, placement } = list;
  if (placement !== undefined) return placement.target;
  return { voters, learners: activeMemberNames(members).filter((name) => !voters.includes(name)) };
}

/**
 * Returns the disk id of each member, including members that are leaving. Votes and
 * acknowledgements are accepted only from these disk ids.
 */
export const memberDiskIds = ({ members }: VersionedMemberList): DiskIdsByNode =>
  Object.fromEntries(members.flatMap(({ node, disk }) => (disk === null ? [] : [[node, disk]])));
