import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { ConnectionStatusTracker } from './connection-status-tracker.js';

describe('runWhenConnected', () => {
  const send = async () => 'sent';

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
    expect(await create(true).tracker.runWhenConnected(send, 1_000)).toBe('sent');
  });

  it.each([
    ['a reconnect', ({ tracker }) => void tracker.follow(), 'sent'],
    ['the timeout', ({ clock }) => clock.advance(1_000), null],
    ['an abort', ({ controller }) => controller.abort(), null],
    ['a stop', ({ tracker }) => tracker.stop(), null],
  ])('waits for %s', async (_title, end, result) => {
    const parts = create(false);
    const waiting = parts.tracker.runWhenConnected(send, 1_000, parts.controller.signal);
    expect(await Promise.race([waiting, nextTurn('pending')])).toBe('pending');
    await end(parts);
    expect(await waiting).toBe(result);
  });
});
