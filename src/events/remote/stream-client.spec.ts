import { describe, expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { MetadError } from '@metad/contract';
import { delay, TransferWindow } from '@metad/foundation';
import type { StreamPage } from './protocol.js';
import { fetchLines } from './stream-client.js';
import { StreamServer } from './stream-server.js';

const roundTripMs = 150;
/** Each line fills one page. */
const LINES = Array.from({ length: 80 }, (_, at) => `line ${at}`.padEnd(9));

async function fetchFromAfar({ lostPage = 0, lineMs = 0 }) {
  const clock = new ManualClock();
  const server = new StreamServer(clock, () => 30);
  async function* answer() {
    for (const line of LINES) {
      if (lineMs > 0) await delay(clock, lineMs);
      yield line;
    }
  }
  const serve = async (verb: string, { stream, page }): Promise<StreamPage | void> => {
    if (verb === 'close') return server.close(stream);
    if (verb === 'next') return server.next(stream, page);
    return server.open(answer);
  };
  const ask = async (_node: string, verb: string, body) => {
    await delay(clock, roundTripMs / 2);
    const reply = await serve(verb, body).finally(() => delay(clock, roundTripMs / 2));
    if (body.page === lostPage) throw new MetadError('NO_LEADER', 'no answer');
    return reply;
  };
  const startedAt = clock.monotonic();
  const received: unknown[] = [];
  const read = async () => {
    const access = { self: 'n1', ask } as never;
    for await (const line of fetchLines(access, new TransferWindow(clock), 'n2', {} as never)) {
      received.push(line);
    }
  };
  const ended = read()
    .catch((error: MetadError) => received.push(error.code))
    .then(() => (clock.monotonic() - startedAt) / roundTripMs);
  await clock.advance(100 * (roundTripMs + lineMs));
  return { received, roundTrips: await ended };
}

describe('an answer from a distant node', () => {
  it('arrives with many pages in each round trip', async () => {
    const { received, roundTrips } = await fetchFromAfar({});
    expect(received).toEqual(LINES);
    expect(roundTrips).toBeLessThan(20);
  });

  it('keeps its order while requests wait for their pages', async () => {
    expect((await fetchFromAfar({ lineMs: 30 })).received).toEqual(LINES);
  });

  it.each([40, 79])('fails, and does not look complete, if page %d is lost', async (lostPage) => {
    const { received } = await fetchFromAfar({ lostPage });
    expect(received).toEqual([...LINES.slice(0, lostPage), 'NO_LEADER']);
  });
});
