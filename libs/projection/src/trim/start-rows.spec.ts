import { expect, it } from '@jest/globals';
import { StartRows } from './start-rows.js';

const identity = (id) => ['disk', 'prod', `${id}`] as const;

it('returns each text, also across chunks and beyond their size', () => {
  const texts = ['a', 'é😀'.repeat(100_000), 'é😀'.repeat(100_000), 'x'.repeat(2 ** 21), '', 'b'];
  const rows = new StartRows();
  texts.forEach((text, at) => rows.add(identity(at), text));
  expect(texts.filter((text, at) => rows.get(identity(at)) !== text)).toEqual([]);
  expect(rows.get(identity('other'))).toBeNull();
});

it('remembers the visit of a record only if it has a start row', () => {
  const rows = new StartRows();
  rows.add(identity('a'), 'row');
  expect(['a', 'b', 'a', 'b'].map((id) => rows.isFirstVisit(identity(id)))).toEqual([
    true,
    true,
    false,
    true,
  ]);
});
