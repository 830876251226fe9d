import fc from 'fast-check';
import { assign, refusalsMax } from './assign.js';

const shardsOn = (nodes) => nodes.map((node, at) => ({ shardId: `s${at}`, node }));

const afterMoves = (shards, moves) =>
  shards.map((shard) => moves.find(({ shardId }) => shardId === shard.shardId) ?? shard);

const isBalanced = (shards, instances) => {
  const counts = instances.map((one) => shards.filter(({ node }) => node === one).length);
  const assigned = counts.reduce((sum, count) => sum + count, 0);
  return assigned === shards.length && Math.max(...counts) - Math.min(...counts) <= 1;
};

function* everyPlacement(count, instances) {
  if (count === 0) return yield [];
  for (const rest of everyPlacement(count - 1, instances)) {
    for (const instance of instances) yield [instance, ...rest];
  }
}

const clusters = (names, shardsMax) =>
  fc.tuple(
    fc.array(fc.constantFrom('gone', ...names), { maxLength: shardsMax }).map(shardsOn),
    fc.shuffledSubarray(names, { minLength: 1 }),
  );

describe('assign', () => {
  it('balances the shards, whatever the order of the instances', () => {
    fc.assert(
      fc.property(clusters([...'abcdefg'], 80), ([shards, instances]) => {
        const moves = assign(shards, instances);
        expect(isBalanced(afterMoves(shards, moves), instances)).toBe(true);
        expect(assign(shards, instances.toReversed())).toEqual(moves);
      }),
    );
  });

  it('makes as few moves as an exhaustive search', () => {
    fc.assert(
      fc.property(clusters([...'abc'], 6), ([shards, instances]) => {
        const costs = [...everyPlacement(shards.length, instances)]
          .filter((nodes) => isBalanced(shardsOn(nodes), instances))
          .map((nodes) => nodes.filter((node, at) => node !== shards[at].node).length);
        expect(assign(shards, instances)).toHaveLength(Math.min(...costs));
      }),
    );
  });

  it('needs no additional moves if only some of its moves were applied', () => {
    fc.assert(
      fc.property(clusters([...'abcdefg'], 80), fc.nat(80), ([shards, instances], applied) => {
        const moves = assign(shards, instances);
        const rest = assign(afterMoves(shards, moves.slice(0, applied)), instances);
        expect(rest).toHaveLength(moves.slice(applied).length);
      }),
    );
  });

  it('moves 12 of 64 shards when a fifth instance joins four', () => {
    const shards = shardsOn(Array.from({ length: 64 }, (_, at) => 'abcd'[at % 4]));
    expect(assign(shards, [...'abcde']).map(({ node }) => node)).toEqual(Array(12).fill('e'));
  });

  it('moves nothing if there are no instances', () => {
    expect(assign(shardsOn(['a', 'b']), [])).toEqual([]);
  });
});

describe('assign with refusals', () => {
  it('settles in two rounds, with each shard on an instance that accepts it if one does', () => {
    const instances = [...'abcd'];
    const nodes = fc.array(fc.constantFrom(...instances, 'gone'), { minLength: 3, maxLength: 20 });
    const refused = fc.subarray(['s0', 's1', 's2'], { minLength: 1 }).map((ids) => new Set(ids));
    const entries = fc.array(fc.tuple(fc.constantFrom(...instances, 'gone'), refused));
    const property = fc.property(nodes, entries, (placement, pairs) => {
      const refusals = new Map(pairs);
      const round = (shards) => afterMoves(shards, assign(shards, instances, refusals));
      const shards = round(round(shardsOn(placement)));
      expect(assign(shards, instances, refusals)).toEqual([]);
      for (const { shardId, node } of shards) {
        const accepting = instances.filter((one) => !refusals.get(one)?.has(shardId));
        expect(accepting.length > 0 ? accepting : instances).toContain(node);
      }
      const healthy = instances.filter((one) => !refusals.has(one));
      expect(
        isBalanced(
          shards.filter(({ node }) => healthy.includes(node)),
          healthy,
        ),
      ).toBe(true);
    });
    fc.assert(property, { numRuns: 500, seed: 1 });
  });

  it('moves no refused shard to an instance that refuses many', () => {
    const shards = shardsOn([...'ab'.repeat(refusalsMax)]);
    const refusals = new Map([
      ['a', new Set()],
      ['b', new Set()],
    ]);
    for (const { shardId, node } of shards) refusals.get(node).add(shardId);
    expect(assign(shards, ['a', 'b'], refusals)).toEqual([]);
  });
});
