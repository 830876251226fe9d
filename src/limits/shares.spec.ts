import { beforeEach, describe, expect, it } from '@jest/globals';
import { ManualClock } from '../../libs/client/src/testing/index.js';
import { Shares } from './shares.js';

let clock: ManualClock;
beforeEach(() => {
  clock = new ManualClock();
});
const sharesOf = (share: number, max = 100): Shares =>
  new Shares({ name: 'lists', quota: 'lists', of: () => share, max }, clock);

/** Requests of namespaces that each need a place until they are ended, in the order they came. */
class Crowd {
  readonly working: string[] = [];
  readonly refused: string[] = [];
  private readonly ends = new Map<string, () => void>();

  constructor(private readonly shares: Shares) {}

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

describe('a share that is taken at once', () => {
  it('is refused when it is used up, to that namespace alone, naming the limit', () => {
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

  it('may be overrun by one that needs many places, and by no other until it is back', () => {
    const shares = sharesOf(4);
    shares.take('a', 16);
    expect(() => shares.take('a')).toThrow('4 lists at once on a node (quota lists)');
    shares.release('a', 16);
    shares.take('a');
  });

  it('ends where all together have the most that there is', () => {
    const shares = sharesOf(2, 3);
    for (const namespace of ['a', 'a', 'b']) shares.take(namespace);
    const details = expect.objectContaining({ limit: 'listsMax', max: 3 });
    expect(() => shares.take('b')).toThrow(expect.objectContaining({ details }));
  });
});

describe('a share that is waited for', () => {
  it("goes round by namespace: a thousand that wait do not delay another's first", async () => {
    const shares = sharesOf(1, 1);
    const crowd = new Crowd(shares);
    for (let at = 0; at < 1_000; at += 1) crowd.come(`a${at}`);
    for (const name of ['b0', 'b1', 'c0']) crowd.come(name);
    await clock.advance(0);
    for (const name of ['a0', 'a1', 'b0', 'c0', 'a2', 'b1']) await crowd.end(name);
    expect(crowd.working).toEqual(['a0', 'a1', 'b0', 'c0', 'a2', 'b1', 'a3']);
  });

  it('leaves places to others that its own namespace may not have', async () => {
    const crowd = new Crowd(sharesOf(2, 3));
    for (const name of ['a0', 'a1', 'a2', 'b0', 'b1']) crowd.come(name);
    await clock.advance(0);
    expect(crowd.working).toEqual(['a0', 'a1', 'b0']);
    await crowd.end('b0');
    expect(crowd.working.at(-1)).toBe('b1');
    await crowd.end('a0');
    expect(crowd.working.at(-1)).toBe('a2');
  });

  it('is refused after a while, and to those who come when too many wait', async () => {
    const shares = sharesOf(1);
    const crowd = new Crowd(shares);
    for (let at = 0; at < 1_026; at += 1) crowd.come(`a${at}`);
    await clock.advance(0);
    expect(crowd.refused).toEqual(['a1025']);
    await clock.advance(2_000);
    expect(crowd.refused).toHaveLength(1_025);
    expect([...shares.refused()]).toEqual([['a', 1_025]]);
    await crowd.end('a0');
    expect(shares.inUse()).toEqual([]);
  });

  it('comes back from work that failed', async () => {
    const shares = sharesOf(1);
    const failing = shares.during('a', () => Promise.reject(new Error('no')));
    await expect(failing).rejects.toThrow('no');
    expect(shares.inUse()).toEqual([]);
  });

  it('is given to nobody who has left', async () => {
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

describe('the numbers of shares', () => {
  it('name the 50 namespaces that have most, and the sum of the others', () => {
    const shares = sharesOf(100, 10_000);
    for (let at = 1; at <= 60; at += 1) shares.take(`n${at}`, at);
    const rows = shares.inUse();
    expect(rows).toHaveLength(51);
    expect(rows[0]).toEqual(['n60', 60]);
    expect(rows.at(-1)).toEqual(['_other', 55]);
  });

  it('of refusals never fall, and stay as few', () => {
    const shares = sharesOf(0);
    for (let at = 0; at < 60; at += 1) expect(() => shares.take(`n${at}`)).toThrow();
    expect(shares.refused().size).toBe(51);
    expect(shares.refused().get('_other')).toBe(10);
  });
});
