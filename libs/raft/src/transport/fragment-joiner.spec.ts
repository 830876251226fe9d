import { randomBytes } from 'node:crypto';
import { describe, expect, it } from '@jest/globals';
import { FragmentJoiner, splitFrame } from './fragment-joiner.js';

const frame = randomBytes(1_000);
const fragments = [...splitFrame(frame, 410)] as [Uint8Array, Uint8Array, Uint8Array];
const [first, second, third] = fragments;

describe('fragments of a frame', () => {
  it.each([11, 510, 1_009])('fit into %i bytes and give the frame again', (bytesMax) => {
    const joiner = new FragmentJoiner(1_000);
    const parts = [...splitFrame(frame, bytesMax)];
    expect(Math.max(...parts.map(({ length }) => length))).toBe(bytesMax);
    const results = parts.map((part) => joiner.add('a', part));
    expect(results.filter((result) => result !== 'incomplete')).toEqual([frame]);
  });

  it('are kept apart from those of another sender', () => {
    const joiner = new FragmentJoiner(1_000);
    const results = fragments.map((part) => [joiner.add('a', part), joiner.add('b', part)]);
    expect(results.at(-1)).toEqual([frame, frame]);
  });

  it('give nothing after a loss, until the frame is sent again', () => {
    const joiner = new FragmentJoiner(1_000);
    for (const part of [first, third, second, third])
      expect(joiner.add('a', part)).toBe('incomplete');
    expect(fragments.map((part) => joiner.add('a', part)).at(-1)).toEqual(frame);
  });

  it('are rejected if the frame is too large or the header is cut off', () => {
    expect(new FragmentJoiner(999).add('a', first)).toBe('malformed');
    expect(new FragmentJoiner(1_000).add('a', first.subarray(0, 6))).toBe('malformed');
  });

  it('are discarded once too many newer frames are incomplete', () => {
    const joiner = new FragmentJoiner(1_000);
    for (let key = 0; key <= 32; key += 1) joiner.add(String(key), first);
    const finish = (key: string) => [second, third].map((part) => joiner.add(key, part)).at(-1);
    expect([finish('0'), finish('1')]).toEqual(['incomplete', frame]);
  });
});
