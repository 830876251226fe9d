import { describe, expect, it } from '@jest/globals';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { z } from 'zod';
import { generateJsonSchema } from './json-schema.js';

const pool = parseKindDeclaration(
  {
    kind: 'gpu-pool',
    about: 'Pools',
    key: ['region', 'pool'],
    owner: true,
    ttl: 'optional',
    fields: {
      size: { type: 'integer', min: 0, max: 4_096 },
      state: { type: 'enum', values: ['building', 'ready'] },
      since: { type: 'time', optional: true },
      slots: { type: 'list', of: 'integer', max: 4 },
      spec: { type: 'json', optional: true },
      labels: { type: 'labels' },
    },
    indexes: ['size', 'labels'],
  },
  [],
);
const key = { region: 'eu-1', pool: 'a100' };
const whole = { ...key, size: 8, state: 'ready', slots: [1, 2], labels: { zone: 'b' } };

describe('the JSON Schema of applied kinds', () => {
  const { $defs: definitions } = generateJsonSchema([pool]) as { $defs: Record<string, object> };
  const takes = (name: string, data: object): boolean =>
    z.fromJSONSchema({ ...definitions[name] }).safeParse(data).success;

  it('defines records, commands and queries', () => {
    expect(Object.keys(definitions)).toEqual([
      'GpuPool',
      'PutGpuPool',
      'PatchGpuPool',
      'DeleteGpuPool',
      'ClaimGpuPool',
      'TransferGpuPool',
      'ReleaseGpuPool',
      'GetGpuPool',
      'ListGpuPools',
    ]);
  });

  it.each<[string, object, boolean]>([
    ['GpuPool', whole, true],
    ['PutGpuPool', { ...whole, spec: { any: ['thing'] }, ttlMs: 1_000 }, true],
    ['PutGpuPool', { ...whole, size: 5_000 }, false],
    ['PutGpuPool', { ...whole, state: 'gone' }, false],
    ['PutGpuPool', { ...whole, colour: 'red' }, false],
    ['PutGpuPool', key, false],
    ['PatchGpuPool', { ...key, labels: { zone: null } }, true],
    ['ClaimGpuPool', { ...key, owner: 'me' }, true],
    ['ListGpuPools', { size: 8, label: 'zone=b' }, true],
    ['ListGpuPools', { spec: 8 }, false],
  ])('validates %s as the server does', (name, data, isRight) => {
    expect(takes(name, data)).toBe(isRight);
  });
});
