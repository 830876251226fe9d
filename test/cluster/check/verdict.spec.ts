import { describe, expect, it } from '@jest/globals';
import { judge } from './verdict.js';

const busy = { answered: 500, unknown: 20, failed: 10 };
const clean = { violations: [], doubts: [], counts: { AssignResource: busy }, coverage: {} };

describe('the verdict of a run', () => {
  it('is PASS when enough operations were answered and there is no violation', () => {
    expect(judge(clean)).toEqual({ verdict: 'PASS', reasons: [] });
  });

  it('is FAIL after a single violation', () => {
    expect(judge({ ...clean, violations: ['lost'] }).verdict).toBe('FAIL');
  });

  it('is PASS when the accounts were opened by an attempt whose reply was lost', () => {
    const counts = {
      transfer: busy,
      'open accounts': { answered: 0, unknown: 1, failed: 0 },
      'open accounts refused': { answered: 1, unknown: 0, failed: 0 },
    };
    expect(judge({ ...clean, counts }).verdict).toBe('PASS');
  });

  it('is NO PASS when one type of operation was never answered', () => {
    const counts = { AssignResource: busy, DropShardMap: { answered: 0, unknown: 0, failed: 9 } };
    expect(judge({ ...clean, counts })).toEqual({
      verdict: 'NO PASS',
      reasons: ['DropShardMap was never answered'],
    });
  });

  it.each([
    ['NO PASS', 'Drop', 10, ['Put with expect']],
    ['NO PASS', 'Drop with expect', 10, ['Put with expect']],
    ['NO PASS', 'Drop with expect', 10, ['Drop']],
    ['NO PASS', 'Drop with expect', 500, ['Drop', 'Put with expect']],
    ['PASS', 'Drop with expect', 10, ['Drop', 'Put with expect']],
  ])(
    'is %s when %s has only %i rejections, and %j succeeded',
    (verdict, name, answered, others) => {
      const counts = {
        ...Object.fromEntries(others.map((other) => [other, busy])),
        [`${name} refused`]: { answered, unknown: 0, failed: 0 },
      };
      const reason = `${name} never succeeded, and was rejected ${answered} times`;
      expect(judge({ ...clean, counts })).toEqual({
        verdict,
        reasons: verdict === 'PASS' ? [] : [reason],
      });
    },
  );

  it('is NO PASS when few operations were answered, or most were not', () => {
    const few = { AssignResource: { answered: 20, unknown: 0, failed: 0 } };
    const mostly = { AssignResource: { answered: 300, unknown: 900, failed: 0 } };
    expect(judge({ ...clean, counts: few }).verdict).toBe('NO PASS');
    expect(judge({ ...clean, counts: mostly }).verdict).toBe('NO PASS');
  });

  it('is PASS when the few operations of a rare type were all lost', () => {
    const counts = { AssignResource: busy, DropShardMap: { answered: 0, unknown: 1, failed: 2 } };
    expect(judge({ ...clean, counts }).verdict).toBe('PASS');
  });

  it('is NO PASS when too little was committed', () => {
    const coverage = { transfers: { count: 3, min: 20 }, races: { count: 5, min: 5 } };
    expect(judge({ ...clean, coverage })).toEqual({
      verdict: 'NO PASS',
      reasons: ['only 3 transfers, but a pass needs 20'],
    });
  });

  it('is NO PASS when a check was inconclusive', () => {
    expect(judge({ ...clean, doubts: ['gave up'] }).verdict).toBe('NO PASS');
  });
});
