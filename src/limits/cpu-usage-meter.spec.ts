import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from '@jest/globals';
import type { Clock } from '@metad/foundation';
import { containerCpuLimit, CpuUsageMeter } from './cpu-usage-meter.js';

describe('CPU use', () => {
  /** Takes one sample per second for the given duration, at the given CPU use. */
  function useAfter(seconds: number, each: number, coresMax = Infinity): number {
    let now = 0;
    let used = 0;
    const clock = { monotonic: () => now } as Clock;
    const use = new CpuUsageMeter(clock, () => used, coresMax);
    let last = use.read();
    for (let second = 0; second < seconds; second += 1) {
      now += 1_000;
      used += each * 1_000;
      last = use.read();
    }
    return last;
  }

  it('follows sustained load and smooths out a short spike', () => {
    expect(useAfter(1, 1)).toBeLessThan(0.2);
    expect(useAfter(60, 1)).toBeGreaterThan(0.98);
    expect(useAfter(60, 1.3)).toBeGreaterThan(1.2);
  });

  it('is relative to the CPU limit of the container', () => {
    expect(useAfter(60, 0.5, 0.5)).toBeGreaterThan(0.98);
    expect(useAfter(60, 0.5, 4)).toBeLessThan(0.51);
  });

  const folder = mkdtempSync(join(tmpdir(), 'metad-cores-'));
  afterAll(() => rmSync(folder, { recursive: true }));

  it.each([
    ['50000 100000\n', 0.5],
    ['400000 100000\n', 4],
    ['max 100000\n', Infinity],
    ['', Infinity],
  ])('reads the limit %j', (text, cores) => {
    const file = join(folder, 'cpu.max');
    writeFileSync(file, text);
    expect(containerCpuLimit(file)).toBe(cores);
  });

  it('has no limit if the cgroup file does not exist', () => {
    expect(containerCpuLimit(join(folder, 'none'))).toBe(Infinity);
  });
});
