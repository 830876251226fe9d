import { expect, it } from '@jest/globals';
import { keyToJson } from './json-text.js';

it('encodes a key with any UTF-16 code unit as JSON.stringify does', () => {
  const keys = Array.from({ length: 0x1_0000 }, (_, unit) => `a/${String.fromCharCode(unit)}`);
  expect(keys.filter((key) => keyToJson(key) !== JSON.stringify(key))).toEqual([]);
});
