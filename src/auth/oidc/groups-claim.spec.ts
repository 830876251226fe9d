import { expect, it } from '@jest/globals';
import { readGroupsClaim } from './groups-claim.js';

it.each([
  ['realm_access.roles', { realm_access: { roles: ['a', 7] } }, ['a']],
  ['https://example.com/groups', { 'https://example.com/groups': ['a'] }, ['a']],
  ['access.my.app.roles', { access: { 'my.app': { roles: 'a' } } }, ['a']],
  ['a.b', { a: { b: ['nested'] }, 'a.b': ['literal'] }, ['literal']],
  ['a.b.c', { 'a.b': {}, a: { 'b.c': ['a'] } }, ['a']],
  ['.a.', { '.a.': ['a'] }, ['a']],
  ['groups', { groups: [] }, []],
  ['groups', { groups: { a: true } }, null],
  ['a.b', { a: null }, null],
  ['..', {}, null],
  ['constructor.name', {}, null],
])('reads the path %s in %j as %j', (path, claims, groups) => {
  expect(readGroupsClaim(claims, path)).toEqual(groups);
});
