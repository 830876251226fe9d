import { expect, it, jest } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { FoundingGuard, type TablesCheck } from './founding-guard.js';

function startGuard(settings = {}, disk: object = { members: null }) {
  const clock = new ManualClock();
  const check = jest.fn<TablesCheck>().mockResolvedValue('schema metad holds tables');
  const guard = new FoundingGuard(
    { node: 'n1', guardsFounding: true, database: {}, ...settings } as never,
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
  ['without the setting', { guardsFounding: false }, undefined],
  ['without a database', { database: null }, undefined],
  ['once the node has stored its members', {}, { members: { disks: {} } }],
])('checks nothing %s', async (_, settings, disk) => {
  const { guard, check, pass } = startGuard(settings, disk);
  await pass();
  expect(guard.obstacle).toBeUndefined();
  expect(check).not.toHaveBeenCalled();
});
