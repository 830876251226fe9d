import { Readable } from 'node:stream';
import { describe, expect, it, jest } from '@jest/globals';
import { leaveFrozenBrokers } from './broker-failover.js';

async function protocolAfter(statuses: object[], bytesRead = 0) {
  const protocol = {
    options: { timeout: 5_000 },
    transport: { socket: { bytesRead, destroy: jest.fn() } },
    servers: { servers: [], currentServer: {} },
    heartbeats: { _reset: jest.fn() },
  };
  await leaveFrozenBrokers({ protocol, status: () => Readable.from(statuses) }, (warning) => {
    throw new Error(warning);
  });
  return protocol;
}

const overdue = { type: 'ping', pendingPings: 2 };
const attempt = { type: 'reconnecting' };

describe('an unanswered ping', () => {
  it('does not count while the broker sends data', async () => {
    const { heartbeats } = await protocolAfter([overdue, overdue], 100);
    expect(heartbeats._reset).toHaveBeenCalledTimes(1);
  });

  it.each([
    [1_000, [overdue, attempt, attempt]],
    [5_000, [overdue, attempt, attempt, attempt]],
    [5_000, [overdue, { type: 'ping', pendingPings: 1 }]],
  ])('leaves a handshake timeout of %d ms after %j', async (timeout, statuses) => {
    expect((await protocolAfter(statuses)).options).toEqual({ timeout });
  });
});
