import { describe, expect, it } from '@jest/globals';
import { isProvedName, looksProved, provedName } from './identity.js';
import { subjectText, subjectToken } from './subjects.js';

describe('an authenticated identity', () => {
  it.each(['billing', 'Zoë  von *.>', 'a\u0000b\ud800', 'x'.repeat(1_000), '%', '😀'.repeat(90)])(
    'is a single line of bounded length that fits in a subject: %j',
    (name) => {
      const proved = provedName('certificate', name);
      expect(isProvedName(proved)).toBe(true);
      expect(proved.length).toBeLessThanOrEqual('certificate:'.length + 128);
      expect(subjectToken(proved)).toMatch(/^[^\s.*>]+$/);
      expect(subjectText(subjectToken(proved))).toBe(proved);
    },
  );

  it.each(['ann', 'token:', 'token:a\nb', 'other:ann', `nats:${'x'.repeat(129)}`, '%E0%A4%A'])(
    'is not recognized in a malformed string: %j',
    (text) => expect(isProvedName(subjectText(text))).toBe(false),
  );
});

it.each([
  ['token:ci', true],
  ['  Certificate : ops', true],
  ['NATS:ann', true],
  ['person:ann@example.com', true],
  ['ann', false],
  ['ann@laptop', false],
  ['the token: ci', false],
  ['tokens:ci', false],
])('the claimed name %j has a reserved prefix: %s', (claim, expected) => {
  expect(looksProved(claim)).toBe(expected);
});
