import type { NodeHeartbeat } from '../frame/round-frame.js';

/** The state of a peer's process as this node sees it. */
type PeerState = 'unknown' | 'alive' | 'silent' | 'gone';

/** The change in a peer's liveness that a frame, failure or tick caused. */
export type LivenessChange = 'none' | 'up' | 'restarted' | 'down';

/**
 * Failure detector for one peer. Silence is counted in this node's ticks, at most one per event
 * loop turn, so a node that was itself busy or paused does not blame its peers. A peer whose
 * subject has no subscriber is `gone` immediately.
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
