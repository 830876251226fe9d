import { describe, expect, it } from '@jest/globals';
import { parseKindDeclaration } from '@metad/kinds/rules';
import fc from 'fast-check';
import { UsageError } from '@metad/terminal/errors.js';
import { csvCellsToCommandData, formatCsvCell } from './csv-cells.js';

const kind = parseKindDeclaration(
  {
    kind: 'depot',
    about: 'Depots',
    key: ['name'],
    fields: {
      note: { type: 'text' },
      area: { type: 'number' },
      bays: { type: 'integer' },
      cooled: { type: 'boolean' },
      built: { type: 'time' },
      tags: { type: 'list' },
      floors: { type: 'list', of: 'integer' },
      labels: { type: 'labels' },
      extra: { type: 'json' },
    },
  },
  [],
);
const read = (field: string, cell: string, options = {}) =>
  csvCellsToCommandData(kind, [[field, cell]], {}, options)[field];
const write = (field: string, value: unknown) => formatCsvCell(kind.fields[field], value);

describe('a CSV cell', () => {
  it.each<[string, string, unknown]>([
    ['cooled', 'TRUE', true],
    ['cooled', ' False ', false],
    ['area', '71,25', 71.25],
    ['area', '0,125', 0.125],
    ['area', '1.125', 1.125],
    ['area', '1.234,5', 1234.5],
    ['area', '1,234.5', 1234.5],
    ['area', '1\u00a0234\u00a0567', 1_234_567],
    ['area', ' +1.5E+3 ', 1500],
    ['area', '0.10000000000000001', 0.1],
    ['area', ' ', undefined],
    ['bays', '12.0', 12],
    ['bays', '1,200,000', 1_200_000],
    ['built', '2019-04-05T06:07:08Z', '2019-04-05T06:07:08.000Z'],
    ['built', '2019-04-05 01:07:08.5+05:30', '2019-04-04T19:37:08.500Z'],
    ['built', '2019-04-05 06:07:08.120000-03', '2019-04-05T09:07:08.120Z'],
    ['built', '2019-04-05 06:07 UTC', '2019-04-05T06:07:00.000Z'],
    ['note', '007', '007'],
    ['note', 'TRUE', 'TRUE'],
    ['note', '=1+1', '=1+1'],
    ['note', "'=1+1", "'=1+1"],
    ['tags', 'a,b', ['a', 'b']],
    ['tags', '[1]', ['[1]']],
    ['tags', '["a,b"]', ['a,b']],
    ['floors', '-1, 2', [-1, 2]],
    ['labels', 'zone=b, url=a=b', { zone: 'b', url: 'a=b' }],
    ['extra', '{"a":[1]}', { a: [1] }],
    ['extra', '"12"', '12'],
    ['extra', 'a=1,b=two', 'a=1,b=two'],
  ])('of %s with %j is read as %j', (field, cell, value) => {
    expect(read(field, cell)).toEqual(value);
  });

  it.each([
    ['cooled', 'maybe', /^cooled: "maybe" is not a boolean/],
    ['area', '1,200', /ambiguous.*write 1200 or 1\.2000/],
    ['area', '1,2,3', /not a number/],
    ['area', '0x10', /not a number/],
    ['area', '9007199254740993', /without rounding/],
    ['area', '0.12345678901234567890123', /without rounding/],
    ['area', '1e999', /without rounding/],
    ['area', '1e-999', /without rounding/],
    ['bays', '1.000', /ambiguous/],
    ['bays', '2,5', /not a whole number/],
    ['bays', '1e20', /too large/],
    ['built', '2019-04-05 06:07:08', /no time zone/],
    ['built', '05/04/2019', /not a date with a time/],
    ['built', '2019-02-30T00:00:00Z', /not a valid date/],
    ['built', '2019-04-05T06:07:08.1234Z', /rounding to milliseconds/],
    ['labels', 'a=1,b', /not a set of labels/],
    ['labels', 'a=1,a=2', /label a twice/],
    ['extra', '{"id":9007199254740993}', /cannot be stored exactly/],
  ])('of %s with %j is rejected', (field, cell, message) => {
    expect(() => read(field, cell)).toThrow(message);
  });

  it('with one point before three digits is ambiguous where points may group digits', () => {
    expect(() => read('area', '1.200', { mayGroupWithPoints: true })).toThrow(/ambiguous/);
  });

  it.each<[string, unknown, string]>([
    ['note', '=1+1', `"'\t=1+1"`],
    ['note', '@home', `"'\t@home"`],
    ['note', '-', `"'\t-"`],
    ['area', -1.5e-7, '-1.5e-7'],
    ['extra', -4, '-4'],
    ['tags', ['a', 'b'], '"a,b"'],
    ['labels', { zone: 'b' }, 'zone=b'],
  ])('of %s is written for %j as %j', (field, value, cell) => {
    expect(write(field, value)).toBe(cell);
  });
});

describe('random CSV cells', () => {
  const options = { seed: 40, numRuns: 2_000 };
  const pieces = [...'=+-@\'",; .[]{}\\019eTZ:ü😀', 'true', 'null', '2019-04-05', '06:07'];
  const anyText = fc.string({ unit: fc.constantFrom(...pieces), maxLength: 8 });
  const text = anyText.filter((one) => one !== '');
  const number = fc.double({ noNaN: true, noDefaultInfinity: true }).map((one) => one + 0);
  const scalar = fc.oneof(anyText, number, fc.boolean(), fc.constantFrom('\t', 'a\r\n\u009b'));
  const values = {
    note: text,
    area: number,
    bays: fc.maxSafeInteger(),
    tags: fc.array(text, { minLength: 1 }),
    floors: fc.array(fc.integer(), { minLength: 1 }),
    labels: fc.dictionary(text, anyText, { minKeys: 1 }),
    extra: fc.oneof(scalar, fc.array(scalar), fc.dictionary(anyText, scalar)),
  };

  it.each(Object.entries(values))('of %s read back exactly and are no formulas', (field, any) => {
    const property = fc.property(any as fc.Arbitrary<unknown>, (value) => {
      const quoted = write(field, value);
      const cell = quoted.startsWith('"') ? quoted.slice(1, -1).replaceAll('""', '"') : quoted;
      expect(read(field, cell)).toEqual(value);
      expect(/^\s*[=+\-@]/.test(cell) && Number.isNaN(Number(cell))).toBe(false);
      expect(cell.replace(/^'\t/, '')).not.toMatch(/\p{Cc}/u);
    });
    fc.assert(property, { ...options, numRuns: 500 });
  });

  it('are rejected with a usage error, or give a value that survives another round trip', () => {
    const field = fc.constantFrom('area', 'bays', 'cooled', 'built', 'floors', 'labels');
    const property = fc.property(field, anyText, (name, cell) => {
      let value;
      try {
        value = read(name, cell);
      } catch (error) {
        expect(error).toBeInstanceOf(UsageError);
        return;
      }
      if (value === undefined) return;
      expect(read(name, typeof value === 'string' ? value : JSON.stringify(value))).toEqual(value);
    });
    fc.assert(property, options);
  });
});
