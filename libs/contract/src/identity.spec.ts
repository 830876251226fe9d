import { describe, expect, it } from '@jest/globals';
import { isAuthenticatedIdentity, hasReservedIdentityPrefix, formatIdentity } from './identity.js';
import { decodeSubjectToken, encodeSubjectToken } from './subjects.js';

describe('an authenticated identity', () => {
  it.each(['billing', 'Zoë  von *.>', 'a\u0000b\ud800', 'x'.repeat(1_000), '%', '😀'.repeat(90)])(
    'is a single line of bounded length that fits in a subject: %j',
    (name) => {
      const proved = formatIdentity('certificate', name);
      expect(isAuthenticatedIdentity(proved)).toBe(true);
      expect(proved.length).toBeLessThanOrEqual('certificate:'.length + 128);
      expect(encodeSubjectToken(proved)).toMatch(/^[^\s.*>]+$/);
      expect(decodeSubjectToken(encodeSubjectToken(proved))).toBe(proved);
    },
  );

  it.each(['ann', 'token:', 'token:a\nb', 'other:ann', `nats:${'x'.repeat(129)}`, '%E0%A4%A'])(
    'is not recognized in a malformed string: %j',
    (text) => expect(isAuthenticatedIdentity(decodeSubjectToken(text))).toBe(false),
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
  expect(hasReservedIdentityPrefix(claim)).toBe(expected);
});
