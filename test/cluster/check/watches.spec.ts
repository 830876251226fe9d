import { describe, expect, it } from '@jest/globals';
import { checkWatch } from './watches.js';

const change = (partition, index) => ({ partition, index, kind: 'tenant', id: 't' });
const expected = [change(1, 3), change(1, 5), change(2, 4)];
const check = (changes, interruptions = []) =>
  checkWatch({ name: 'the watch', changes, interruptions }, expected);

describe('checkWatch', () => {
  it('accepts any interleaving of the partitions', () => {
    expect(check([change(1, 3), change(2, 4), change(1, 5)])).toEqual([]);
  });

  it.each([
    ['a gap', [change(1, 5), change(2, 4)]],
    ['a missing partition', [change(1, 3), change(1, 5)]],
    ['a duplicate', [...expected, change(2, 4)]],
    ['a wrong order', [change(1, 5), change(1, 3), change(2, 4)]],
  ])('reports %s', (_, changes) => {
    expect(check(changes)).toEqual([expect.stringContaining('where the history has')]);
  });

  it('reports a restart', () => {
    expect(check(expected, ['POSITION_COMPACTED'])).toHaveLength(1);
  });
});
