import { describe, expect, it } from '@jest/globals';
import type { IndexRange } from './history-copies.js';
import {
  checkHistoryCopy,
  type CheckedReplica,
  type ReplicaHoldings,
} from './history-copy-check.js';

const configurationIndex = 100;
const dayMs = 86_400_000;

const holding = (first: number, more: Partial<ReplicaHoldings> = {}): ReplicaHoldings => ({
  ranges: [[first, 110] as IndexRange],
  compactedThrough: 90,
  expiredThrough: 0,
  retentionMs: Infinity,
  ...more,
});

type Answer = ReplicaHoldings | null;

/** Checks a move from the node `old` to the node `new`, in which two other replicas stay. */
function check(old: Answer, added: Answer, staying: Answer[] = [old, old], isLeaving = false) {
  const settled = { isSettled: true, isLeaving: false };
  const replicas: CheckedReplica[] = [
    { node: 'new', isTarget: true, isSettled: false, isLeaving: false, holdings: added },
    ...staying.map((holdings, at) => ({ ...settled, node: `s${at}`, isTarget: true, holdings })),
    { ...settled, node: 'old', isTarget: false, isLeaving, holdings: old },
  ];
  return checkHistoryCopy(replicas, configurationIndex);
}

describe('the history of a moved replica', () => {
  it('is complete when every target has the entries of all replicas', () => {
    const { isComplete, progress } = check(holding(1), holding(61));
    expect([isComplete, progress[0]]).toMatchObject([false, { entries: 100, entriesMissing: 60 }]);
    expect(check(holding(1), holding(1)).isComplete).toBe(true);
    expect(check(holding(1), holding(1), [holding(1), holding(31)]).isComplete).toBe(false);
    expect(check(holding(1), holding(1, { ranges: [[1, 99]] })).isComplete).toBe(false);
    expect(check(holding(1), null).isComplete).toBe(false);
  });

  it('does not include entries that no replica has', () => {
    expect(check(holding(41), holding(41)).isComplete).toBe(true);
  });

  it('does not include entries that the target discards', () => {
    const off = { retentionMs: 0, expiredThrough: 90 };
    expect(check(holding(1), holding(91, off)).isComplete).toBe(true);
    expect(check(holding(1), holding(91, off), [holding(91, off)]).isComplete).toBe(true);
  });

  it('includes the base at the horizon, if any replica has one', () => {
    const trimmed = holding(41, { horizon: 40, base: 40 });
    const withoutBase = holding(41, { horizon: 40 });
    expect(check(trimmed, withoutBase).progress[0]).toMatchObject({
      entriesMissing: 0,
      isBaseMissing: true,
    });
    expect(check(trimmed, withoutBase).isComplete).toBe(false);
    expect(check(holding(1, { horizon: 40 }), withoutBase).isComplete).toBe(false);
    expect(check(trimmed, holding(41, { horizon: 30 })).isComplete).toBe(false);
    expect(check(trimmed, holding(31, { horizon: 40, base: 30 })).isComplete).toBe(true);
    expect(check(withoutBase, withoutBase).isComplete).toBe(true);
  });

  it('includes only a base that exists, if the target has no archive', () => {
    const off = { retentionMs: 0, horizon: 40 };
    const added = holding(91, { ...off, expiredThrough: 90 });
    const old = (base: number) => holding(31, { ...off, base, expiredThrough: 30 });
    expect(check(old(40), added).isComplete).toBe(false);
    expect(check(old(30), added).isComplete).toBe(true);
  });

  it('includes the base before the oldest archive file of a limited archive', () => {
    const limited = { retentionMs: dayMs, expiredThrough: 40 };
    const old = holding(41, { ...limited, base: 40 });
    expect(check(old, holding(41, limited)).isComplete).toBe(false);
    expect(check(old, old).isComplete).toBe(true);
    const later = holding(51, { ...limited, expiredThrough: 50 });
    expect(check(old, later).isComplete).toBe(true);
  });

  it('is complete without a staying replica only if the reachable copies do not decrease', () => {
    const whole = holding(1);
    expect(check(whole, whole, [whole, null]).isComplete).toBe(true);
    const shrinking = [whole, whole, null, whole].map((holdings, at) => ({
      node: `n${at}`,
      isTarget: at < 3,
      isSettled: true,
      isLeaving: false,
      holdings,
    }));
    expect(checkHistoryCopy(shrinking, configurationIndex).isComplete).toBe(false);
  });

  it('waits for an unreachable old replica that may have more, until its node is removed', () => {
    const [whole, partial] = [holding(1), holding(41)];
    expect(check(null, whole, [whole, whole]).isComplete).toBe(true);
    const { isComplete, progress } = check(null, partial, [partial, partial]);
    expect([isComplete, progress.at(-1)]).toMatchObject([
      false,
      { node: 'old', hasAnswered: false },
    ]);
    expect(check(null, partial, [partial, partial], true).isComplete).toBe(true);
  });
});
