import { expect, it } from '@jest/globals';
import { checkHostHeader } from './same-origin.js';

it.each([
  ['fd00::2', '[fd00::2]:8080'],
  ['[fd00::2]', '[fd00::2]'],
  ['FD00:0:0::02', '[fd00::2]:8080'],
  ['fd00::2', '[fd00:0:0::02]:8080'],
])('accepts the IPv6 address %s in the Host header %s', (name, host) => {
  expect(checkHostHeader({ host }, [name])).toBeNull();
});

it.each(['[fd00::3]:8080', '[::]', '[:::]', 'fd00::2'])('rejects the Host header %s', (host) => {
  expect(checkHostHeader({ host }, ['fd00::2', 'fe80::1%eth0'])).toContain('not a name');
});

it.each([
  ['127.0.0.1:8080', true],
  ['LocalHost', true],
  ['metad.example:8080', true],
  ['metad.example.org', false],
  ['', false],
])('compares the whole name in the Host header "%s", in any case', (host, isAccepted) => {
  expect(checkHostHeader({ host }, ['metad.example']) === null).toBe(isAccepted);
});
