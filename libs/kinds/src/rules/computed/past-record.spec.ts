import { describe, expect, it } from '@jest/globals';
import { parseKindDeclaration } from '../dynamic/read-kind.js';
import { computePastFields, presentPastRecord } from './past-record.js';

const volume = (fields, dropped?) =>
  parseKindDeclaration(
    { kind: 'volume', about: 'Volumes', key: ['name'], fields, ...(dropped && { dropped }) },
    [],
  );
const pair = {
  gb: { type: 'integer', default: 1, from: 'self.mb / 1024' },
  mb: { type: 'integer', default: 1024, from: 'self.gb * 1024' },
};
const zones = { type: 'list' };

describe('a past version', () => {
  it('shows the defaults of later fields, but not of computed ones', () => {
    expect(presentPastRecord(volume({ ...pair, zones }), { gb: 500 })).toEqual({
      gb: 500,
      zones: [],
    });
  });

  it('shows no default if it has a dropped field', () => {
    const kind = volume({ mb: { type: 'integer', default: 1024 }, zones }, ['gb']);
    expect(presentPastRecord(kind, { gb: 500 })).toEqual({ gb: 500 });
    expect(presentPastRecord(kind, { mb: 7 })).toEqual({ mb: 7, zones: [] });
  });

  it('gives a computed field only if its inputs are known', () => {
    const kind = volume(pair, ['tb']);
    expect(computePastFields(kind, { gb: 500 })).toEqual({ mb: 512_000 });
    expect(computePastFields(kind, { tb: 1, gb: 500 })).toEqual({ mb: 512_000 });
    expect(computePastFields(kind, { tb: 1 })).toBeUndefined();
    expect(computePastFields(kind, { gb: 2 ** 52 })).toBeUndefined();
  });
});
