import { describe, expect, it } from '@jest/globals';
import { ConcurrencyWindow } from './concurrency-window.js';

function sizeAfter(window: ConcurrencyWindow, lines: number, durationMs: number): number {
  for (let line = 0; line < lines; line += 1) window.lineEnded(durationMs);
  return window.size;
}

describe('the number of lines in flight', () => {
  it('grows while lines are fast and shrinks while they are slow, within its limits', () => {
    const window = new ConcurrencyWindow();
    expect(sizeAfter(window, 36, 10)).toBe(100);
    expect(sizeAfter(window, 5_000, 10)).toBe(1_024);
    expect(sizeAfter(window, 5_000, 2_000)).toBe(64);
  });

  it('is fixed if the user has chosen it', () => {
    expect(sizeAfter(new ConcurrencyWindow(4), 100, 10)).toBe(4);
  });
});
