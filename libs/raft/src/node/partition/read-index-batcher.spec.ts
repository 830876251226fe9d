import { setImmediate as nextTurn } from 'node:timers/promises';
import { beforeEach, describe, expect, it } from '@jest/globals';
import { ReadIndexBatcher } from './read-index-batcher.js';

describe('reads whose ReadIndex request was repeated', () => {
  let batcher: ReadIndexBatcher;
  let results: Record<string, number>;

  const read = (name: string) =>
    void batcher.add(Infinity).then((index) => (results[name] = index));
  const send = (context: number, retryAt = 0) =>
    batcher.begin({ readIndex: () => undefined }, () => context, retryAt);
  async function answer(context: number, index: number) {
    batcher.resolveReads(context, index);
    await nextTurn();
    return results;
  }

  beforeEach(() => {
    batcher = new ReadIndexBatcher(100);
    results = {};
    read('first');
    send(10);
    read('second');
    batcher.sweep(0);
    send(20);
  });

  it('accept a late answer only if they arrived before its request', async () => {
    read('third');
    expect(await answer(10, 5)).toEqual({ first: 5 });
    expect(await answer(20, 6)).toEqual({ first: 5, second: 6 });
    expect(await answer(20, 6)).toEqual({ first: 5, second: 6 });
    expect(batcher.waiting).toBe(1);
  });

  it('accept a late answer while they are queued for another request', async () => {
    batcher.sweep(0);
    expect(await answer(20, 6)).toEqual({ first: 6, second: 6 });
    expect(batcher.waiting).toBe(0);
  });

  it('ignore a rejection, and answers to requests from before a restart', async () => {
    await answer(10, 0);
    await answer(9, 5);
    expect(await answer(21, 5)).toEqual({});
    expect(batcher.waiting).toBe(2);
  });

  it('leave no empty rounds that would delay later reads', async () => {
    for (let context = 20; context < 100; context += 10) {
      batcher.sweep(0);
      send(context + 1, Infinity);
      await answer(context, 5);
      read('later');
      send(context + 10);
      expect(batcher.queued).toBe(0);
    }
  });
});
