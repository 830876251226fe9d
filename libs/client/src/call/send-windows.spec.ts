import { ManualClock } from '../testing/index.js';
import { SendWindow } from './send-windows.js';

it.each([
  [100, 72],
  [1_500, 64],
])('after 64 attempts of %d ms, a window of 64 allows %d', async (tookMs, size) => {
  const window = new SendWindow(new ManualClock(), 64);
  for (let calls = 0; calls < 200; calls += 1)
    void window.enqueue(async () => window.enter(), 60_000);
  for (let ended = 0; ended < 64; ended += 1) window.leave(false, tookMs);
  expect(200 - 64 - window.waitingCount).toBe(size);
});
