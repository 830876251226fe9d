import type { NodeHeartbeat } from '../frame/round-frame.js';
import { nextReturnFactor } from '../slowness/return-factor.js';
import type { PeerLiveness } from './peer-liveness.js';

interface Failure {
  readonly beganAt: number;
  /** The time from which a probation for this failure counts. */
  seenAt: number;
}

/**
 * Keeps leaderships from a peer that fails repeatedly, because each failure of a leader pauses its
 * partitions. After a first failure the peer may lead at once. After a relapse it is on probation for
 * as long as a slow node would wait.
 *
 * A peer fails if it disappears without draining, is short of disk space, is slow, or drains because
 * of a fault. Its peers keep this record, because a node forgets its own failures when it restarts.
 * Their records can differ, so a probation only withholds transfers and changes no common plan.
 */
export class PeerProbation {
  /** `excused` is an absence that the peer has announced, or that may be this node's own. */
  private state: 'working' | 'excused' | Failure = 'working';
  private previousBeat: NodeHeartbeat | null = null;
  private factor = 1;
  /** When the peer could lead again after its last failure. In the future during a probation. */
  private returnsAt = -Infinity;

  constructor(
    private readonly slowReturnMs: number,
    private readonly onBegin: (durationMs: number) => void,
  ) {}

  isActive(now: number): boolean {
    return typeof this.state === 'object' || now < this.returnsAt;
  }

  /** `reachesMajority` tells whether this node hears from a majority of the members. */
  tick({ beat, isDown }: PeerLiveness, now: number, reachesMajority: () => boolean): void {
    if (beat === null) return;
    const previous = this.previousBeat ?? beat;
    this.previousBeat = beat;
    if (isDown || beat.boot !== previous.boot) {
      if (this.state === 'excused') return;
      const isPlanned = this.state === 'working' && (isDown ? beat : previous).draining;
      if (isPlanned || !reachesMajority()) this.state = 'excused';
      else this.currentFailure(now).seenAt = now;
    } else if (beat.faulty || beat.diskSpace !== 'enough') {
      this.currentFailure(now).seenAt = now;
    } else if (beat.slow) {
      // A slow node delays its own return, so its probation runs during that time.
      this.currentFailure(now);
    } else {
      if (typeof this.state === 'object') this.endFailure(this.state, now);
      this.state = 'working';
    }
  }

  private currentFailure(now: number): Failure {
    if (typeof this.state !== 'object') this.state = { beganAt: now, seenAt: now };
    return this.state;
  }

  private endFailure({ beganAt, seenAt }: Failure, now: number): void {
    this.factor = nextReturnFactor(this.factor, beganAt - this.returnsAt, this.slowReturnMs);
    const probationMs = this.factor === 1 ? 0 : this.factor * this.slowReturnMs;
    this.returnsAt = Math.max(now, seenAt + probationMs);
    if (this.returnsAt > now) this.onBegin(this.returnsAt - now);
  }
}
