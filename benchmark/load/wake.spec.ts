import { describe, expect, it } from '@jest/globals';
import { resumeExclusively, type PausableCluster } from './wake.js';

/**
 * Creates a fake cluster that logs its calls. `found` lists the successive results of `leaders`.
 */
function sleeper(name: string, happened: string[], found: (string | null)[] = []): PausableCluster {
  return {
    pause: () => void happened.push(`${name} stands still`),
    resume: () => void happened.push(`${name} runs`),
    leaders: async () => {
      const leaders = found.length > 1 ? found.shift() : found[0];
      happened.push(`${name} led by ${leaders}`);
      return leaders ?? null;
    },
  };
}

describe('waking one cluster', () => {
  it('pauses all other clusters first', async () => {
    const happened: string[] = [];
    const [a, b, c] = ['a', 'b', 'c'].map((name) => sleeper(name, happened, ['n1@1']));
    await resumeExclusively(b!, [a!, b!, c!]);
    expect(happened.slice(0, 4)).toEqual([
      'a stands still',
      'c stands still',
      'b runs',
      'b led by n1@1',
    ]);
  });

  it('waits until an election is over', async () => {
    const happened: string[] = [];
    const one = sleeper('a', happened, ['n1@1', 'n1@1', null, 'n2@2']);
    await resumeExclusively(one, [one]);
    const after = happened.slice(happened.indexOf('a led by n2@2'));
    expect(after.length).toBeGreaterThan(5);
    expect(new Set(after)).toEqual(new Set(['a led by n2@2']));
  });
});
