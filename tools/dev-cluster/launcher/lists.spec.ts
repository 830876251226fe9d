import { expect, it } from '@jest/globals';
import { isMisconfiguration } from '@metad/projection';
import { waitForListQueries } from './lists.js';

function waitAfter(code: string, reason: string) {
  const isMisconfigured = isMisconfiguration({ code });
  const statuses = [{ state: 'connecting', reason, isMisconfigured }, { state: 'live' }];
  const requester = { request: async () => ({ items: [statuses.shift()] }) };
  const options = { prefix: 'metad.v1', requiresToken: true, onNotice: () => undefined };
  return waitForListQueries(requester as never, { names: ['n1'] } as never, options);
}

it.each(['28P01', '3D000', '42501'])(
  'stops waiting after error %s in any language',
  async (code) => {
    await expect(waitAfter(code, 'abgelehnt')).rejects.toThrow(
      'cannot use the database: abgelehnt',
    );
  },
);

it('waits for a database that is starting', async () => {
  await expect(waitAfter('57P03', 'the database system is starting up')).resolves.toBeUndefined();
});
