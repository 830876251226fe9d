import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { StoredBearerToken } from './stored-bearer-token.js';

// The provider's clock is far behind the browser's.
const idToken = (sub: string) => `e30.${btoa(JSON.stringify({ sub, iat: 0, exp: 100 }))}.x`;
let fetched;
const answerWith = (status: number, body: object) =>
  fetched.mockImplementation(async () => Response.json(body, { status }));

let now: number;
let items: Map<string, string>;
let stored: StoredBearerToken;

beforeEach(() => {
  now = 1e12;
  items = new Map();
  const tab = {
    getItem: (key: string) => items.get(key) ?? null,
    setItem: (key: string, value: string) => void items.set(key, value),
    removeItem: (key: string) => void items.delete(key),
  };
  stored = new StoredBearerToken(tab, () => now);
  const endpoint = { clientId: 'metad', token: '/token' };
  stored.setIssued(endpoint, { idToken: idToken('old'), refreshToken: 'first' });
  fetched = jest.spyOn(globalThis, 'fetch');
  answerWith(200, { id_token: idToken('new') });
});
afterEach(() => void fetched.mockRestore());

it('renews once after three quarters of the lifetime, and keeps an unrotated refresh token', async () => {
  now += 74_000;
  await stored.renewIfDue();
  expect(stored.get()).toBe(idToken('old'));
  now += 1_000;
  await Promise.all([stored.renewIfDue(), stored.renew(), stored.renew()]);
  expect([stored.get(), stored.isRenewable]).toEqual([idToken('new'), true]);
  expect(fetched).toHaveBeenCalledTimes(1);
});

it.each([429, 503])('tries again after a pause if the provider answers %i', async (status) => {
  answerWith(status, {});
  now += 75_000;
  await stored.renewIfDue();
  answerWith(200, { id_token: idToken('new') });
  await stored.renewIfDue();
  expect(stored.get()).toBe(idToken('old'));
  now += 5_000;
  await stored.renewIfDue();
  expect(stored.get()).toBe(idToken('new'));
});

it.each([
  [400, { error: 'invalid_grant' }],
  [200, { access_token: 'a' }],
])('keeps the ID token but stops renewing after %i %j', async (status, body) => {
  answerWith(status, body);
  await stored.renew();
  expect([stored.get(), stored.isRenewable]).toEqual([idToken('old'), false]);
});

it('does not undo a sign-out that happens during a renewal', async () => {
  const renewed = stored.renew();
  stored.set('');
  await renewed;
  expect(items.size).toBe(0);
});
