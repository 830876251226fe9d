import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { HandlerCalls } from './handler-calls.js';
import { HandlerFailure } from './handler-failure.js';

beforeEach(() => void jest.useFakeTimers());
afterEach(() => void jest.useRealTimers());

/** Stops during a call that takes an hour. Returns how the call has ended, and the warnings. */
async function stopDuringSlowCall(limits) {
  const warnings = [];
  const logger = { warn: (text) => warnings.push(text), error() {} };
  const calls = new HandlerCalls({ title: 'bill', logger, slowMs: 30_000, ...limits });
  const fail = (cause) =>
    new HandlerFailure('Placed', { record: { kind: 'site', id: 'a' } }, cause);
  const call = calls.run(() => new Promise((resolve) => setTimeout(resolve, 3_600_000)), fail);
  const outcome = Promise.resolve(call).then(
    () => 'returned',
    () => 'abandoned',
  );
  const stopped = calls.finish(outcome.then(() => undefined));
  await jest.runAllTimersAsync();
  await stopped;
  return { outcome: await outcome, warnings };
}

it("waits for a subscription's slow handler, and names its record", async () => {
  expect(await stopDuringSlowCall({})).toEqual({
    outcome: 'returned',
    warnings: [expect.stringMatching(/has not returned .* record site a/)],
  });
});

it("abandons a read model's slow handler, and names its record", async () => {
  expect(await stopDuringSlowCall({ stopMs: 5_000 })).toEqual({
    outcome: 'abandoned',
    warnings: [expect.stringMatching(/was abandoned .* record site a/)],
  });
});
