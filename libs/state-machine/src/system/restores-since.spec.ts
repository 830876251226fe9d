import { expect, it } from '@jest/globals';
import { hashErasureScope } from '../retention/erasure.js';
import { describeRestoresSince } from './restores-since.js';

// The incarnations are named after their start times. 3 was abandoned, and 4 began a new layout.
const lineage = {
  incarnation: '5',
  former: ['1', '2', '4'],
  forks: [{ incarnation: '4', lastIndexes: [9, 40], markerIndexes: [10, 43] }],
  formerLayouts: [
    {
      incarnation: '2',
      forks: [{ incarnation: '1', lastIndexes: [3, 10] }],
      lastIndexes: [6, 20],
      startIndexes: [0, 30],
      erasureIndexes: [0, 15],
      namespaceErasures: { [hashErasureScope({ namespace: 'gone' })]: [0, 12] },
    },
  ],
};
const order = { startOf: Number, isLater: (one, other) => Number(one) > Number(other) };
const since = (incarnation, namespace = 'prod', state = lineage) =>
  describeRestoresSince(state, incarnation, namespace, order);
const time = (ms) => new Date(ms).toISOString();

it('describes the restores of former layouts and of the present one in their order', () => {
  const layoutChange = { erasureIndexes: [0, 15], namespaceErasureIndexes: [] };
  expect(since('1')).toEqual([
    { time: time(2), lastIndexes: [3, 10], startIndexes: [4, 11] },
    { time: time(4), lastIndexes: [6, 20], startIndexes: [0, 30], layoutChange },
    { time: time(5), lastIndexes: [9, 40], startIndexes: [10, 43] },
  ]);
  expect(since('2', 'gone')[0].layoutChange.namespaceErasureIndexes).toEqual([0, 12]);
  expect(since('5')).toEqual([]);
});

it('claims no common entries for an abandoned incarnation', () => {
  expect(since('3').map(({ lastIndexes }) => lastIndexes)).toEqual([null, [9, 40]]);
});

it('knows no way from a later or foreign incarnation, or through a restore without a record', () => {
  expect([since('6'), since('other'), since('2', 'prod', { ...lineage, forks: [] })]).toEqual([
    null,
    null,
    null,
  ]);
});

it('does not vouch for the uncommitted entries of a recovery', () => {
  const forks = [{ ...lineage.forks[0], committedIndexes: [9, 35] }];
  expect(since('4', 'prod', { ...lineage, forks })).toMatchObject([
    { lastIndexes: [9, 35], startIndexes: [10, 43] },
  ]);
});
