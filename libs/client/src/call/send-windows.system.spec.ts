import { ManualClock } from '../testing/index.js';
import { SendWindow, SendWindows } from './send-windows.js';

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

describe('the windows of several keys', () => {
  const burst = 1_024;
  let clock, windows, started: string[];
  beforeEach(() => {
    clock = new ManualClock();
    windows = new SendWindows(clock);
    started = [];
  });
  function send(key, count) {
    const window = windows.find(key, burst);
    const start = async () => (window.enter(), started.push(key));
    for (let calls = 0; calls < count; calls += 1) void window.enqueue(start, null);
    return window;
  }

  it('share a limit, and take turns below it', () => {
    const [first] = ['a', 'b'].map((key) => send(key, 512));
    send('many', 100);
    send('one', 1);
    expect([started.splice(0).length, windows.waitingCount]).toEqual([1_024, 101]);
    for (let ended = 0; ended < 3; ended += 1) first.leave(false, 1_000);
    expect(started).toEqual(['many', 'one', 'many']);
  });

  it.each([
    [100, 2_048],
    [1_000, 1_024],
  ])('after attempts of %i ms allow %i in flight together', (tookMs, size) => {
    const all = Array.from({ length: 12_000 }, (_, key) => send(`${key}`, 1));
    for (const window of all.slice(0, 9_000)) window.leave(false, tookMs);
    expect(started.length - 9_000).toBe(size);
  });

  it('give the room of a refused attempt to another key at once', () => {
    const [refused] = ['a', 'b'].map((key) => send(key, 600));
    send('other', 1);
    started = [];
    refused.leave(true, 1);
    expect(started).toEqual(['other']);
  });

  it('leave room beside a key whose window has grown and then gets no replies', () => {
    const grown = send('a', 20_000);
    for (let ended = 0; ended < 15_000; ended += 1) grown.leave(false, 1);
    send('other', 1);
    expect(started.at(-1)).toBe('other');
  });

  it('are not examined for each new key, and are removed when they have expired', async () => {
    let readings = 0;
    windows = new SendWindows({ monotonic: () => ((readings += 1), clock.monotonic()) } as never);
    for (let key = 0; key < 1_000; key += 1) windows.find(`${key}`, burst);
    expect(readings).toBeLessThan(5_000);
    await clock.advance(10_000);
    windows.find('another', 0);
    expect(windows.byKey.size).toBe(0);
  });
});
