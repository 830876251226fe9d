import { expect, it } from '@jest/globals';
import { omitPrivateTexts, OMITTED_TEXT } from './report-texts.js';

it('keeps the listed texts, numbers and flags, and omits every other text', () => {
  const items = [
    { name: 'resource', lagMs: 3, isWhole: true, reason: 'a', later: { name: ['b'] } },
  ];
  expect(omitPrivateTexts('projection.list', { items })).toEqual({
    items: [{ ...items[0], reason: OMITTED_TEXT, later: { name: [OMITTED_TEXT] } }],
  });
});

it("omits a replica's reason, which can quote the values of a failed assertion", () => {
  const replica = [1, 'follower', 2, 3, 3, 'stopped', 'digest', 0];
  const placement = { nodeSets: [['n1', 'n2']] };
  expect(omitPrivateTexts('node.report', { replicas: [[...replica, 'a']], placement })).toEqual({
    replicas: [[...replica, OMITTED_TEXT]],
    placement,
  });
});

it('omits all texts of an operation that is not listed', () => {
  expect(omitPrivateTexts('log.read', { name: 'a' })).toEqual({ name: OMITTED_TEXT });
});
