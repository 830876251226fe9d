import { expect, it } from '@jest/globals';
import { JsonSpool } from './json-spool.js';

it('returns the items since it was cleared, wherever its chunks end', () => {
  const items = [
    ...Array.from({ length: 3_000 }, (_, at) => `${'é😀'.repeat(at % 40)}\n`),
    'x'.repeat(200_000),
    {},
  ];
  const spool = new JsonSpool();
  for (const item of [...items, 'discarded']) spool.append(item);
  spool.clear();
  expect([...spool]).toEqual([]);
  for (const item of items) spool.append(item);
  expect([spool.length, [...spool]]).toEqual([items.length, items]);
  spool.close();
});
