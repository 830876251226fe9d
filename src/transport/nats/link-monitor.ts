import { silentTicksMin, type GroupStatus } from './queue-group/group-status.js';

/**
 * A link's score rises by this much in each tick in which it fails, and falls by one in each tick
 * in which it works. A link that fails more than a quarter of the time is therefore cut too.
 */
const failureScore = 3;
/**
 * A link is cut from when it reaches this score until the score is zero again. The eight ticks that
 * this takes cover the time in which only some nodes have noticed that a peer has stopped or started.
 */
const cutScore = 8 * failureScore;
/** The number of round trips of which the shortest counts, so that a busy node does not seem far. */
const roundTripsMax = 20;

type PeerReport = Pick<GroupStatus, 'reached' | 'isServing'>;

interface Link {
  ticksSinceContact: number;
  /** The time of the last tick that followed a contact, or null if the peer has never answered. */
  contactAt: number | null;
  score: number;
  isCut: boolean;
  report: PeerReport;
  readonly roundTripsMs: number[];
}

export interface LinkReport {
  readonly peer: string;
  readonly isCut: boolean;
  /** Null while the peer does not answer. */
  readonly roundTripMs: number | null;
}

const isAnswering = (link: Link): boolean => link.ticksSinceContact < silentTicksMin;
const isUsable = (link: Link): boolean => isAnswering(link) && !link.isCut;

/**
 * Finds the cut links of this node, and measures the others, from the messages of the
 * `QueueGroupAgreement`. A link is *cut* if a peer does not answer this node but does answer another
 * one. NATS passes a message over at most one route, so the brokers do not work around that.
 */
export class LinkMonitor {
  private readonly links = new Map<string, Link>();
  private tickedAt = 0;

  /** The peers that answer over a link that is not cut. */
  get reached(): string[] {
    return this.peersWhose(isUsable);
  }

  get cutPeers(): string[] {
    return this.peersWhose((link) => link.isCut);
  }

  /**
   * True if a peer that serves the shared subjects reaches all nodes that this node reaches, and
   * one to which this node's link is cut. The nodes that reach the most never have a substitute.
   */
  get hasSubstitute(): boolean {
    const { reached, cutPeers } = this;
    return reached.some((peer) => {
      const { isServing, reached: ofPeer } = this.linkTo(peer).report;
      return (
        isServing &&
        cutPeers.some((name) => ofPeer.includes(name)) &&
        reached.every((name) => name === peer || ofPeer.includes(name))
      );
    });
  }

  reports(): LinkReport[] {
    return [...this.links].map(([peer, link]) => ({
      peer,
      isCut: link.isCut,
      roundTripMs:
        isAnswering(link) && link.roundTripsMs.length > 0
          ? Math.round(Math.min(...link.roundTripsMs))
          : null,
    }));
  }

  /** Returns for how long a peer has not answered. Returns null if it answers, or has never done so. */
  silenceMsOf(peer: string): number | null {
    const link = this.links.get(peer);
    if (link === undefined || link.contactAt === null || isAnswering(link)) return null;
    return this.tickedAt - link.contactAt;
  }

  noteReply(peer: string, report: PeerReport, roundTripMs: number): void {
    const link = this.linkTo(peer);
    link.ticksSinceContact = 0;
    link.report = report;
    if (link.roundTripsMs.push(roundTripMs) > roundTripsMax) link.roundTripsMs.shift();
  }

  /**
   * Called for a request whose sender reaches this node. On a congested link, all replies may come
   * too late. It must not count as cut, or else sending a snapshot could cost a node its leadership.
   */
  noteRequest(peer: string, report: PeerReport): void {
    Object.assign(this.linkTo(peer), { ticksSinceContact: 0, report });
  }

  /** Called when the broker has no subscription of the peer. */
  noteGone(peer: string): void {
    this.linkTo(peer).ticksSinceContact = Infinity;
  }

  /** `peers` are the other members of the cluster, and `now` is a monotonic time. */
  tick(peers: readonly string[], now: number): void {
    this.tickedAt = now;
    for (const peer of this.links.keys()) if (!peers.includes(peer)) this.links.delete(peer);
    for (const link of peers.map((peer) => this.linkTo(peer))) {
      if (link.ticksSinceContact === 0) link.contactAt = now;
      link.ticksSinceContact += 1;
    }
    const reachedByPeers = [...this.links.values()]
      .filter(isAnswering)
      .flatMap(({ report }) => report.reached);
    for (const [peer, link] of this.links) {
      if (isAnswering(link)) link.score = Math.max(0, link.score - 1);
      else if (!reachedByPeers.includes(peer)) link.score = 0;
      else link.score = Math.min(cutScore, link.score + failureScore);
      link.isCut = link.isCut ? link.score > 0 : link.score === cutScore;
    }
  }

  private peersWhose(test: (link: Link) => boolean): string[] {
    return [...this.links].filter(([, link]) => test(link)).map(([peer]) => peer);
  }

  private linkTo(peer: string): Link {
    let link = this.links.get(peer);
    if (link === undefined) {
      link = {
        ticksSinceContact: Infinity,
        contactAt: null,
        score: 0,
        isCut: false,
        report: { reached: [], isServing: false },
        roundTripsMs: [],
      };
      this.links.set(peer, link);
    }
    return link;
  }
}
