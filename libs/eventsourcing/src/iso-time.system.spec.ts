import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { canonicalTime, formatIsoTime, parseIsoTime } from './iso-time.js';

describe('ISO 8601', () => {
  it('is formatted and parsed in the same way as by Date', () => {
    const dates = fc.date({
      min: new Date('1970-01-01T00:00:00Z'),
      max: new Date('9999-12-31T23:59:59.999Z'),
      noInvalidDate: true,
    });
    fc.assert(
      fc.property(dates, (date) => {
        expect(formatIsoTime(date.getTime())).toBe(date.toISOString());
        expect(parseIsoTime(date.toISOString())).toBe(date.getTime());
      }),
      { numRuns: 3_000 },
    );
  });

  it.each([
    '2026-11-22T12:00:05Z',
    '2026-11-22T12:00:05.5+02:00',
    '2024-02-29T23:59:59.123-11:30',
    '2000-02-29T00:00:00Z',
  ])('parses %s in the same way as Date', (text) => {
    expect(parseIsoTime(text)).toBe(Date.parse(text));
  });

  it('discards fractions of a millisecond', () => {
    expect(parseIsoTime('1970-01-01T00:00:00.1239Z')).toBe(123);
  });

  it.each([
    '2026-11-22',
    '2026-11-22T12:00:05',
    '2026-02-29T12:00:05Z',
    '2026-13-01T00:00:00Z',
    '2026-11-22T24:00:00Z',
    '1969-12-31T23:59:59Z',
    'tomorrow',
    '',
  ])('rejects %p', (text) => {
    expect(parseIsoTime(text)).toBeNull();
  });
});

describe('an RFC 3339 time', () => {
  it('is converted to UTC in the same way as by Date, in the years 1 to 9999', () => {
    const [min, max] = [new Date('0001-01-02T00:00:00Z'), new Date('9999-12-30T00:00:00Z')];
    const zones = fc.constantFrom('Z', '+05:30', '-23:59', '-00:00');
    const property = fc.property(
      fc.date({ min, max, noInvalidDate: true }),
      zones,
      (date, zone) => {
        const text = date.toISOString().replace('Z', zone);
        expect(canonicalTime(text)).toBe(new Date(text).toISOString());
      },
    );
    fc.assert(property, { numRuns: 500 });
  });

  it.each([
    ['2027-01-01t00:00:00z', '2027-01-01T00:00:00.000Z'],
    ['2027-01-01 00:00:00.5+01:00', '2026-12-31T23:00:00.500Z'],
    ['2027-01-01T00:00:00.999999999999Z', '2027-01-01T00:00:00.999Z'],
    ['1990-12-31T15:59:60-08:00', '1990-12-31T23:59:59.999Z'],
    ['1969-12-31T23:59:59.999Z', '1969-12-31T23:59:59.999Z'],
    ['0001-01-01T00:00:00Z', '0001-01-01T00:00:00.000Z'],
    ['0001-01-01T00:00:00+00:01', null],
    ['9999-12-31T23:59:59-00:01', null],
    ['2027-01-01T12:00:60Z', null],
    ['2027-02-29T00:00:00Z', null],
    ['2027-01-01T00:00:00+24:00', null],
    ['2027-01-01T00:00:00', null],
  ])('%s is stored as %s', (text, stored) => {
    expect(canonicalTime(text)).toBe(stored);
  });

  it('is not accepted merely because it was formatted last', () => {
    const afterYear9999 = formatIsoTime(253_402_300_800_000);
    expect(canonicalTime(afterYear9999)).toBeNull();
    expect(canonicalTime(formatIsoTime(0))).toBe('1970-01-01T00:00:00.000Z');
  });
});
