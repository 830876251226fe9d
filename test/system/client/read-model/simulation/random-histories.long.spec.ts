import { describe, expect, it } from '@jest/globals';
import { testSeed } from '../../../../fixtures/share.js';
import { useWorlds } from './model-world.js';
import { runRandomHistory } from './random-history.js';

const openWorld = useWorlds();
const schedules = Number(process.env['METAD_SCHEDULES'] ?? 6);

const cases = Array.from({ length: schedules }, (_, at) => ({
  seed: testSeed * 1_000 + at,
  needs: at % 3 < 2 ? ('history' as const) : ('records' as const),
  layout: at % 2 === 0 ? ('gathered' as const) : ('spread' as const),
}));

describe('a read model keeps its invariants', () => {
  it.each(cases)(
    'with $needs, in a $layout namespace, seed $seed',
    async ({ seed, ...options }) => {
      const world = await openWorld(options);
      await runRandomHistory(world, seed);
      expect(
        world.warnings.filter((text) => !/is waiting|spread namespace|skips the change/.test(text)),
      ).toEqual([]);
    },
  );
});
