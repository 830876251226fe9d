import { describe, expect, it } from '@jest/globals';
import { PeriodicTask } from './periodic-task.js';

/** A fake clock that the test advances manually. */
class HandClock {
  private readonly timers = new Map<object, { readonly at: number; readonly call: () => void }>();
  private time = 0;
  now = (): number => this.time;
  monotonic = (): number => this.time;

  after(delayMs: number, call: () => void): () => void {
    const name = {};
    this.timers.set(name, { at: this.time + delayMs, call });
    return () => this.timers.delete(name);
  }

  async pass(ms: number): Promise<void> {
    this.time += ms;
    for (const [name, { at, call }] of [...this.timers]) {
      if (at <= this.time && this.timers.delete(name)) call();
    }
    await new Promise(setImmediate);
  }
}

describe('a periodic task', () => {
  it('runs again an interval after the previous run ended, even if that run failed', async () => {
    const clock = new HandClock();
    const ends: ((error?: Error) => void)[] = [];
    const troubles: unknown[] = [];
    const round = () =>
      new Promise<void>((resolve, reject) => {
        ends.push((error) => (error ? reject(error) : resolve()));
      });
    const rounds = new PeriodicTask(clock, 100, round, (error) => troubles.push(error));
    rounds.start(0);
    await clock.pass(0);
    await clock.pass(500);
    expect(ends).toHaveLength(1);
    const failure = new Error('no');
    ends[0]?.(failure);
    await clock.pass(0);
    expect(troubles).toEqual([failure]);
    await clock.pass(100);
    expect(ends).toHaveLength(2);
  });

  it('waits for the current run when it is stopped', async () => {
    const clock = new HandClock();
    let [begun, ended] = [0, 0];
    let end = (): void => undefined;
    const rounds = new PeriodicTask(clock, 100, () => {
      begun += 1;
      return new Promise<void>((resolve) => (end = resolve)).then(() => void (ended += 1));
    });
    rounds.start();
    await clock.pass(100);
    const stopped = rounds.stop().then(() => ended);
    end();
    expect(await stopped).toBe(1);
    await clock.pass(1_000);
    expect(begun).toBe(1);
  });

  it('continues after a handled error, including a synchronous one', async () => {
    const clock = new HandClock();
    const troubles: unknown[] = [];
    const round = (): void => {
      throw new Error('no');
    };
    new PeriodicTask(clock, 100, round, (error) => troubles.push(error)).start();
    for (let nth = 0; nth < 3; nth += 1) await clock.pass(100);
    expect(troubles).toHaveLength(3);
    new PeriodicTask(clock, 100, round).start();
    await expect(clock.pass(100)).rejects.toThrow('no');
  });

  it('can stop itself', async () => {
    const clock = new HandClock();
    let count = 0;
    const rounds: PeriodicTask = new PeriodicTask(clock, 100, () => {
      count += 1;
      if (count === 2) void rounds.stop();
    });
    rounds.start();
    for (let nth = 0; nth < 5; nth += 1) await clock.pass(100);
    expect(count).toBe(2);
  });
});
