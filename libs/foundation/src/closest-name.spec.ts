import { expect, it } from '@jest/globals';
import { findClosestName } from './closest-name.js';

const known = ['node', 'type', 'tenantId', 'ListResources', 'GetResource', 'owner'];

it.each([
  ['nod', 'node'],
  ['ndoe', 'node'],
  ['tennantId', 'tenantId'],
  ['listresource', 'ListResources'],
  ['GetResources', 'GetResource'],
  ['colour', null],
  ['x', null],
  ['', null],
  ['node'.repeat(10_000), null],
])('the known name that resembles %.20j is %j', (name, near) => {
  expect(findClosestName(name, known)).toBe(near);
});
