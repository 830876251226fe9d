import type { NodeHeartbeat } from '../frame/round-frame.js';

/** The state of a peer's process as this node sees it. */
type PeerState = 'unknown' | 'alive' | 'silent' | 'gone';

/** How a peer's liveness changed as the result of a received frame, a failed request or a tick. */
export type LivenessChange = 'none' | 'up' | 'restarted' | 'down';

/**
 * Failure detector for one peer. The time without a message from the peer is counted in this node's
 * ticks, and missed ticks are not counted. A node that was itself busy or paused therefore does not
 * wrongly consider its peers down. A peer is considered `gone` immediately if NATS reports that its
 * subject has no subscriber.
 */
export class PeerLiveness {
  state: PeerState = 'unknown';
  beat: NodeHeartbeat | null = null;
  ticksSinceHeard = 0;

  constructor(private readonly silenceTicks: number) {}

  get isDown(): boolean {
    return this.state === 'silent' || this.state === 'gone';
  }

  heard(beat: NodeHeartbeat): LivenessChange {
    const restarted = this.beat !== null && this.beat.boot !== beat.boot;
    const wasAlive = this.state === 'alive';
    this.beat = beat;
    this.ticksSinceHeard = 0;
    this.state = 'alive';
    if (restarted) return 'restarted';
    return wasAlive ? 'none' : 'up';
  }

  gone(): LivenessChange {
    const change = this.isDown ? 'none' : 'down';
    this.state = 'gone';
    return change;
  }

  tick(): LivenessChange {
    this.ticksSinceHeard += 1;
    if (this.state !== 'alive' || this.ticksSinceHeard < this.silenceTicks) return 'none';
    this.state = 'silent';
    return 'down';
  }
}
