import { expect, it } from '@jest/globals';
import { MetadError } from '@metad/contract';
import { MemberAdministration } from './member-administration.js';

it('reports its own committed removal although it can no longer read partition 0', async () => {
  const leader = {
    runOnLeader: async () => ({}),
    caughtUp: () => Promise.reject(new MetadError('NO_LEADER', 'no leader answers')),
  };
  const members = Object.assign(new MemberAdministration(), { node: { self: 'n4' }, leader });
  const remove = (node) => members.change({ type: 'DismissMember', node, returns: false });
  expect(await remove('n4')).toEqual({ node: 'n4', state: 'leaving' });
  await expect(remove('n3')).rejects.toMatchObject({ code: 'NO_LEADER' });
});
