import type { Clock, NodeName } from '@metad/foundation';
import type { Transport } from '../../transport/transport-port.js';
import { decodeDelayReply, encodeDelayRequest } from '../frame/delay-frame.js';
import { sendSideRequest } from '../partition/inquire.js';

interface PeerReply {
  readonly roundTripMs: number;
  readonly delayMs: number | null;
}

/**
 * Collects the delays of this node's peers and the round-trip times to them. At most one request per
 * peer is unanswered, and a peer that fails to answer is unknown until it answers again.
 */
export class DelaySurvey {
  private readonly replies = new Map<NodeName, PeerReply>();
  private readonly asked = new Set<NodeName>();
  private members: readonly NodeName[] = [];

  constructor(
    private readonly transport: Transport,
    private readonly clock: Clock,
  ) {}

  /** The round-trip time within which this node reaches a majority, or null if it is unknown. */
  get roundTripMs(): number | null {
    const peersNeeded = this.majority - 1;
    return peersNeeded === 0 ? 0 : this.lowestOf(peersNeeded, (reply) => reply.roundTripMs);
  }

  /** The delay of the fastest majority without this node, or null if it is unknown. */
  get peerDelayMs(): number | null {
    return this.lowestOf(this.majority, (reply) => reply.delayMs);
  }

  /** `members` includes this node, which is named `self`. */
  ask(self: NodeName, members: readonly NodeName[], isSuspect: boolean): void {
    this.members = members;
    for (const peer of members) {
      if (peer !== self && !this.asked.has(peer)) void this.askPeer(peer, isSuspect);
    }
  }

  private async askPeer(peer: NodeName, isSuspect: boolean): Promise<void> {
    this.asked.add(peer);
    const askedAt = this.clock.monotonic();
    const request = encodeDelayRequest(isSuspect);
    const reply = await sendSideRequest(this.transport, peer, request, decodeDelayReply);
    this.asked.delete(peer);
    if (reply === null) this.replies.delete(peer);
    else this.replies.set(peer, { ...reply, roundTripMs: this.clock.monotonic() - askedAt });
  }

  private get majority(): number {
    return Math.floor(this.members.length / 2) + 1;
  }

  /** Returns the lowest value that `count` peers do not exceed. */
  private lowestOf(count: number, valueOf: (reply: PeerReply) => number | null): number | null {
    const values = this.members.flatMap((peer) => {
      const reply = this.replies.get(peer);
      return reply === undefined ? [] : (valueOf(reply) ?? []);
    });
    return values.sort((a, b) => a - b)[count - 1] ?? null;
  }
}
