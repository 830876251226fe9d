import { expect, it } from '@jest/globals';
import { applyMergePatch } from './merge.js';

it.each([
  ['target', '{"__proto__":{"a":1},"b":1}', '{"b":2}'],
  ['patch', '{"b":2}', '{"__proto__":{"a":1}}'],
])('keeps a key named __proto__ of the %s as an ordinary key', (_, target, patch) => {
  const merged = applyMergePatch(JSON.parse(target), JSON.parse(patch));
  expect(Object.getPrototypeOf(merged)).toBe(Object.prototype);
  expect(Object.entries(merged).sort()).toEqual([
    ['__proto__', { a: 1 }],
    ['b', 2],
  ]);
});
