import { describe, expect, it } from '@jest/globals';
import { forEachJsonToken, replaceJsonNumbers } from './json-tokens.js';

describe('forEachJsonToken', () => {
  it('reports every token with its type', () => {
    const text = '{"a\\":" \n: ["\\\\", "1:", -1.5e3, true,false,null]}';
    const tokens = [];
    forEachJsonToken(text, (type, start, end) => tokens.push(`${type} ${text.slice(start, end)}`));
    expect(tokens).toEqual([
      'open {',
      'name "a\\":"',
      'open [',
      'string "\\\\"',
      'string "1:"',
      'number -1.5e3',
      'literal true',
      'literal false',
      'literal null',
      'close ]',
      'close }',
    ]);
  });
});

describe('replaceJsonNumbers', () => {
  it('replaces the chosen numbers, but no digits in a string', () => {
    const replaced = replaceJsonNumbers('{"7":[7,"\\"7", 8,7]}', (number) => number === '7', '0');
    expect(replaced).toBe('{"7":[0,"\\"7", 8,0]}');
  });
});
