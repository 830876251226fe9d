import { readFileSync } from 'node:fs';
import type { Clock } from '@metad/foundation';

/**
 * Weight of the newest sample in the moving average. At one sample per second, it covers about ten
 * seconds.
 */
const SMOOTHING = 0.1;

/**
 * Measures the recent CPU use of this process as a fraction of one core, or of the container's
 * limit if that is less than one core. Garbage collector threads can push the value above 1.
 */
export class CpuUsageMeter {
  private average = 0;
  private at: number;
  private used: number;

  constructor(
    private readonly clock: Clock,
    private readonly usedMs: () => number = cpuTimeMs,
    private readonly coresMax = containerCpuLimit(),
  ) {
    this.at = clock.monotonic();
    this.used = usedMs();
  }

  /** Takes a sample and returns the moving average of CPU use. Call it about once per second. */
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

function cpuTimeMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

/** Returns the container's CPU limit in cores (cgroup v2), or Infinity if there is no limit. */
export function containerCpuLimit(file = '/sys/fs/cgroup/cpu.max'): number {
  try {
    const [quota, period] = readFileSync(file, 'utf8').split(' ').map(Number);
    return quota !== undefined && quota > 0 && period ? quota / period : Infinity;
  } catch {
    return Infinity; // The system is not Linux, or it has no cgroup CPU limit.
  }
}
