import { readdirSync, readFileSync } from 'node:fs';
import { seededRandom, type Random } from '@metad/foundation';

const gapMs = { least: 500, most: 4_000 };
const stallMs = { least: 1_000, most: 10_000 };

/**
 * Imitates an overloaded machine by suspending random descendants of this process (Jest workers,
 * nodes, brokers and databases) for seconds at a time. Tests may take longer, but must still pass.
 */
export class Staller {
  private readonly random: Random;
  private readonly stopped = new Set<number>();
  private readonly timers = new Set<NodeJS.Timeout>();

  constructor(seed: number) {
    this.random = seededRandom(seed);
    this.next();
  }

  end(): void {
    for (const timer of this.timers) clearTimeout(timer);
    for (const pid of this.stopped) send(pid, 'SIGCONT');
  }

  private next(): void {
    this.later(gapMs, () => {
      const running = descendants().filter((pid) => !this.stopped.has(pid));
      const chosen = running[this.random.below(Math.max(1, running.length))];
      if (chosen !== undefined) this.stall(chosen);
      this.next();
    });
  }

  private stall(pid: number): void {
    this.stopped.add(pid);
    send(pid, 'SIGSTOP');
    this.later(stallMs, () => {
      this.stopped.delete(pid);
      send(pid, 'SIGCONT');
    });
  }

  private later({ least, most }: typeof gapMs, act: () => void): void {
    const timer = setTimeout(
      () => {
        this.timers.delete(timer);
        act();
      },
      least + this.random.below(most - least),
    );
    this.timers.add(timer);
  }
}

function send(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch {
    // The process has already exited.
  }
}

/** Returns the ids of all descendants of this process. */
function descendants(): readonly number[] {
  const parents = new Map<number, number>();
  for (const name of readdirSync('/proc').filter((each) => /^\d+$/.test(each))) {
    try {
      // The format is `pid (name) state ppid ...`, and the name may contain a parenthesis.
      const stat = readFileSync(`/proc/${name}/stat`, 'utf8');
      parents.set(Number(name), Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[1]));
    } catch {
      // The process exited after /proc was listed.
    }
  }
  const isBelow = (pid: number): boolean => {
    const parent = parents.get(pid);
    return parent !== undefined && (parent === process.pid || isBelow(parent));
  };
  return [...parents.keys()].filter(isBelow).sort((a, b) => a - b);
}
