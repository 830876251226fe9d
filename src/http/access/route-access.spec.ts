import { expect, it } from '@jest/globals';
import { parseTokensFile } from '../../auth/tokens/tokens-file.js';
import { hasPermission, permissionForKind, requiredPermissionOf } from './route-access.js';

const { groups } = parseTokensFile(`groups:
  - { group: routers, role: reader, namespaces: [prod], kinds: [placement] }
  - { group: testers, role: reader, namespaces: [test] }
  - { group: planners, role: reader, kinds: [cell] }`);
const needOf = (method, path) => requiredPermissionOf(method, `/api/v1/${path}`, () => true);

it.each([
  ['prod', 'placement', true],
  ['prod', 'customer', false],
  ['prod', null, false],
  ['test', null, true],
  ['_all', 'cell', true],
  ['_all', 'placement', false],
])('combines groups without mixing their lists: %s, %s', (namespace, kind, isAllowed) => {
  const need = permissionForKind(needOf('GET', `watch/${namespace}`), kind);
  expect(hasPermission(groups, need)).toBe(isAllowed);
});

it.each([
  ['GET', 'watch/prod/more'],
  ['POST', 'watch/prod'],
  ['GET', 'queries/prod/GetCell'],
  ['POST', 'queries/prod/'],
  ['GET', 'Watch/prod'],
  ['POST', 'admin/_any/log/read'],
])('keeps a list of kinds from %s %s, which does not check the kind', (method, path) => {
  expect(hasPermission(groups, needOf(method, path))).toBe(false);
});
