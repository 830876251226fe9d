import type { NodeName, Random } from '@metad/foundation';
import type { WantedReplicas } from '../../../core/index.js';
import type { Disks } from '../../../storage/identity-port.js';

/** A node that belongs to the cluster. */
export interface Member {
  readonly node: NodeName;
  /** The only one that speaks for the name. Null until the node has come, with an empty one. */
  readonly disk: string | null;
  readonly leaving?: 'forGood' | 'toReturn';
}

/** One state of the records. */
export interface Roster {
  readonly version: number;
  readonly members: readonly Member[];
  readonly voters: readonly NodeName[];
}

/**
 * Who belongs to the cluster, as partition 0 would say (the rules are those of `member-rules.ts` in
 * `libs/state-machine`): changed in one place, read by nodes that may learn of it late.
 */
export class MemberRecords {
  /** Null until the cluster has begun. */
  latest: Roster | null = null;
  /** Who should vote, and should a little earlier: a leader may go by that still. */
  votersLately: readonly (readonly NodeName[])[] = [];
  readonly counts = { admittedDisks: 0, forgottenDisks: 0 };
  /** The disks that the cluster began with; null until then. */
  began: Disks | null = null;
  /** By node: the version in which its last disk was forgotten. */
  private readonly forgottenIn = new Map<NodeName, number>();
  /** By disk: the version that is written down there. */
  private readonly writtenOn = new Map<string, number>();

  constructor(
    private readonly random: Random,
    /** A disk is admitted as soon as it comes: a bug to be found. */
    private readonly isHasty: boolean,
  ) {}

  /** The initial members have agreed on these disks. */
  begin(disks: Disks): void {
    if (this.latest !== null) return;
    this.began = disks;
    const members = Object.entries(disks).map(([node, disk]) => ({ node: node as NodeName, disk }));
    this.latest = { version: 0, members, voters: members.map(({ node }) => node) };
  }

  /** The partition began before this disk came. */
  isNewcomer(node: NodeName, disk: string): boolean {
    return this.latest !== null && this.began?.[node] !== disk;
  }

  /** How often a node looks here: some learn very late. */
  patienceMs(): number {
    return 20 * 2 ** this.random.below(7);
  }

  find(node: NodeName): Member | null {
    return this.latest?.members.find((member) => member.node === node) ?? null;
  }

  expect(node: NodeName): void {
    if (this.find(node) === null) this.put(node, { node, disk: null });
  }

  /**
   * A node has come with an empty disk. It must wait until all the others have written down that
   * the disk before it is forgotten: one that took that for the new one would count its votes.
   */
  admit(node: NodeName, disk: string): void {
    const known = this.find(node);
    const forgotten = this.forgottenIn.get(node) ?? 0;
    const isKnown = (this.latest?.members ?? []).every(
      (one) => !isPresent(one) || this.knownOn(one.disk ?? '') >= forgotten,
    );
    const isFree = known?.disk === null && isKnown;
    if (!isFree && !(this.isHasty && known?.leaving === 'toReturn')) return;
    this.counts.admittedDisks += 1;
    this.put(node, { node, disk });
    // It will take part when somebody has told it that it may, and with that all that was before.
    this.told(disk, this.latest?.version ?? 0);
  }

  dismiss(node: NodeName, leaving: 'forGood' | 'toReturn'): void {
    const known = this.find(node);
    if (known === null) return;
    if (known.disk !== null) this.put(node, { ...known, leaving });
    else if (leaving === 'forGood') this.put(node, null);
  }

  /** A node has written down who belongs to the cluster. */
  told(disk: string, version: number): void {
    this.writtenOn.set(disk, version);
  }

  /** How new that is. */
  knownOn(disk: string): number {
    return this.writtenOn.get(disk) ?? 0;
  }

  /** No partition counts on the disk any more. */
  forget(node: NodeName, disk: string): void {
    const known = this.find(node);
    if (known?.disk !== disk || known.leaving === undefined) return;
    this.counts.forgottenDisks += 1;
    this.forgottenIn.set(node, (this.latest?.version ?? 0) + 1);
    this.put(node, known.leaving === 'forGood' ? null : { node, disk: null });
  }

  private put(node: NodeName, member: Member | null): void {
    const {
      version,
      members: before,
      voters,
    } = this.latest ?? { version: 0, members: [], voters: [] };
    const others = before.filter((one) => one.node !== node);
    const members = member === null ? others : [...others, member];
    const present = presentIn(members);
    // As a rule voters stay; now and then somebody wants others.
    const kept = this.random.below(3) > 0 ? voters.filter((name) => present.includes(name)) : [];
    const free = present.filter((name) => !kept.includes(name));
    const count = present.length >= 5 ? 5 : Math.min(present.length, 3);
    while (kept.length < count) kept.push(...free.splice(this.random.below(free.length), 1));
    this.latest = { version: version + 1, members, voters: kept.slice(0, count).sort() };
    this.votersLately = [...this.votersLately.slice(-3), this.latest.voters];
  }
}

/** It has come and is to stay. */
const isPresent = ({ disk, leaving }: Member): boolean => disk !== null && leaving === undefined;

export const presentIn = (members: readonly Member[]): NodeName[] =>
  members
    .filter(isPresent)
    .map(({ node }) => node)
    .sort();

export function wantedBy({ members, voters }: Roster): WantedReplicas {
  return { voters, learners: presentIn(members).filter((name) => !voters.includes(name)) };
}

/** Whose votes and acknowledgements count, also while they are being taken out. */
export const disksIn = ({ members }: Roster): Disks =>
  Object.fromEntries(members.flatMap(({ node, disk }) => (disk === null ? [] : [[node, disk]])));
