import { expect, it, jest } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { readConfiguration } from '@metad/settings/configuration.js';
import { FoundingGuard, type TablesCheck } from './founding-guard.js';

function startGuard(settings = {}, disk: object = { members: null }) {
  const clock = new ManualClock();
  const check = jest.fn<TablesCheck>().mockResolvedValue('schema metad holds tables');
  const guard = new FoundingGuard(
    readConfiguration({
      METAD_NODE: 'n1',
      NATS_URL: 'nats://broker',
      DATABASE_URL: 'postgres://db/metad',
      ...settings,
    }),
    { disk } as never,
    clock,
  );
  guard.useCheck(check);
  guard.start();
  return { guard, check, pass: () => clock.advance(10_000) };
}

it('forbids founding until the database has answered', async () => {
  const { guard, check, pass } = startGuard();
  check.mockReturnValue(new Promise(() => undefined));
  await pass();
  expect(guard.obstacle).toBe('the database of n1 has not answered yet');
  expect(check).toHaveBeenCalledTimes(1);
});

it('follows the database while the node waits', async () => {
  const { guard, check, pass } = startGuard();
  await pass();
  expect(guard.obstacle).toMatch(/^in the database of n1, schema metad holds tables\. To start/);
  check.mockResolvedValue(null);
  await pass();
  expect(guard.obstacle).toBeUndefined();
  check.mockRejectedValue(new Error('refused'));
  await pass();
  expect(guard.obstacle).toMatch(/^the database of n1 cannot be checked .*: refused$/);
  check.mockRejectedValue(Object.assign(new Error('wrong password'), { code: '28P01' }));
  await pass();
  expect(guard.obstacle).toMatch(/^the database of n1 cannot be used: .*wrong password/);
});

it('keeps its obstacle when the node stops, and checks no more', async () => {
  const { guard, check, pass } = startGuard();
  await pass();
  guard.stop();
  check.mockResolvedValue(null);
  await pass();
  expect(guard.obstacle).toContain('holds tables');
});

it.each([
  ['if it is turned off', { METAD_FOUNDING_GUARD: 'off' }, undefined],
  ['without a database', { DATABASE_URL: '' }, undefined],
  ['once the node has stored its members', {}, { members: { disks: {} } }],
])('checks nothing %s', async (_, settings, disk) => {
  const { guard, check, pass } = startGuard(settings, disk);
  await pass();
  expect(guard.obstacle).toBeUndefined();
  expect(check).not.toHaveBeenCalled();
});

const SEVERAL = { METAD_MEMBERS: 'n1,n2,n3', METAD_FOUNDING_GUARD: 'off' };
const COMPOSE_SECRET = 'development-secret-of-the-compose-file';

it.each([
  [{}, 'is not set'],
  [{ METAD_ALLOW_SAMPLE_SECRET: 'on' }, 'is not set'],
  [{ METAD_NODE_SECRET: 'change-me-to-32-random-bytes-or-more' }, 'is a public secret'],
  [{ METAD_NODE_SECRET: COMPOSE_SECRET }, 'is a public secret'],
  [{ METAD_NODE_SECRET: 'sixteen characters,s3cret' }, 'is shorter than 16 characters'],
])('forbids founding a cluster of several nodes with %j', (settings, weakness) => {
  const { obstacle } = startGuard({ ...SEVERAL, ...settings }).guard;
  expect(obstacle).toMatch(new RegExp(`^METAD_NODE_SECRET ${weakness}.* on n1.*openssl rand`));
  expect(obstacle).not.toContain('s3cret');
});

it.each([
  ['with a sound secret', { METAD_NODE_SECRET: 'sixteen characters' }, undefined],
  [
    'with an allowed sample',
    { METAD_NODE_SECRET: COMPOSE_SECRET, METAD_ALLOW_SAMPLE_SECRET: 'on' },
    undefined,
  ],
  ['of one node without a secret', { METAD_MEMBERS: 'n1' }, undefined],
  ['that exists and has no secret', {}, { members: { disks: {} } }],
])('has no objection to a cluster %s', (_, settings, disk) => {
  expect(startGuard({ ...SEVERAL, ...settings }, disk).guard.obstacle).toBeUndefined();
});
