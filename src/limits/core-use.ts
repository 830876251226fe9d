import { readFileSync } from 'node:fs';
import type { Clock } from '@metad/foundation';

/** Weight of the newest reading: with one a second, the last ten or so count. */
const SMOOTHING = 0.1;

/**
 * What part of a processor core this process uses, as of late: more than 1 where threads of the
 * collector help it. Of what its container allows, where that is less than a core.
 */
export class CoreUse {
  private average = 0;
  private at: number;
  private used: number;

  constructor(
    private readonly clock: Clock,
    private readonly usedMs: () => number = processorMs,
    private readonly coresMax = coresAllowed(),
  ) {
    this.at = clock.monotonic();
    this.used = usedMs();
  }

  /** To be called about once a second. */
  read(): number {
    const [at, used] = [this.clock.monotonic(), this.usedMs()];
    if (at > this.at) {
      const use = (used - this.used) / (at - this.at) / Math.min(1, this.coresMax);
      this.average += (use - this.average) * SMOOTHING;
    }
    [this.at, this.used] = [at, used];
    return this.average;
  }
}

function processorMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

/** What the container is limited to (cgroup v2); Infinity where nothing says so. */
export function coresAllowed(file = '/sys/fs/cgroup/cpu.max'): number {
  try {
    const [quota, period] = readFileSync(file, 'utf8').split(' ').map(Number);
    return quota !== undefined && quota > 0 && period ? quota / period : Infinity;
  } catch {
    return Infinity; // Not Linux, or no such limit.
  }
}
