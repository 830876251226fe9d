import { describe, expect, it } from '@jest/globals';
import { SnapshotMerger } from './snapshot-merger.js';

describe('a snapshot beside earlier changes', () => {
  it('replaces the changes that it contains, in the partitions that it has captured', () => {
    const merger = new SnapshotMerger();
    merger.noteSnapshot('m1.aa.1.5');
    expect([merger.usesChange('a', 'm1.aa.1.5'), merger.usesSnapshotValue('a')]).toEqual([
      false,
      true,
    ]);
    expect(merger.usesChange('b', 'm1.aa.1.6')).toBe(true);
    expect(merger.usesChange('c', 'm1.aa.2.1')).toBe(true);
  });

  it('leaves a key to its changes once one of them was used', () => {
    const merger = new SnapshotMerger();
    expect(merger.usesChange('a', 'm1.aa.1.3')).toBe(true);
    merger.noteSnapshot('m1.aa.1.5');
    expect(merger.usesSnapshotValue('a')).toBe(false);
    expect(merger.usesChange('a', 'm1.aa.1.4')).toBe(true);
  });
});
