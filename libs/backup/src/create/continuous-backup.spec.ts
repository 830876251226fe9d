import { getEventListeners } from 'node:events';
import { describe, expect, it } from '@jest/globals';
import { InMemoryBackupSource } from '../testing/in-memory-backup-source.js';
import { backUpContinuously } from './continuous-backup.js';

/** Runs a continuous backup that is stopped during round `rounds`. */
async function follow(rounds: number) {
  const source = new InMemoryBackupSource();
  const stop = new AbortController();
  const listeners: number[] = [];
  let pauses = 0;
  await backUpContinuously({
    clock: {
      ...source.clock,
      after: (ms, callback) => {
        pauses += 1;
        return source.clock.after(ms, callback);
      },
    },
    everyMs: 10_000,
    signal: stop.signal,
    update: async () => {
      listeners.push(getEventListeners(stop.signal, 'abort').length);
      if (listeners.length === rounds) stop.abort();
    },
    onTrouble: (error) => {
      throw error;
    },
  });
  return { listeners, pauses };
}

describe('a continuous backup', () => {
  it('leaves no listener on its signal after a round', async () => {
    expect((await follow(4)).listeners).toEqual([0, 0, 0, 0]);
  });

  it('does not wait for the next round if it is stopped during a round', async () => {
    expect((await follow(1)).pauses).toBe(0);
  });
});
