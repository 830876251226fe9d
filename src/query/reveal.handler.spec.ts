import { expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { MetadError } from '@metad/contract';
import { ActiveKinds, BUILT_IN_KINDS, FieldKey } from '@metad/kinds/rules';
import { LeaderWaitQueue } from '../command/leader-wait-queue.js';
import { LeaderQueryRouter } from './leader-query-router.js';
import { RevealHandler } from './reveal.handler.js';

const written = {
  kind: 'customer',
  about: 'A customer.',
  key: ['name'],
  fields: { email: { type: 'text', secret: true } },
};
const now = ActiveKinds.only(BUILT_IN_KINDS).following({
  generation: 1,
  applied: [{ kind: 'customer', written, since: 1, generation: 1 }],
});
const key = new FieldKey(Buffer.alloc(32, 1));

it('fetches the sealed record from the leader if the local replica has stopped, and opens it', async () => {
  const at = { namespace: 'prod', kind: 'customer', field: 'email', id: 'ann' };
  const item = { id: 'ann', data: { name: 'ann', email: key.seal(at, 'ann@example.com') } };
  const forwarded = [];
  const forward = async (partition, _, names, body) => {
    forwarded.push({ partition, ...names, ...JSON.parse(String(body)) });
    return Buffer.from(JSON.stringify({ item }));
  };
  const leaders = new LeaderQueryRouter(
    new LeaderWaitQueue(new ManualClock()),
    { forward } as never,
    { node: { status: () => ({ state: 'stopped' }) } } as never,
  );
  const execute = () => Promise.reject(new MetadError('NO_LEADER', 'stopped', { partition: 3 }));
  const handler = new RevealHandler(
    { execute } as never,
    leaders,
    { known: { now }, withRefresh: (work) => work() } as never,
    { find: () => key } as never,
    { queryAnswered: () => undefined } as never,
  );
  const params = { name: 'ann' };
  const request = { names: ['prod', 'customer'], read: () => ({ value: { params } }) };

  const reply = await handler.execute({ request } as never);

  expect(reply.item.data).toEqual({ name: 'ann', email: 'ann@example.com' });
  expect(forwarded).toEqual([{ partition: 3, namespace: 'prod', query: 'GetCustomer', params }]);
});
