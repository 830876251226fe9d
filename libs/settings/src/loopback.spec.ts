import { expect, it } from '@jest/globals';
import { isHttpsOrLoopbackUrl } from './loopback.js';

it.each([
  ['http://127.0.0.1:8080/', true],
  ['http://[::1]:8080/', true],
  ['http://[::]:8080/', false],
  ['http://[fd00::1]/', false],
  ['https://[fd00::1]/', true],
])('permits plain HTTP only on the loopback: %s', (url, isAccepted) => {
  expect(isHttpsOrLoopbackUrl(url)).toBe(isAccepted);
});
