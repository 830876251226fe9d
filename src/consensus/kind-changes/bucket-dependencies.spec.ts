import { describe, expect, it } from '@jest/globals';
import { decideKindCommand } from '@metad/state-machine';
import { KnownKinds } from '../state/known-kinds.js';
import { findBucketFieldErrors, requireBucketsToFit } from './bucket-dependencies.js';
import { applyTestKind } from '../kinds/testing/applied.js';

const fields = {
  cell: { type: 'text' },
  tier: { type: 'enum', values: ['gold', 'free'] },
  note: { type: 'text', optional: true },
  disk: { type: 'object', fields: { size: { type: 'integer' } } },
};
const site = { kind: 'site', about: 'A site', key: ['name'], fields };
const bucket = {
  name: 'gold',
  namespace: 'prod',
  kind: 'site',
  where: { tier: 'gold' },
  fields: ['name', 'cell', 'disk.size', 'version'],
};
const known = new KnownKinds();
applyTestKind(known, site);

const check = (command) => () =>
  requireBucketsToFit([bucket], known.now, decideKindCommand(known.now, command));
const apply = (changed: object, dropped?: string) => {
  const kept = Object.entries({ ...fields, ...changed }).filter(([name]) => name !== dropped);
  const written = {
    ...site,
    fields: Object.fromEntries(kept),
    ...(dropped && { dropped: [dropped] }),
  };
  return check({ type: 'ApplyKind', written });
};

describe('a change to a kind that a bucket holds', () => {
  it.each([
    [check({ type: 'RemoveKind', kind: 'site', withRecords: true }), 'holds its records'],
    [apply({}, 'cell'), 'has cell in its values'],
    [apply({}, 'disk'), 'has disk.size in its values'],
    [apply({}, 'tier'), 'has a condition on tier'],
    [apply({ tier: { type: 'enum', values: ['free'] } }), 'has a condition on tier'],
  ])('is rejected if the bucket would lose something (%#)', (change, use) => {
    expect(change).toThrow(`kind site: the bucket gold ${use}`);
  });

  it('is accepted otherwise', () => {
    expect(apply({}, 'note')).not.toThrow();
    expect(apply({ weight: { type: 'integer', default: 1 } })).not.toThrow();
    expect(check({ type: 'ApplyKind', written: { ...site, kind: 'other' } })).not.toThrow();
  });
});

it('names the fields and conditions of a bucket that its kind lacks', () => {
  const { declaration } = known.registry.kind('site');
  expect(findBucketFieldErrors(bucket, declaration)).toEqual([]);
  const wrong = { ...bucket, fields: ['cel', 'expiresAt'], where: { tier: 'silver' } };
  expect(findBucketFieldErrors(wrong, declaration)).toMatchObject([
    { field: 'fields', reason: expect.stringContaining('did you mean cell?') },
    { field: 'fields', reason: expect.stringContaining('names expiresAt') },
    { field: 'where.tier' },
  ]);
});
