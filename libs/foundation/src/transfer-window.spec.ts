import { describe, expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { delay } from './clock.js';
import { TransferWindow } from './transfer-window.js';

const pieceBytes = 128 * 1024;

/** Runs transfers through one window, and returns their replies and the most pieces in flight. */
async function transfer(roundTripMs: number, bytes: number, { transfers = 1, lost = -1 } = {}) {
  const clock = new ManualClock();
  const window = new TransferWindow(clock);
  const inFlight = { now: 0, max: 0 };
  const pieces = Array.from({ length: 100 }, (_, at) => ({
    bytes,
    send: async () => {
      inFlight.max = Math.max(inFlight.max, (inFlight.now += 1));
      await delay(clock, roundTripMs);
      inFlight.now -= 1;
      if (at === lost) throw new Error('no reply');
      return at;
    },
  }));
  const replies: unknown[] = [];
  const run = async () => {
    for await (const reply of window.pipeline(pieces)) replies.push(reply);
  };
  for (let at = 0; at < transfers; at += 1) run().catch((error: unknown) => replies.push(error));
  await clock.advance(100 * transfers * roundTripMs);
  return { replies, inFlightMax: inFlight.max };
}

describe('a transfer window', () => {
  it('has one piece in flight on a local network', async () => {
    expect((await transfer(2, pieceBytes)).inFlightMax).toBe(1);
  });

  it('grows to 2 MiB on a distant link, and keeps the order', async () => {
    const replies = Array.from({ length: 100 }, (_, at) => at);
    expect(await transfer(150, pieceBytes)).toEqual({ replies, inFlightMax: 16 });
  });

  it('limits the sum of concurrent transfers, apart from one piece of each', async () => {
    const { replies, inFlightMax } = await transfer(300, pieceBytes, { transfers: 2 });
    expect(replies).toHaveLength(200);
    expect(inFlightMax).toBeLessThanOrEqual(17);
  });

  it('sends nothing during the pause after a piece', async () => {
    const clock = new ManualClock();
    const window = new TransferWindow(clock);
    const startedAt = clock.monotonic();
    const send = async () => clock.monotonic() - startedAt;
    const sentAt = [1, 2, 3].map(() => window.send({ bytes: pieceBytes, send, pauseMs: () => 50 }));
    await clock.advance(150);
    expect(await Promise.all(sentAt)).toEqual([0, 50, 100]);
  });

  it('limits the number of small pieces', async () => {
    expect((await transfer(150, 10)).inFlightMax).toBe(64);
  });

  it('ends a transfer at its first lost piece', async () => {
    const { replies } = await transfer(150, 10, { lost: 2 });
    expect(replies).toEqual([0, 1, new Error('no reply')]);
  });
});
