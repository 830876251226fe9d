import { describe, expect, it } from '@jest/globals';
import { findGreatestCut, requirementsOf } from './cut.js';

const at = (partition, index) => ({ partition, index });
const decision = (partition, index, other) => ({
  ...at(partition, index),
  link: { part: index - 1, needs: [other], others: [other] },
});
const commit = (partition, index, part, need) => ({
  ...at(partition, index),
  link: { part, needs: [need], others: [] },
});
const positions = (...indexes) => new Map(indexes.map((index, place) => [place + 1, index]));
const cutOf = (linked, ends, origin = null) => [
  ...findGreatestCut(requirementsOf(linked, origin), positions(...ends), () => 0).values(),
];

describe('the greatest cut', () => {
  const first = [decision(1, 2, at(2, 1)), commit(2, 5, 1, at(1, 2))];

  it('contains a decision only together with its commits', () => {
    expect(cutOf(first, [9, 9])).toEqual([9, 9]);
    expect(cutOf(first.slice(0, 1), [9, 4])).toEqual([1, 4]);
    expect(cutOf(first.slice(1), [1, 9])).toEqual([1, 4]);
  });

  it('leaves out a finished transaction that overlaps an unfinished one', () => {
    expect(cutOf([...first, decision(2, 4, at(3, 1))], [9, 9, 9])).toEqual([1, 3, 9]);
  });

  it('does not wait for the commit of a part that was prepared up to the origin of a repair', () => {
    const late = [decision(1, 7, at(2, 3))];
    expect(cutOf(late, [9, 9], positions(5, 3))).toEqual([9, 9]);
    expect(cutOf(late, [9, 9], positions(5, 2))).toEqual([6, 9]);
  });
});
