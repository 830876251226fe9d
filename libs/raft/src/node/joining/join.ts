import { delay, type Clock, type NodeName } from '@metad/foundation';
import type { DiskIdentity, Disks, MemberList } from '../../storage/identity-port.js';

/** What the members of a cluster began with. Every partition's log goes on from there. */
export interface Beginning {
  /** Of the initial members. */
  readonly disks: Disks;
  /** How many user partitions the keys are divided among. */
  readonly partitions: number;
}

/** What a node says of itself to a peer that wants to know whether the cluster exists already. */
export interface Hello {
  readonly node: string;
  readonly cluster: string;
  readonly members: readonly string[];
  readonly partitions: number;
  /** Random, made with the data directory: an emptied disk comes back with another one. */
  readonly identity: string;
  /** Its log holds something. Only a node of which this is false is empty. */
  readonly hasLog: boolean;
  /** The disks of the history that it takes part in; null without one, or while it cannot tell. */
  readonly disks: Disks | null;
  /** Disks of which it has durably recorded that they are members' no more. */
  readonly forgotten: readonly string[];
  /** Null while it has not applied how that history began. */
  readonly began: Beginning | null;
  /** The entry of partition 0, which rules over disks, up to which it knows them; 0 if unknown. */
  readonly asOf: number;
  /** The history that this entry belongs to, and those that it goes back to. */
  readonly incarnation?: string | null;
  readonly former?: readonly string[];
}

interface JoinOptions {
  readonly hello: Hello;
  readonly identity: DiskIdentity;
  /** Asks one peer; null when it does not answer. */
  readonly ask: (peer: NodeName) => Promise<Hello | null>;
  readonly clock: Clock;
  /** Called once for each reason that lasts. */
  readonly onWaiting: (reason: string) => void;
}

/** The history that a node takes part in. */
interface Joined {
  readonly members: MemberList;
  /** Only where the node is new in a history that others began. */
  readonly began: Beginning | null;
}

/** This node must not take part; the message says what to do. */
export class NotAdmitted extends Error {
  override readonly name = 'NotAdmitted';
}

const retryMs = 300;

/**
 * Resolves when the node may take part. Throws `NotAdmitted` when it never may. One that has a part
 * already asks once whether its disk still belongs; if nobody answers, it relies on its log.
 *
 * A name that has voted before must never vote again from an empty disk: it could elect a leader
 * that lacks acknowledged entries. So:
 *
 * - A history begins only when all initial members say that they are empty. The first of them by
 *   name decides then which disks take part, alone, so that no two histories can begin.
 * - Where a history exists, an empty disk waits until it is one of those that belong to it. The
 *   peers hear of it by being asked.
 * - A disk that holds something and belongs to no member any more is kept out, and so is one of a
 *   history that goes on without it since a restore or a forced recovery.
 */
export async function joinCluster(options: JoinOptions): Promise<Joined> {
  const { hello, identity, ask, clock, onWaiting } = options;
  let peers = othersOf(hello, hello.members);
  let told = '';
  let last = '';
  for (;;) {
    const answers = await Promise.all(peers.map(ask));
    const heard = answers.filter((answer): answer is Hello => answer !== null);
    const joined = judge(hello, heard, identity.members?.disks);
    if (joined !== null) {
      if (identity.members === null && joined.began === null) {
        await identity.remember(joined.members);
      }
      return joined;
    }
    const silent = peers.filter((_peer, at) => answers[at] === null);
    const reason = reasonOf(hello, heard, silent);
    if (reason === last && reason !== told) onWaiting((told = reason));
    last = reason;
    const known = heard.flatMap(({ disks }) => Object.keys(disks ?? {}));
    peers = othersOf(hello, [...hello.members, ...known]);
    await delay(clock, retryMs);
  }
}

/** As of when is not known yet. */
export const undated = (disks: Disks): MemberList => ({
  disks,
  asOf: 0,
  incarnation: null,
  former: [],
});

const othersOf = ({ node }: Hello, names: readonly string[]): NodeName[] =>
  [...new Set(names)].filter((name) => name !== node) as NodeName[];

/**
 * The history to take part in; null while it cannot be told. `remembered`: the disks of the one
 * that this node has a part in already.
 */
export function judge(
  self: Hello,
  heard: readonly Hello[],
  remembered: Disks | null = null,
): Joined | null {
  const hasPart = self.hasLog || remembered !== null;
  const known = newest(heard.filter((peer) => !goesOnFrom(self, peer)));
  if (known !== null && goesOnFrom(known, self)) throw new NotAdmitted(leftBehind(self, known));
  if (!hasPart) for (const peer of heard) refuseOther(self, peer, known !== null);
  const { disks = null, began = null, asOf = 0, node = '' } = known ?? {};
  if (disks !== null) {
    const { incarnation = null, former = [] } = known ?? {};
    const members = { disks, asOf, incarnation, former };
    const belongs = isAmong(self, members);
    if (belongs && hasPart) return { members, began: null };
    if (belongs && began !== null) return { members, began: isAmong(self, began) ? null : began };
    if (!hasPart) return null;
    // A peer that was away may not know yet that this disk was admitted.
    if (asOf >= self.asOf) throw new NotAdmitted(notOf(self, node, disks));
  }
  if (hasPart) return remembered === null ? null : { members: undated(remembered), began: null };
  const all = [self, ...heard].sort((a, b) => (a.node < b.node ? -1 : 1));
  const areAllThere = all.every(({ node, hasLog }) => self.members.includes(node) && !hasLog);
  if (!areAllThere || all.length !== self.members.length || all[0] !== self) return null;
  const disksOfAll = Object.fromEntries(all.map((one) => [one.node, one.identity]));
  return { members: undated(disksOfAll), began: null };
}

const isAmong = ({ node, identity }: Hello, { disks }: Pick<Beginning, 'disks'>): boolean =>
  Object.hasOwn(disks, node) && disks[node] === identity;

/** Whom somebody counts as members, and what that rests on. */
export type ToldMembers = Pick<Hello, 'disks' | 'asOf' | 'incarnation' | 'former'>;

type History = Pick<Hello, 'incarnation' | 'former'>;

/** True when the other's history ended, and this one took its place. */
const goesOnFrom = ({ former = [] }: History, { incarnation }: History): boolean =>
  former.includes(incarnation ?? '');

/** Of those that know of a history, the one that knows most of the newest. */
export function newest<Told extends ToldMembers>(told: readonly Told[]): Told | null {
  const known = told.filter(({ disks }) => disks !== null);
  const isNewer = (one: Told, best: Told): boolean =>
    goesOnFrom(one, best) || (one.asOf > best.asOf && !goesOnFrom(best, one));
  return known.reduce<Told | null>(
    (best, one) => (best === null || isNewer(one, best) ? one : best),
    null,
  );
}

/** Why a disk may not take part whose history ended for the others, and what to do. */
const leftBehind = ({ node }: Hello, peer: Hello): string =>
  `${peer.node} goes on with this cluster since it was restored or recovered, without this ` +
  'disk. What was written here alone since then is not part of it. To have this machine back, ' +
  'put its data directory aside, start it with an empty one, and run ' +
  `metactl member add ${node}`;

/** Why a disk that holds something may not take part, and what to do. */
function notOf({ node }: Hello, peer: string, disks: Disks): string {
  return Object.hasOwn(disks, node)
    ? `${peer} knows a history in which ${node} has another disk than this one. What this one ` +
        'votes could lose acknowledged commands. Mount the disk that it has now; or, to have ' +
        'this machine begin anew, remove its data directory and run ' +
        `metactl member replace ${node}. If this disk was just restored from a backup, stop ` +
        `${peer} and all others of before first`
    : `${peer} knows a history to which ${node} no longer belongs: it was removed. To have it ` +
        `back, remove its data directory and run metactl member add ${node}`;
}

function reasonOf(self: Hello, heard: readonly Hello[], silent: readonly NodeName[]): string {
  const disks = newest(heard)?.disks;
  if (!disks) return `all initial members are needed; silent: ${silent.join(', ') || 'nobody'}`;
  return Object.hasOwn(disks, self.node)
    ? `the cluster knows ${self.node} with another disk than this empty one. If that disk is ` +
        `lost, run: metactl member replace ${self.node}`
    : `${self.node} is not a member yet; to accept it, run: metactl member add ${self.node}`;
}

const membersOf = ({ members }: Hello): string => [...members].sort().join(',');

/** Throws when the peer was configured for another cluster. */
function refuseOther(self: Hello, peer: Hello, hasBegun: boolean): void {
  const differs = (setting: string, here: string | number, there: string | number): never => {
    const about = `${setting} is ${here} here and ${there} there`;
    throw new NotAdmitted(`${peer.node} is configured for another cluster: ${about}`);
  };
  if (peer.cluster !== self.cluster) differs('METAD_CLUSTER', self.cluster, peer.cluster);
  if (peer.hasLog || hasBegun) return; // From then on partition 0 rules, not settings.
  const [here, there] = [membersOf(self), membersOf(peer)];
  if (here !== there) differs('METAD_MEMBERS', here, there);
  if (peer.partitions !== self.partitions) {
    differs('METAD_PARTITIONS', self.partitions, peer.partitions);
  }
}
