import { describe, expect, it } from '@jest/globals';
import { parsePastTime } from './past-time.js';

describe('parsing a past time', () => {
  const now = Date.parse('2026-12-22T14:00:00.000Z');
  it.each([
    ['90s', '2026-12-22T13:58:30.000Z'],
    ['2h', '2026-12-22T12:00:00.000Z'],
    ['1d', '2026-12-21T14:00:00.000Z'],
    ['2026-12-22T13:00:00+01:00', '2026-12-22T12:00:00.000Z'],
    ['2026-12-22T14:00:01Z', null],
    ['999999d', null],
    ['2026-12-22T12:00:00', null], // The time zone is missing.
    ['yesterday', null],
    ['2', null],
  ])('reads %s as %s', (said, expected) => {
    expect(parsePastTime(said, now)?.toISOString() ?? null).toBe(expected);
  });
});
