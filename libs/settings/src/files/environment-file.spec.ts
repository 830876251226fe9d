import { expect, it } from '@jest/globals';
import { parseEnvironmentFile } from './environment-file.js';

it.each([
  ['A=', ''],
  ['# A=1\n; A=2\n\n  A = one two \t\n', 'one two'],
  ['A=1\nA=2', '2'],
  ['A=a#b # c', 'a#b # c'],
  ['A=it\'s "so"', 'it\'s "so"'],
  ['A=a\\\nb\\\\\\ ', 'ab\\ '],
  ["A='a\\\n$B \"'", 'a\\\n$B "'],
  ['A="\\" \\\\ \\$ \\` \\n $B\\\nc" ', '" \\ $ ` \\n $Bc'],
  ['A="a" \'b\' c', 'abc'],
])('reads %j as systemd does', (text, value) => {
  expect(parseEnvironmentFile(text)).toEqual({ A: value });
});

it.each([
  ['A=1\nexport B=secret', 'line 2 must be a comment or NAME=value, without "export"'],
  ['\nA="secret\nB=1', 'line 2 has a quote that is never closed'],
])('rejects %j without quoting it', (text, message) => {
  expect(() => parseEnvironmentFile(text)).toThrow(new SyntaxError(message));
});
