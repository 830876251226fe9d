import { expect, it } from '@jest/globals';
import { containsRenewal } from './renewal-messages.js';

const fenced = { data: {}, expect: { fence: 7 } };
const write = { command: 'PutItem', ...fenced };

it.each([
  ['RenewInstances', { data: {} }, true],
  ['ClaimResource', fenced, true],
  ['ClaimResource', { data: {} }, false],
  ['Batch', { data: { commands: [{ command: 'ClaimJob', ...fenced }] } }, true],
  ['ClaimResource', { pattern: 'a', id: 'b', data: fenced }, true],
  ['PutItem', { data: { note: 'RenewInstances' } }, false],
  [undefined, [write, { command: 'ClaimJob' }], false],
  [undefined, [write, write], false],
  [undefined, [write, { command: '_AcquireLock', ...fenced }], true],
  [undefined, [write, { command: 'RenewInstances' }], true],
])('tells whether %s with %j contains a renewal', (command, body, expected) => {
  const data = new TextEncoder().encode(JSON.stringify(body));
  expect(containsRenewal({ data }, command)).toBe(expected);
});
