import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { SerialQueue } from './serial-queue.js';

describe('SerialQueue', () => {
  it('runs one task at a time in order, and returns their results', async () => {
    const queue = new SerialQueue();
    const steps: string[] = [];
    const results = ['a', 'b'].map((name) =>
      queue.run(async () => {
        steps.push(`start ${name}`);
        await nextTurn();
        steps.push(`end ${name}`);
        return name;
      }),
    );
    expect(steps).toEqual([]);
    expect(await Promise.all(results)).toEqual(['a', 'b']);
    expect(steps).toEqual(['start a', 'end a', 'start b', 'end b']);
  });

  it('reports a failure only to the caller of the failed task', async () => {
    const queue = new SerialQueue();
    const failed = queue.run(() => {
      throw new Error('broken');
    });
    const settled = queue.settled();
    const next = queue.run(() => 'next');
    await expect(failed).rejects.toThrow('broken');
    await expect(settled).resolves.toBeUndefined();
    expect(await next).toBe('next');
  });

  it('settles after the earlier tasks, and counts the unfinished ones', async () => {
    const queue = new SerialQueue();
    void queue.run(() => nextTurn());
    const settled = queue.settled();
    void queue.run(() => new Promise(() => undefined));
    expect(queue.length).toBe(2);
    await settled;
    expect(queue.length).toBe(1);
  });
});
