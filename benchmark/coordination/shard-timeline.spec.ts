import { describe, expect, it } from '@jest/globals';
import { ShardTimeline, type ShardEvent } from './shard-timeline.js';

function timelineOf(
  ...events: [ShardEvent['type'], instance: string, fence: number, at: number][]
) {
  const timeline = new ShardTimeline();
  for (const [type, instance, fence, at] of events) {
    timeline.record({ type, shardId: 's0', instance, fence, at });
  }
  return timeline;
}

describe('the timeline of shards', () => {
  it("accepts a handover whose start is reported before the previous worker's stop", () => {
    const timeline = timelineOf(['start', 'a', 1, 0], ['start', 'b', 2, 11], ['stop', 'a', 1, 10]);
    expect(() => timeline.assertExclusive()).not.toThrow();
    expect(timeline.servedBy('a')).toEqual([]);
    expect(timeline.servedBy('b')).toMatchObject([{ shardId: 's0', startedAt: 11 }]);
  });

  it('rejects two workers that serve a shard at once', () => {
    const timeline = timelineOf(['start', 'a', 1, 0], ['stop', 'a', 1, 10], ['start', 'b', 2, 9]);
    expect(() => timeline.assertExclusive()).toThrow('a and b served s0 at once');
  });

  it('rejects a fence that does not rise', () => {
    const timeline = timelineOf(['start', 'a', 2, 0], ['start', 'b', 2, 11]);
    timeline.recordKill('a', 10);
    expect(() => timeline.assertExclusive()).toThrow('the fence of s0 went from 2 to 2');
  });
});
