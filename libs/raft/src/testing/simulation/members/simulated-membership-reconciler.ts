import type { Clock, NodeName, PartitionId, Term } from '@metad/foundation';
import type { ConfState, MembershipChangeStep } from '../../../core/index.js';
import { membersOf } from '../../../core/membership/configuration.js';
import { joinCluster } from '../../../node/joining/join.js';
import type { JoinHandshake } from '../../../node/joining/join.js';
import type { RaftNode } from '../../../node/raft-node-port.js';
import type { DiskIdentity, DiskIdsByNode, MemberList } from '../../../storage/identity-port.js';
import { Violation } from '../oracle/violation.js';
import { nextReplicas, type PlacementRecord } from '../placement/placement-record.js';
import { memberDiskIds, desiredReplicasOf } from './simulated-member-registry.js';
import type { SimulatedMemberRegistry, VersionedMemberList } from './simulated-member-registry.js';

/** The membership state and callbacks shared by all nodes of a simulation run. */
export interface SimulatedClusterMembership {
  readonly records: SimulatedMemberRegistry;
  /**
   * Enables a deliberate bug: the leader changes all members at once, without waiting for new
   * voters to catch up.
   */
  readonly rushes: boolean;
  /**
   * Reads the cluster's member list after a simulated network delay. Resolves to null if the
   * cluster has not been bootstrapped yet.
   */
  consult(from: NodeName): Promise<VersionedMemberList | null>;
  onViolation(fault: Violation): void;
  /** Called when a leader has proposed a new Raft configuration. */
  onProposed(by: NodeName, conf: ConfState): void;
}

/** Receives the placement that one process reads together with the member list. */
export interface PlacementFollower {
  /** Called before each read of the placement. */
  onReading(): void;
  onPlacement(placement: PlacementRecord): Promise<void>;
  /** Called on the leader of `term` when its latest configuration equals an unsettled target. */
  onTargetReached(placement: PlacementRecord, term: Term): Promise<void>;
}

/**
 * Tracks the cluster's members for one simulated process, and changes the Raft configuration to
 * match them while the node is the leader.
 */
export class SimulatedMembershipReconciler {
  private roster: VersionedMemberList | null = null;
  /** Null in runs in which every member holds a replica. */
  placementFollower: PlacementFollower | null = null;

  constructor(
    private readonly self: NodeName,
    private readonly partition: PartitionId,
    private readonly identity: DiskIdentity,
    private readonly group: SimulatedClusterMembership | null,
  ) {}

  get disks(): DiskIdsByNode | null {
    return this.roster === null
      ? (this.identity.members?.disks ?? null)
      : memberDiskIds(this.roster);
  }

  readonly isMember = (node: NodeName, disk: string): boolean => this.disks?.[node] === disk;

  /**
   * True if the latest member list contains this node with its current disk id. The node itself may
   * not have read that list yet.
   */
  get isMemberNow(): boolean {
    const member = this.group?.records.find(this.self) ?? null;
    return member?.disk === this.identity.own;
  }

  get isNewcomer(): boolean {
    return this.group?.records.isNewcomer(this.self, this.identity.own) ?? false;
  }

  readonly names = (): readonly NodeName[] => Object.keys(this.disks ?? {}) as NodeName[];

  /**
   * Returns the names of the nodes that a starting node contacts: the cluster's initial members and
   * its current members.
   */
  peersOr(initial: readonly NodeName[]): readonly NodeName[] {
    const known = this.group?.records.latest?.members ?? [];
    return [...new Set([...initial, ...known.map(({ node }) => node), this.self])];
  }

  hello(members: readonly NodeName[], hasLog: boolean): JoinHandshake {
    const { self: node, identity, disks, group } = this;
    return {
      node,
      cluster: 'simulation',
      members,
      partitions: 1,
      hasLog,
      identity: identity.own,
      disks,
      asOf: identity.members?.asOf ?? 0,
      forgotten: [...identity.forgotten],
      began: disks && { disks: group?.records.began ?? disks, partitions: 1 },
    };
  }

  /**
   * Joins the cluster, and resolves when this node may take part in Raft. A node with an empty disk
   * must first be admitted. It asks for admission each time an existing member answers its join
   * request.
   */
  async join(
    hello: JoinHandshake,
    clock: Clock,
    ask: (peer: NodeName) => Promise<JoinHandshake | null>,
  ): Promise<void> {
    const { identity, group, self } = this;
    const knock = async (peer: NodeName): Promise<JoinHandshake | null> => {
      const answer = await ask(peer);
      const isKnown = answer === null || answer.disks === null || identity.members !== null;
      if (!isKnown) group?.records.admit(self, identity.own);
      return answer;
    };
    const onWaiting = (): void => undefined;
    const { members } = await joinCluster({ hello, identity, ask: knock, clock, onWaiting });
    if (identity.members === null) await identity.remember(members);
    group?.records.begin(members.disks);
  }

  /**
   * Joins the cluster by node name alone, without checking disk ids. Only the deliberately injected
   * bug `names-are-disks` uses this method.
   */
  async joinByName(): Promise<void> {
    if (this.identity.members !== null) return;
    const disks = { [this.self]: this.identity.own };
    await this.identity.remember({ disks, asOf: 0, incarnation: null, former: [] });
  }

  /**
   * Polls the cluster's member list until the simulated process exits. While the node is the
   * leader, it changes the Raft configuration to match the list.
   */
  follow(node: RaftNode, clock: Clock, onDismissed: () => void): void {
    if (this.group === null) return;
    const { group } = this;
    const everyMs = group.records.pollIntervalMs();
    const next = (): void => {
      const term = this.termLed(node);
      this.placementFollower?.onReading();
      group
        .consult(this.self)
        .then(async (roster) => {
          if (roster === null) return;
          await this.learn(roster);
          if (memberDiskIds(roster)[this.self] !== this.identity.own) return onDismissed();
          if (roster.placement) await this.placementFollower?.onPlacement(roster.placement);
          // Change the Raft configuration only if this node was leader in the same term before and
          // after it read the member list. Otherwise another leader may have acted on a newer list.
          if (term !== null && this.termLed(node) === term) await this.move(node, roster, term);
        })
        // Ignore all errors except invariant violations. After a full disk, a disk failure or lost
        // leadership, the next poll tries again.
        .catch((fault: unknown) => (fault instanceof Violation ? group.onViolation(fault) : null))
        .finally(() => clock.after(everyMs, next));
    };
    clock.after(everyMs, next);
  }

  private async learn(roster: VersionedMemberList): Promise<void> {
    if (roster.version <= (this.roster?.version ?? -1)) return;
    await this.identity.remember(listOf(memberDiskIds(roster), roster.version + 1));
    this.roster = roster;
    this.group?.records.recordStoredVersion(this.identity.own, roster.version);
  }

  private termLed(node: RaftNode): Term | null {
    const status = node.status(this.partition);
    return status?.role === 'leader' ? status.term : null;
  }

  private async move(node: RaftNode, roster: VersionedMemberList, term: Term): Promise<void> {
    const { partition, group } = this;
    const before = node.status(partition)?.confInForce;
    const { placement } = roster;
    const wanted =
      placement && before ? nextReplicas(placement.target, before) : desiredReplicasOf(roster);
    let step: MembershipChangeStep | null = null;
    if (group?.rushes === true) rush(node, partition, roster);
    else step = await node.moveTowards(partition, wanted);
    const after = node.status(partition)?.confInForce;
    if (after !== undefined && after.voters.join() !== before?.voters.join())
      group?.onProposed(this.self, after);
    if (step?.kind === 'settled' && placement?.isSettled === false) {
      await this.placementFollower?.onTargetReached(placement, term);
    }
    for (const { node: name, disk, leaving } of roster.members) {
      if (placement?.holders.includes(name) === true) continue;
      if (leaving === undefined || disk === null || this.countsOn(node, name)) continue;
      // Confirm with a quorum that this node is still the leader before removing the leaving
      // member's disk id. Otherwise a newer leader may have added that member back to the Raft
      // configuration.
      await node.readIndex(partition, 1_000);
      if (this.termLed(node) !== term || this.countsOn(node, name)) return;
      group?.records.forget(name, disk);
    }
  }

  private countsOn(node: RaftNode, name: NodeName): boolean {
    const status = node.status(this.partition);
    if (status === null) return true;
    return [status.conf, status.confInForce].some((conf) => membersOf(conf).includes(name));
  }
}

const listOf = (disks: DiskIdsByNode, asOf: number): MemberList => ({
  disks,
  asOf,
  incarnation: null,
  former: [],
});

function rush(node: RaftNode, partition: PartitionId, roster: VersionedMemberList): void {
  const ignore = (): void => undefined;
  const { voters } = desiredReplicasOf(roster);
  const conf = node.status(partition)?.confInForce;
  if (conf === undefined) return;
  const steps = [
    ...voters
      .filter((name) => !conf.voters.includes(name))
      .map((name) => ({ action: 'addVoter' as const, node: name })),
    ...membersOf(conf)
      .filter((name) => !voters.includes(name))
      .map((name) => ({ action: 'remove' as const, node: name })),
  ];
  if (steps.length === 0) return;
  const observer = { applied: ignore, dropped: ignore, unknown: ignore };
  node.proposeConfChange(partition, { steps, autoLeave: true }, observer);
}
