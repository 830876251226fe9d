import { describe, expect, it } from '@jest/globals';
import { instanceKindDeclaration, type KindDeclaration } from '@metad/kinds';
import { coerceFieldTypes } from './coerce-field-types.js';

describe('string values', () => {
  it('are converted to the types of their fields', () => {
    const fields: KindDeclaration['fields'] = {
      size: { type: 'integer' },
      ratio: { type: 'number' },
      ready: { type: 'boolean' },
      slots: { type: 'list', of: 'integer', max: 4 },
      note: { type: 'text' },
    };
    const written = { size: '8', ratio: '-0.5', ready: 'false', slots: '1,2', note: '8' };
    expect(coerceFieldTypes({ fields }, { ...written, ttlMs: '60000', region: '7' })).toEqual({
      size: 8,
      ratio: -0.5,
      ready: false,
      slots: [1, 2],
      note: '8',
      ttlMs: 60_000,
      region: '7',
    });
  });

  it('are left unchanged if they cannot be converted', () => {
    const written = { port: 'http', tags: ['a,b'], metadata: { a: '1' } };
    expect(coerceFieldTypes(instanceKindDeclaration, written)).toEqual(written);
    expect(coerceFieldTypes(instanceKindDeclaration, { port: '', tags: '' })).toEqual({
      port: '',
      tags: [],
    });
  });
});
