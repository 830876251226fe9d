import type { Clock, NodeName } from '@metad/foundation';
import type { World } from './world.js';

/** The initial wall-clock time of a simulation, in milliseconds since the epoch. */
const EPOCH_MS = 1_700_000_000_000;

/**
 * The machine on which a simulated node runs. Its clock has its own rate and offset. Its process
 * can be paused, which defers all callbacks, or killed, which discards them.
 */
export class SimulatedHost {
  paused = false;
  up = false;
  /**
   * Counter that is incremented whenever the simulated process starts or is killed. A callback is
   * discarded if the counter has changed since it was scheduled.
   */
  life = 0;
  private backlog: (() => void)[] = [];

  constructor(
    readonly name: NodeName,
    readonly world: World,
    /** Milliseconds that pass on this host's clock per millisecond of simulation time. */
    readonly clockRate: number,
    readonly clockOffsetMs: number,
  ) {}

  /**
   * The clock of the host's current process. Its timers are cancelled when the process is killed.
   */
  readonly clock: Clock = {
    now: () => EPOCH_MS + this.clockOffsetMs + Math.floor(this.world.now * this.clockRate),
    monotonic: () => this.world.now * this.clockRate,
    after: (delayMs, callback) => this.later(delayMs / this.clockRate, callback),
  };

  boot(): void {
    this.up = true;
    this.life += 1;
  }

  kill(): void {
    this.up = false;
    this.paused = false;
    this.life += 1;
    this.backlog = [];
  }

  pause(): void {
    if (this.up) this.paused = true;
  }

  resume(): void {
    this.paused = false;
    for (const callback of this.backlog.splice(0)) this.run(callback);
  }

  /** Runs `callback` after `delayMs` of simulation time, unless the process is killed first. */
  later(delayMs: number, callback: () => void): () => void {
    const { life } = this;
    return this.world.after(delayMs, () => {
      if (this.life === life) this.run(callback);
    });
  }

  /**
   * Runs `callback` immediately. If the simulated process is paused, the callback runs when the
   * process resumes. If the process is down, the callback is discarded.
   */
  run(callback: () => void): void {
    if (!this.up) return;
    if (this.paused) this.backlog.push(callback);
    else callback();
  }
}
