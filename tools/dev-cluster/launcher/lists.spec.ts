import { expect, it } from '@jest/globals';
import { waitForListQueries } from './lists.js';

function waitAfter(reason: string) {
  const statuses = [{ state: 'connecting', reason }, { state: 'live' }];
  const requester = { request: async () => ({ items: [statuses.shift()] }) };
  const options = { prefix: 'metad.v1', requiresToken: true, onNotice: () => undefined };
  return waitForListQueries(requester as never, { names: ['n1'] } as never, options);
}

it.each([
  'the database has the encoding WIN1252',
  'password authentication failed for user "metad"',
  'permission denied for database metad',
])('stops waiting when a node reports: %s', async (reason) => {
  await expect(waitAfter(reason)).rejects.toThrow(reason);
});

it('waits for a database that is starting', async () => {
  await expect(waitAfter('the database system is starting up')).resolves.toBeUndefined();
});
