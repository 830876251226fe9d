import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { ManualClock } from '../testing/index.js';
import { ConnectionStatusTracker } from './connection-status-tracker.js';

describe('the deprecated untilConnected', () => {
  function create(isUp: boolean) {
    const clock = new ManualClock();
    const connection = {
      isUp,
      isClosed: () => false,
      async *status() {
        yield { type: 'reconnect' };
        await new Promise(() => undefined);
      },
    };
    const tracker = new ConnectionStatusTracker(connection, clock, { restored: () => undefined });
    return { clock, tracker, controller: new AbortController() };
  }

  it('does not wait while the connection is up', async () => {
    await expect(create(true).tracker.untilConnected(1_000)).resolves.toBeUndefined();
  });

  it.each([
    ['a reconnect', ({ tracker }) => void tracker.follow()],
    ['the timeout', ({ clock }) => clock.advance(1_000)],
    ['an abort', ({ controller }) => controller.abort()],
    ['a stop', ({ tracker }) => tracker.stop()],
  ])('waits for %s', async (_title, end) => {
    const parts = create(false);
    const waiting = parts.tracker.untilConnected(1_000, parts.controller.signal);
    expect(await Promise.race([waiting, nextTurn('pending')])).toBe('pending');
    await end(parts);
    await expect(waiting).resolves.toBeUndefined();
  });
});
