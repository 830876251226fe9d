import { expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { ViewWaitMonitor } from './view-wait-monitor.js';

const databaseError = (code: string, message: string) =>
  Object.assign(new Error(message), { code });

it('warns of a view whose replacement fails for another reason than a lock', async () => {
  const clock = new ManualClock();
  let error = databaseError('55P03', 'canceling statement due to lock timeout');
  let isBehind = true;
  const monitor = new ViewWaitMonitor({
    database: { run: async () => ({ rows: [] }) },
    clock,
    definitions: () => [{ name: 'host', tables: [{ name: 'host' }] }],
    isBehind: () => isBehind,
    hasJob: () => false,
    versionOf: () => undefined,
    retry: () => Promise.reject(error),
  });
  await clock.advance(2_000);
  expect(monitor.warningOf('host')).toBeNull();

  error = databaseError('42501', 'must be owner of view host');
  await clock.advance(2_000);
  expect(monitor.warningOf('host')).toBe(
    'the view host cannot be replaced: 42501: must be owner of view host',
  );

  isBehind = false;
  await clock.advance(2_000);
  expect(monitor.warningOf('host')).toBeNull();
  await monitor.stop();
});
