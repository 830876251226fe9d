import { expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { MetadError } from '@metad/contract';
import { RefusalDelayer } from './refusal-delayer.js';

it.each([
  ['OVERLOADED', 250, 0],
  ['OVERLOADED', 4_000, 2_000],
  ['OVERLOADED', 20_000, 3_500],
  ['NO_LEADER', 20_000, 0],
])('sends %s with a retryAfterMs of %d after %d ms', async (code, retryAfterMs, expectedMs) => {
  const clock = new ManualClock();
  const error = new MetadError(code, 'refused', { retryAfterMs });
  const startedAt = clock.monotonic();
  const sent = new RefusalDelayer(clock)
    .rethrow(error, { markParked: () => undefined })
    .catch((thrown) => [thrown, clock.monotonic() - startedAt]);
  await clock.advance(0);
  await clock.advance(5_000);
  expect(await sent).toEqual([error, expectedMs]);
});
