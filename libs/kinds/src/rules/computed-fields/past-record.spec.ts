import { describe, expect, it } from '@jest/globals';
import { fieldColumnSql } from '../../queries/field-sql.js';
import { parseKindDeclaration } from '../declaration-parser/parse-kind.js';
import { extendFieldHistory, FIELD_HISTORY_LIMITS, withFieldHistory } from './field-history.js';
import { computePastFields, convertPastRecord, presentPastRecord } from './past-record.js';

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

  it('shows no default if it has a dropped field of which nothing is remembered', () => {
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

/** Returns the field history and the last declaration of a kind that had each of these sets of fields. */
function after(...versions) {
  let [history, dropped] = [[] as any, [] as string[]];
  let kind = volume(versions[0]);
  for (const [at, fields] of versions.slice(1).entries()) {
    dropped = [...dropped, ...Object.keys(versions[at])].filter((name) => !(name in fields));
    const next = volume(fields, dropped.length > 0 ? dropped : undefined);
    [history, kind] = [extendFieldHistory(history, versions[at], kind, next), next];
  }
  return { history, kind: withFieldHistory(kind, history) };
}
const past = (stored, ...versions) => presentPastRecord(after(...versions).kind, stored);

describe('a past version of a kind with a field history', () => {
  const [mb, kb] = [1024, 7].map((value) => ({ type: 'integer', default: value }));
  const second = { mb: { ...mb, from: 'self.kb / 1024' }, kb: { ...kb, from: 'self.mb * 1024' } };
  const optional = { type: 'integer', optional: true };
  const optionalPair = {
    gb: { ...optional, from: pair.gb.from },
    mb: { ...optional, from: pair.mb.from },
  };

  it('shows the renamed value, and the default of an unrelated field', () => {
    expect(past({ gb: 500 }, pair, { mb, zones })).toEqual({ gb: 500, mb: 512_000, zones: [] });
    expect(past({ gb: 1, mb: 5 }, pair, { mb })).toEqual({ gb: 1, mb: 5 });
  });

  it('shows all defaults if a field was dropped without a successor', () => {
    expect(past({ gb: 5 }, { gb: optional }, { mb, zones })).toEqual({
      gb: 5,
      mb: 1024,
      zones: [],
    });
  });

  it.each([
    ['one after the other', [pair, { mb }, second, { kb }]],
    ['without a pause', [pair, second, { kb }]],
  ])('is converted through two renames, %s', (_how, versions) => {
    expect(past({ gb: 2 }, ...versions)).toEqual({ gb: 2, kb: 2 * 1024 ** 2 });
    expect(past({ mb: 2 }, ...versions)).toEqual({ mb: 2, kb: 2048 });
  });

  it('leaves the fields that are still computed to `computed`', () => {
    const { kind } = after(pair, second);
    expect(presentPastRecord(kind, { gb: 2 })).toEqual({ gb: 2 });
    expect(computePastFields(kind, { gb: 2 })).toEqual({ mb: 2048, kb: 2 * 1024 ** 2 });
  });

  it('is converted if the pair ended before its older field was dropped', () => {
    expect(past({ gb: 2 }, pair, { gb: optional, mb }, { mb })).toEqual({ gb: 2, mb: 2048 });
  });

  it('converts the default that it had in the older field', () => {
    const zone = { type: 'text', default: 'a', from: 'self.zones[0]' };
    expect(past({}, { zone, zones: { ...zones, from: '[self.zone]' } }, { zones })).toEqual({
      zones: ['a'],
    });
  });

  it('shows the current default of the older field after a rollback', () => {
    expect(past({}, pair, { gb: { type: 'integer', default: 3 } })).toEqual({ gb: 3 });
  });

  it('gains an optional field only if it is certainly older than the end of the pair', () => {
    expect(past({ gb: 2 }, optionalPair, { mb: optional })).toEqual({ gb: 2, mb: 2048 });
    expect(past({}, pair, { mb: optional })).toEqual({});
    const apart = { gb: optional, mb: optional };
    expect(past({ gb: 2 }, optionalPair, apart)).toEqual({ gb: 2 });
    const { kind } = after(optionalPair, apart, { mb: optional });
    expect(convertPastRecord(kind, { gb: 2 }).lost).toEqual(['mb']);
  });

  it('lacks only the field whose expression fails', () => {
    const gb = 2 ** 52;
    expect(past({ gb }, pair, second, { kb, zones })).toEqual({ gb, zones: [] });
  });

  it('is not converted into a later field that reuses the name', () => {
    expect(past({ gb: 2 }, pair, { mb }, {}, { mb: zones })).toEqual({ gb: 2, mb: [] });
  });

  it('hides only the default of the renamed field in SQL, and needs no other table', () => {
    const { kind } = after(pair, { mb, zones });
    const sql = (declaration, name) => fieldColumnSql(declaration, name, 'json');
    expect(sql(kind, 'zones').pastCondition?.('r')).toBeNull();
    expect(sql(kind, 'mb').pastCondition?.('r')).toBe(
      "(NOT r -> 'mb' IS NULL OR r -> 'gb' IS NULL)",
    );
    expect(sql(kind, 'mb').past).toBe(sql(volume({ mb, zones }, ['gb']), 'mb').past);
  });

  it('shows no default once the rename has been forgotten', () => {
    const { changesMax } = FIELD_HISTORY_LIMITS;
    const later = Array.from({ length: changesMax + 1 }, (_, at) => ({ mb, [`f${at}`]: optional }));
    expect(past({ gb: 2 }, pair, ...later.slice(1))).toEqual({ gb: 2, mb: 2048 });
    expect(past({ gb: 2 }, pair, ...later)).toEqual({ gb: 2 });
  });

  it('forgets the oldest changes beyond the size limit', () => {
    const input = { type: 'text', maxLength: 16_000, default: 'x'.repeat(12_000) };
    const computing = { a: input, b: { type: 'integer', from: 'size(self.a)' } };
    const plain = { a: input, b: optional };
    const versions = [1, 2, 3].flatMap(() => [computing, plain]);
    expect(after(...versions).history).toHaveLength(2);
  });
});
