import type { Clock, NodeName, PartitionId, Term } from '@metad/foundation';
import type { ConfState } from '../../../core/index.js';
import { membersOf } from '../../../core/membership/configuration.js';
import { joinCluster } from '../../../node/joining/join.js';
import type { Hello } from '../../../node/joining/join.js';
import type { RaftNode } from '../../../node/raft-node-port.js';
import type { DiskIdentity, Disks, MemberList } from '../../../storage/identity-port.js';
import { Violation } from '../oracle/violation.js';
import { disksIn, wantedBy } from './member-records.js';
import type { MemberRecords, Roster } from './member-records.js';

/** What all nodes of a run share about their members. */
export interface MemberGroup {
  readonly records: MemberRecords;
  /** Every leader changes the members at once and all together: a bug to be found. */
  readonly rushes: boolean;
  /** Reads the records over the network; null when there is no answer. */
  consult(from: NodeName): Promise<Roster | null>;
  onViolation(fault: Violation): void;
  /** A leader has proposed this membership. */
  onProposed(by: NodeName, conf: ConfState): void;
}

/** What one life of a node knows of the members, and what it does about them where it leads. */
export class MemberWatch {
  private roster: Roster | null = null;

  constructor(
    private readonly self: NodeName,
    private readonly partition: PartitionId,
    private readonly identity: DiskIdentity,
    private readonly group: MemberGroup | null,
  ) {}

  get disks(): Disks | null {
    return this.roster === null ? (this.identity.members?.disks ?? null) : disksIn(this.roster);
  }

  readonly isMember = (node: NodeName, disk: string): boolean => this.disks?.[node] === disk;

  /** Whatever it knows itself. */
  get isMemberNow(): boolean {
    const member = this.group?.records.find(this.self) ?? null;
    return member?.disk === this.identity.own;
  }

  get isNewcomer(): boolean {
    return this.group?.records.isNewcomer(this.self, this.identity.own) ?? false;
  }

  readonly names = (): readonly NodeName[] => Object.keys(this.disks ?? {}) as NodeName[];

  /** Whom a node asks that starts: all that an operator could tell it of. */
  peersOr(initial: readonly NodeName[]): readonly NodeName[] {
    const known = this.group?.records.latest?.members ?? [];
    return [...new Set([...initial, ...known.map(({ node }) => node), this.self])];
  }

  hello(members: readonly NodeName[], hasLog: boolean): Hello {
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

  /** Ends when the node may take part. Who is asked by an empty disk lets it in, if it may come. */
  async join(
    hello: Hello,
    clock: Clock,
    ask: (peer: NodeName) => Promise<Hello | null>,
  ): Promise<void> {
    const { identity, group, self } = this;
    const knock = async (peer: NodeName): Promise<Hello | null> => {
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

  /** A bug to be found: who has the name takes part, whatever its disk. */
  async joinByName(): Promise<void> {
    if (this.identity.members !== null) return;
    const disks = { [this.self]: this.identity.own };
    await this.identity.remember({ disks, asOf: 0, incarnation: null, former: [] });
  }

  /** Reads the records again and again, and follows them. Ends with the node's clock. */
  follow(node: RaftNode, clock: Clock, onDismissed: () => void): void {
    if (this.group === null) return;
    const { group } = this;
    const everyMs = group.records.patienceMs();
    const next = (): void => {
      const term = this.termLed(node);
      group
        .consult(this.self)
        .then(async (roster) => {
          if (roster === null) return;
          await this.learn(roster);
          if (disksIn(roster)[this.self] !== this.identity.own) onDismissed();
          // A leader goes by what it has read since it leads: what it knew before may be withdrawn.
          else if (term !== null && this.termLed(node) === term)
            await this.move(node, roster, term);
        })
        // Its disk is full or fails, or it leads no more: it tries again.
        .catch((fault: unknown) => (fault instanceof Violation ? group.onViolation(fault) : null))
        .finally(() => clock.after(everyMs, next));
    };
    clock.after(everyMs, next);
  }

  private async learn(roster: Roster): Promise<void> {
    if (roster.version <= (this.roster?.version ?? -1)) return;
    await this.identity.remember(listOf(disksIn(roster), roster.version + 1));
    this.roster = roster;
    this.group?.records.told(this.identity.own, roster.version);
  }

  private termLed(node: RaftNode): Term | null {
    const status = node.status(this.partition);
    return status?.role === 'leader' ? status.term : null;
  }

  private async move(node: RaftNode, roster: Roster, term: Term): Promise<void> {
    const { partition, group } = this;
    const before = node.status(partition)?.confInForce;
    if (group?.rushes === true) rush(node, partition, roster);
    else await node.moveTowards(partition, wantedBy(roster));
    const after = node.status(partition)?.confInForce;
    if (after !== undefined && after.voters.join() !== before?.voters.join())
      group?.onProposed(this.self, after);
    for (const { node: name, disk, leaving } of roster.members) {
      if (leaving === undefined || disk === null || this.countsOn(node, name)) continue;
      // Still the leader: nobody can have asked for the old disk since the records were read.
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

const listOf = (disks: Disks, asOf: number): MemberList => ({
  disks,
  asOf,
  incarnation: null,
  former: [],
});

function rush(node: RaftNode, partition: PartitionId, roster: Roster): void {
  const ignore = (): void => undefined;
  const { voters } = wantedBy(roster);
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
