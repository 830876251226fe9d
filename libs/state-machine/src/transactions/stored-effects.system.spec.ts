import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { hashContent } from '@metad/eventsourcing';
import { StoredEffects } from './stored-effects.js';

const effectsWith = (value): any => ({ changes: [{ data: { value } }] });

describe('the stored effects of a part', () => {
  it('are not serialized for a commit', () => {
    const effects = effectsWith({ list: [1.5, 'é', null, true] });
    expect(new StoredEffects(effects).read()).toBe(effects);
  });

  it('have the same values and size after a snapshot, and stay within their bound', () => {
    const largest = [
      '\0'.repeat(999),
      Array(999).fill(-0.0000012345678901234567),
      { ['\0'.repeat(999)]: null },
    ];
    fc.assert(
      fc.property(fc.json({ stringUnit: 'binary' }), (json) => {
        const effects = effectsWith(JSON.parse(json));
        const stored = new StoredEffects(effects);
        const restored = new StoredEffects(stored.serialize());
        const bytes = Buffer.byteLength(JSON.stringify(effects));
        expect([restored.read(), restored.bytes, stored.bytes]).toEqual([effects, bytes, bytes]);
        expect(stored.bytesMax).toBeGreaterThanOrEqual(bytes);
      }),
      { examples: largest.map((value): [string] => [JSON.stringify(value)]) },
    );
  });

  it.each([
    [NaN],
    [Infinity],
    [-0],
    [new Date(0)],
    [new Map()],
    [[undefined]],
    [{ toJSON: () => 1 }],
  ])('give a commit the JSON form of %p', (value) => {
    const effects = effectsWith(value);
    const stored = new StoredEffects(effects);
    expect(stored.read()).toStrictEqual(JSON.parse(JSON.stringify(effects)));
    expect(stored.serialize().effectsHash).toEqual(hashContent(effects));
  });
});
