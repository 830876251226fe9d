import { eventually, pause } from '../../../fixtures/eventually.js';

const pauseMs = 100;

interface Loop {
  rounds: number;
  isStopped: boolean;
  ended?: Promise<void>;
}

/** Named activities that repeat in the background. An activity ends at its first error. */
export class Load {
  readonly errors: string[] = [];
  private readonly loops = new Map<string, Loop>();

  start(name: string, act: (round: number) => Promise<unknown>): void {
    const loop: Loop = { rounds: 0, isStopped: false };
    const repeat = async () => {
      for (; !loop.isStopped; loop.rounds += 1) {
        await act(loop.rounds);
        await pause(pauseMs);
      }
    };
    loop.ended = repeat().catch((error) => void this.errors.push(`${name}: ${error.stack}`));
    this.loops.set(name, loop);
  }

  /** Waits until every activity has run `count` more times, or one has failed. */
  async runRounds(count: number): Promise<void> {
    const goals = [...this.loops].map(([name, loop]) => ({
      name,
      loop,
      goal: loop.rounds + count,
    }));
    for (const { name, loop, goal } of goals)
      await eventually(`${name} proceeds`, () => this.errors.length > 0 || loop.rounds >= goal);
  }

  async stop(names = [...this.loops.keys()]): Promise<void> {
    for (const name of names) {
      const loop = this.loops.get(name);
      if (loop === undefined) continue;
      this.loops.delete(name);
      loop.isStopped = true;
      await loop.ended;
    }
  }
}
