import { beforeEach, describe, expect, it } from '@jest/globals';
import { ManualClock } from '../../libs/client/src/testing/index.js';
import { ConcurrencyLimiter } from './concurrency-limiter.js';
import { ResourceLoad } from './resource-load.js';

let clock: ManualClock;
beforeEach(() => {
  clock = new ManualClock();
});
const sharesOf = (share: number, max = 100): ConcurrencyLimiter =>
  new ConcurrencyLimiter(
    new ResourceLoad('lists', clock),
    { quota: 'lists', of: () => share, max },
    clock,
  );

/**
 * Starts requests that each hold a slot until the test ends them, and records the order in which
 * they get one.
 */
class Crowd {
  readonly working: string[] = [];
  readonly refused: string[] = [];
  private readonly ends = new Map<string, () => void>();

  constructor(private readonly shares: ConcurrencyLimiter) {}

  come(name: string): void {
    const work = (): Promise<void> => {
      this.working.push(name);
      return new Promise((resolve) => this.ends.set(name, resolve));
    };
    this.shares.during(name.slice(0, 1), work).catch(() => this.refused.push(name));
  }

  async end(name: string): Promise<void> {
    this.ends.get(name)?.();
    await clock.advance(0);
  }
}

describe('a slot that is taken without waiting', () => {
  it('is denied only to the namespace that has reached its limit, and the error names the limit', () => {
    const shares = sharesOf(2);
    shares.take('a');
    shares.take('a');
    const details = { namespace: 'a', limit: 'lists', max: 2, retryAfterMs: expect.any(Number) };
    expect(() => shares.take('a')).toThrow(
      expect.objectContaining({ code: 'OVERLOADED', details }),
    );
    shares.take('b');
    shares.release('a');
    shares.take('a');
    expect(shares.inUse()).toEqual([
      ['a', 2],
      ['b', 1],
    ]);
  });

  it('may exceed the limit for one large request, which blocks others until it is released', () => {
    const shares = sharesOf(4);
    shares.take('a', 16);
    expect(() => shares.take('a')).toThrow('4 concurrent lists on a node (quota lists)');
    shares.release('a', 16);
    shares.take('a');
  });

  it('is denied when all namespaces together have reached the maximum', () => {
    const shares = sharesOf(2, 3);
    for (const namespace of ['a', 'a', 'b']) shares.take(namespace);
    const details = expect.objectContaining({ limit: 'listsMax', max: 3 });
    expect(() => shares.take('b')).toThrow(expect.objectContaining({ details }));
  });
});

describe('a slot that is waited for', () => {
  it('is granted round-robin, so a long queue does not delay another namespace', async () => {
    const shares = sharesOf(1, 1);
    const crowd = new Crowd(shares);
    for (let at = 0; at < 1_000; at += 1) crowd.come(`a${at}`);
    for (const name of ['b0', 'b1', 'c0']) crowd.come(name);
    await clock.advance(0);
    for (const name of ['a0', 'a1', 'b0', 'c0', 'a2', 'b1']) await crowd.end(name);
    expect(crowd.working).toEqual(['a0', 'a1', 'b0', 'c0', 'a2', 'b1', 'a3']);
  });

  it('goes to another namespace if the waiting one is at its limit', async () => {
    const crowd = new Crowd(sharesOf(2, 3));
    for (const name of ['a0', 'a1', 'a2', 'b0', 'b1']) crowd.come(name);
    await clock.advance(0);
    expect(crowd.working).toEqual(['a0', 'a1', 'b0']);
    await crowd.end('b0');
    expect(crowd.working.at(-1)).toBe('b1');
    await crowd.end('a0');
    expect(crowd.working.at(-1)).toBe('a2');
  });

  it('is denied after a timeout, or at once if too many are waiting', async () => {
    const shares = sharesOf(1);
    const crowd = new Crowd(shares);
    for (let at = 0; at < 1_026; at += 1) crowd.come(`a${at}`);
    await clock.advance(0);
    expect(crowd.refused).toEqual(['a1025']);
    await clock.advance(2_000);
    expect(crowd.refused).toHaveLength(1_025);
    expect([...shares.load.refusals]).toEqual([['a', new Map([['lists', 1_025]])]]);
    await crowd.end('a0');
    expect(shares.inUse()).toEqual([]);
  });

  it('is released when the work fails', async () => {
    const shares = sharesOf(1);
    const failing = shares.during('a', () => Promise.reject(new Error('no')));
    await expect(failing).rejects.toThrow('no');
    expect(shares.inUse()).toEqual([]);
  });

  it('is not granted to a request that has stopped waiting', async () => {
    const shares = sharesOf(1);
    const granted: string[] = [];
    shares.take('a');
    const leave = shares.ask('a', () => granted.push('gone'));
    shares.ask('a', () => granted.push('next'));
    expect([shares.isWanted('a'), shares.isWanted('b')]).toEqual([true, false]);
    leave();
    leave();
    shares.release('a');
    expect(granted).toEqual(['next']);
  });
});

describe('the metrics of a concurrency limiter', () => {
  it('list the 50 busiest namespaces and the sum of the others', () => {
    const shares = sharesOf(100, 10_000);
    for (let at = 1; at <= 60; at += 1) shares.take(`n${at}`, at);
    const rows = shares.inUse();
    expect(rows).toHaveLength(51);
    expect(rows[0]).toEqual(['n60', 60]);
    expect(rows.at(-1)).toEqual(['_other', 55]);
  });

  it('count rejections monotonically, with a bounded number of labels', () => {
    const shares = sharesOf(0);
    for (let at = 0; at < 60; at += 1) expect(() => shares.take(`n${at}`)).toThrow();
    expect(shares.load.refusals.size).toBe(51);
    expect(shares.load.refusals.get('_other').get('lists')).toBe(10);
  });
});
