import { expect, it } from '@jest/globals';
import { countJoinedPartitions } from './members.js';

it.each([
  ['a node that is not yet a member', { state: 'spare', toVote: 9 }, 0],
  ['a report with more learners than partitions', { state: 'member', learns: 9, toVote: 17 }, 0],
  ['a node with learners', { state: 'member', votes: 4, learns: 5, toVote: 5 }, 4],
  ['a node that votes everywhere', { state: 'member', votes: 9 }, 9],
])('counts the joined partitions of %s', (_case, row, joined) => {
  expect(countJoinedPartitions(row, 9)).toBe(joined);
});
