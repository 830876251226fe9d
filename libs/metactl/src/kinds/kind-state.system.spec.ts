import { describe, expect, it } from '@jest/globals';
import { ChangeProgress, formatProgress } from './kind-state.js';

const running = { step: 'rewrite', done: 40, total: 100, awaitedPartitions: [2] } as const;
const paused = { ...running, paused: 'the memory of node n2 is nearly full' };

describe('a paused rewrite', () => {
  it('shows its cause instead of the awaited partitions', () => {
    expect([running, paused].map(formatProgress)).toEqual([
      'rewriting: 40 of 100 records; waiting for partitions 2',
      'rewriting: 40 of 100 records; paused because the memory of node n2 is nearly full',
    ]);
  });

  it('is reported once for each pause while a change is awaited', () => {
    const notes: string[] = [];
    const change = new ChangeProgress('volume', (text) => notes.push(text));
    for (const progress of [running, paused, paused, running, paused])
      change.update({ applied: true, state: 'changing', progress });
    change.end();
    const note = 'the change of volume is paused because the memory of node n2 is nearly full';
    expect(notes).toEqual([note, note]);
  });
});
