import { expect, it, jest } from '@jest/globals';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { SealedValueMonitor } from './sealed-value-monitor.js';

/** The clock of the monitor advances by `tickMs` whenever it is read. */
function setUp(records, tickMs) {
  const written = {
    kind: 'user',
    about: 'Users',
    key: ['name'],
    fields: { email: { type: 'text', secret: true } },
  };
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  log.kinds({ type: 'ApplyKind', written }, 7);
  const sealAll = (id) => {
    for (let at = 0; at < records; at += 1)
      log.send('PutUser', { name: `user-${at}`, email: `sealed:${id}:${'A'.repeat(22)}` });
  };
  let now = 0;
  const timers = [];
  const after = (_ms, run) => {
    timers.push(run);
    return () => undefined;
  };
  const store = { keys: [], listRetired: () => ['aaaaaaaa'], forget: jest.fn() };
  const machines = { localPartitions: () => [1], has: () => true, user: () => log.machine };
  const monitor = new SealedValueMonitor(
    machines,
    { declarations: [written] },
    store,
    { state: 'serving' },
    null,
    { monotonic: () => (now += tickMs), after },
  );
  const settled = () => {
    monitor.keysInUse();
    while (timers.length > 0) timers.shift()();
    return [monitor.keysInUse(), monitor.countUnreadable()];
  };
  return { monitor, store, timers, sealAll, settled, wait: (ms) => (now += ms) };
}

it('counts a few records at once, even if the process is kept waiting', () => {
  const { monitor, sealAll } = setUp(10, 50);
  sealAll('aaaaaaaa');
  expect(monitor.keysInUse()).toEqual(['aaaaaaaa']);
});

it('counts in slices, and again only after a change and a pause or new keys', () => {
  const { monitor, store, timers, sealAll, settled, wait } = setUp(400, 1);
  sealAll('aaaaaaaa');
  expect(monitor.keysInUse()).toBeNull();
  expect(settled()).toEqual([['aaaaaaaa'], 400]);
  sealAll('bbbbbbbb');
  expect(settled()).toEqual([['aaaaaaaa'], 400]);
  expect(store.forget).not.toHaveBeenCalledWith(['aaaaaaaa']);
  store.keys = [{ id: 'bbbbbbbb' }];
  expect(monitor.keysInUse()).toBeNull();
  expect(settled()).toEqual([['bbbbbbbb'], 0]);
  expect(store.forget).toHaveBeenCalledWith(['aaaaaaaa']);
  wait(60_000);
  monitor.keysInUse();
  expect(timers).toEqual([]);
  sealAll('cccccccc');
  expect(settled()).toEqual([['cccccccc'], 400]);
});
