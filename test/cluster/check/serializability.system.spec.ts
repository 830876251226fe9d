import { describe, expect, it } from '@jest/globals';
import { seededRandom } from '@metad/foundation';
import { checkLinearizable, type Model } from './linearizability.js';
import { checkStrictlySerializable, type ObservedTransaction } from './serializability.js';

/** In `steps`, `x` writes the key x, and `x=A` reads the value of x that A wrote. */
function committed(id: string, steps: string, calledAt = 1, returnedAt = 9): ObservedTransaction {
  const parsed = steps.split(' ').map((step) => step.split('=') as [string, string?]);
  const reads = parsed.flatMap(([key, writer]) => (writer ? [{ key, writer }] : []));
  const writes = parsed.flatMap(([key, writer]) => (writer ? [] : [key]));
  return { id, outcome: 'committed', reads, writes, calledAt, returnedAt };
}
const aborted: typeof committed = (...args) => ({ ...committed(...args), outcome: 'aborted' });
const unknown: typeof committed = (...args) => ({ ...committed(...args), outcome: 'unknown' });

/** `x` and `y` list the writers of each key after transaction 0, which creates both keys. */
const check = (history: ObservedTransaction[], x: Iterable<string>, y: Iterable<string>) =>
  checkStrictlySerializable(
    [committed('0', 'x y', -1, 0), ...history],
    new Map(Object.entries({ x: ['0', ...x], y: ['0', ...y] })),
  );

describe('checkStrictlySerializable', () => {
  it.each([
    ['transfers in sequence', [committed('A', 'x=0 x y'), committed('B', 'x=A x y')], 'AB', 'AB'],
    ['an old value during a write', [committed('A', 'x'), committed('B', 'x=0', 7, 8)], 'A', ''],
    [
      'a call at the time of a reply',
      [committed('A', 'x', 1, 2), committed('B', 'x=0', 2)],
      'A',
      '',
    ],
    ['a rejected precondition', [committed('A', 'x', 1, 2), aborted('B', 'x=0 x', 3)], 'A', ''],
    [
      'an unknown outcome without effect',
      [committed('A', 'x=0 x'), unknown('B', 'x=0 x')],
      'A',
      '',
    ],
    ['a commit after a timeout', [unknown('A', 'x y', 1, 2), committed('B', 'x=0', 3)], 'A', 'A'],
  ])('accepts %s', (_name, history, x, y) => {
    expect(check(history, x, y)).toEqual([]);
  });

  it.each([
    ['A (committed) wrote [] instead of [x,y]', [committed('A', 'x y')], '', ''],
    ['A (committed) wrote [x] instead of [x,y]', [committed('A', 'x y')], 'A', ''],
    ['A (unknown) wrote [y] instead of [x,y]', [unknown('A', 'x y')], '', 'A'],
    ['A (committed) wrote [x,y,y] instead of [x,y]', [committed('A', 'x y')], 'A', 'AA'],
    ['A (aborted) wrote [x,y] instead of []', [aborted('A', 'x y')], 'A', 'A'],
    ['A was never sent, but has written', [], 'A', ''],
    ['B read an uncommitted write of x by A', [aborted('A', 'x'), committed('B', 'x=A')], '', ''],
    ['B read an uncommitted write of y by A', [unknown('A', 'y'), committed('B', 'y=A')], '', ''],
  ])('reports that %s', (anomaly, history, x, y) => {
    expect(check(history, x, y)).toEqual([anomaly]);
  });

  it.each([
    ['a write cycle', [committed('A', 'x y'), committed('B', 'x y')], 'AB', 'BA'],
    ['circular information flow', [committed('A', 'y=B x'), committed('B', 'x=A y')], 'A', 'B'],
    ['a lost update', [committed('A', 'x=0 x'), committed('B', 'x=0 x')], 'AB', ''],
    ['a lost update without replies', [unknown('A', 'x=0 x'), unknown('B', 'x=0 x')], 'AB', ''],
    ['read skew', [committed('A', 'x y'), committed('B', 'x=A y=0')], 'A', 'A'],
    ['write skew', [committed('A', 'y=0 x'), committed('B', 'x=0 y')], 'A', 'B'],
    ['a stale read', [committed('A', 'x', 1, 2), committed('B', 'x=0', 3)], 'A', ''],
    ['a read from the future', [committed('A', 'x=B', 1, 2), unknown('B', 'x', 3)], 'B', ''],
    ['writes against real time', [committed('A', 'x', 1, 2), committed('B', 'x', 3)], 'BA', ''],
    [
      'a causal reverse',
      [committed('A', 'x', 1, 2), committed('B', 'y', 3), committed('C', 'x=0 y=B')],
      'A',
      'B',
    ],
    [
      'a long fork',
      [
        committed('A', 'x'),
        committed('B', 'y'),
        committed('C', 'x=A y=0'),
        committed('D', 'x=0 y=B'),
      ],
      'A',
      'B',
    ],
  ])('finds %s', (_name, history, x, y) => {
    expect(check(history, x, y)).toEqual([expect.stringContaining('not strictly serializable')]);
  });

  it('explains how two lookups saw half of a transaction', () => {
    const history = [unknown('A', 'x y'), committed('B', 'x=A', 2, 3), committed('C', 'y=0', 4, 5)];
    expect(check(history, 'A', 'A')[0]?.split('\n    ').slice(1).sort()).toEqual([
      'A wrote the value of x that was read by B',
      'B returned before the call of C',
      'C did not see the write of y by A',
    ]);
  });

  it('checks a history that is longer than the call stack', () => {
    const history = Array.from({ length: 12_000 }, (_, at) =>
      committed(`${at + 1}`, `x=${at} x`, at + 1, at + 1.5),
    );
    expect(
      check(
        history,
        history.map(({ id }) => id),
        '',
      ),
    ).toEqual([]);
  });

  it('agrees with a search for a serial order on random histories', () => {
    const random = seededRandom(1);
    const verdicts = Array.from({ length: 500 }, () => {
      const order = { x: '0', y: '0' };
      const history = [...'ABCD'].map((id, at) => {
        const [read, written] = [random.below(2) ? 'x' : 'y', random.below(2) ? 'x' : 'y'] as const;
        const writer = order[read].at(random.below(3) ? -1 : 0);
        order[written] += id;
        const calledAt = 1 + at + random.below(5);
        return committed(id, `${read}=${writer} ${written}`, calledAt, calledAt + random.below(5));
      });
      const model: Model<Record<string, string>, ObservedTransaction, true> = {
        initial: { x: '0', y: '0' },
        keyOf: (state) => JSON.stringify(state),
        step(state, { id, reads, writes }) {
          const written = writes[0] as 'x' | 'y';
          const writers = state[written] + id;
          const isCurrent = reads.every(({ key, writer }) => state[key]?.endsWith(writer));
          return isCurrent && order[written].startsWith(writers)
            ? { ...state, [written]: writers }
            : null;
        },
      };
      const { kind } = checkLinearizable(
        model,
        history.map((input) => ({ ...input, input, output: true as const })),
      );
      expect(check(history, order.x.slice(1), order.y.slice(1))).toHaveLength(
        kind === 'violation' ? 1 : 0,
      );
      return kind;
    });
    expect(new Set(verdicts)).toEqual(new Set(['linearizable', 'violation']));
  });
});
