import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { EvictedCommandIds, type EvictedCommandIdsSnapshot } from './evicted-command-ids.js';

const HOUR = 3_600_000;

describe('evicted command ids', () => {
  it('cover every evicted id, also after a snapshot is restored', () => {
    const madeAt = fc.oneof(fc.integer({ min: 0, max: 2 ** 48 - 1 }), fc.nat(10 * HOUR));
    fc.assert(
      fc.property(fc.array(fc.tuple(fc.constantFrom('a', 'b'), madeAt)), (forgotten) => {
        const commands = new EvictedCommandIds();
        for (const [namespace, at] of forgotten) commands.add(commands.numberOf(namespace), at);
        const copy = new EvictedCommandIds();
        copy.restore(JSON.parse(JSON.stringify(commands.image())) as EvictedCommandIdsSnapshot);
        for (const [namespace, at] of forgotten) expect(copy.mayContain(namespace, at)).toBe(true);
        expect(copy.image()).toEqual(commands.image());
        for (const runs of copy.image().runs) {
          expect([...runs].sort((x, y) => x - y)).toEqual(runs);
          expect(runs.length).toBeLessThanOrEqual(16);
        }
      }),
    );
  });

  it('keep the widest gaps between their time ranges', () => {
    const commands = new EvictedCommandIds();
    const prod = commands.numberOf('prod');
    for (let hour = 0; hour < 24; hour += 1) commands.add(prod, hour * HOUR);
    commands.add(prod, 10_000 * HOUR);
    expect(commands.mayContain('prod', 5_000 * HOUR)).toBe(false);
    expect(commands.mayContain('prod', 10_000 * HOUR)).toBe(true);
  });

  it('share one set of ranges among the namespaces beyond the limit', () => {
    const commands = new EvictedCommandIds();
    for (let nth = 0; nth < 5_000; nth += 1) commands.add(commands.numberOf(`n${nth}`), nth * HOUR);
    expect(commands.image().namespaces).toHaveLength(4_096);
    expect(commands.mayContain('n4095', 4_500 * HOUR)).toBe(false);
    expect(commands.mayContain('n4999', 4_500 * HOUR)).toBe(true);
  });
});
