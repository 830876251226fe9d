import { describe, expect, it } from '@jest/globals';
import { coversPlan, findWrittenPartitions } from './plan-checks.js';

const log = { partition: 1, node: 'n1', lastTerm: 2, lastIndex: 6, commitIndex: 5 };
const plan = {
  cluster: 'metad',
  incarnation: 'i',
  dead: ['n3'],
  members: ['n1', 'n2', 'n3'],
  partitions: [log],
};

describe('an accepted recovery plan', () => {
  it.each([
    [{ node: 'n2', lastIndex: 9, commitIndex: 9 }, true],
    [{ lastTerm: 3 }, true],
    [{ commitIndex: 0 }, true],
    [{ lastIndex: 5 }, false],
    [{ lastTerm: 1, lastIndex: 9 }, false],
    [{ partition: 2 }, false],
  ])('is covered by a log with %j: %s', (change, expected) => {
    expect(coversPlan({ ...plan, partitions: [{ ...log, ...change }] }, plan)).toBe(expected);
  });

  it.each([{ incarnation: 'other' }, { members: ['n1', 'n3'] }])('is void with %j', (change) => {
    expect(coversPlan({ ...plan, ...change }, plan)).toBe(false);
  });
});

describe('the search for writes since a plan', () => {
  /** `types` are those of the entries from index 6 on, which only n2 has applied. */
  function search(types, { term = 2, firstIndex = 1, copied = 6 } = {}) {
    const entries = types.map((type, at) => ({ index: 6 + at, term, type }));
    const follower = {
      ...log,
      voters: plan.members,
      state: 'running',
      firstIndex,
      appliedIndex: 5,
    };
    const leader = { ...follower, node: 'n2', appliedIndex: 5 + types.length };
    const read = async ({ node }, from) =>
      node === 'n2' && from >= firstIndex ? entries.slice(from - 6, from - 4) : [];
    return findWrittenPartitions(plan, [follower, leader], read, () => copied);
  }
  const own = [undefined, 'digest', 'retain', 'expiry', 'kinds', 'system', 'resolve', 'forget'];

  it("ignores the cluster's own entries, and commands that the plan includes", async () => {
    expect(await search(['command', ...own])).toEqual([]);
    expect(await search(own, { term: 3 })).toEqual([]);
  });

  it.each(['command', 'prepare', 'renewals', 'erase'])(
    'finds an entry of type %s',
    async (type) => {
      expect(await search([...own, type])).toEqual([1]);
    },
  );

  it('finds a command that replaced an uncommitted entry', async () => {
    expect(await search(['command'], { term: 3 })).toEqual([1]);
  });

  it('accepts compacted entries only if they were copied', async () => {
    expect(await search(own, { firstIndex: 9, copied: 8 })).toEqual([]);
    expect(await search(own, { firstIndex: 9, copied: 7 })).toEqual([1]);
  });
});
