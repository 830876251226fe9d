import { expect, it, jest } from '@jest/globals';
import fc from 'fast-check';
import { PageBuilder } from './page-builder.js';

it('holds as many leading rows as its limits allow, and at least one', () => {
  const row = fc.record({ text: fc.string({ unit: 'binary' }) });
  const chunks = fc.array(fc.array(row, { maxLength: 70, size: 'max' }), { maxLength: 3 });
  const limits = [fc.integer({ min: 1, max: 150 }), fc.nat(4_000)] as const;
  fc.assert(
    fc.property(chunks, ...limits, (chunks, itemsMax, bytesMax) => {
      const page = new PageBuilder(itemsMax, bytesMax, (row) => row);
      chunks.every((rows) => page.addRows(rows) === rows.length);
      let bytes = 0;
      const expected = chunks.flat().filter((row, at) => {
        bytes += Buffer.byteLength(JSON.stringify(row)) + 1;
        return at === 0 || (at < itemsMax && bytes <= bytesMax);
      });
      expect(page.items).toEqual(expected);
      expect(page.json).toBe(JSON.stringify(expected));
    }),
  );
});

it('does not convert the rows far beyond its size limit', () => {
  const toItem = jest.fn((row) => row);
  expect(new PageBuilder(500, 6, toItem).addRows(Array(250).fill({}))).toBe(2);
  expect(toItem).toHaveBeenCalledTimes(25);
});
