import { expect, it } from '@jest/globals';
import { mayContainRenewal } from './renewal-messages.js';

const fenced = { data: {}, expect: { fence: 7 } };
const write = { command: 'PutItem', ...fenced };

it.each([
  ['command.prod.RenewInstances', { data: {} }, true],
  ['command.prod.ClaimResource', fenced, true],
  ['command.prod.ClaimResource', { data: {} }, false],
  ['command.prod.Batch', { data: { commands: [{ command: 'ClaimJob', ...fenced }] } }, true],
  ['p.1.command', [write, write], false],
  ['p.1.command', [write, { command: '_AcquireLock', ...fenced }], true],
  ['p.1.command', [write, { command: 'RenewInstances' }], true],
])('tells whether %s with %j may contain a renewal', (subject, body, expected) => {
  const data = new TextEncoder().encode(JSON.stringify(body));
  expect(mayContainRenewal({ subject: `metad.default.${subject}`, data })).toBe(expected);
});
