import { describe, expect, it } from '@jest/globals';
import { fieldColumnSql } from '../../queries/field-sql.js';
import { parseKindDeclaration } from '../declaration-parser/parse-kind.js';
import {
  extendDefaultHistory,
  NO_REPLACED_DEFAULTS,
  UNKNOWN_DEFAULTS,
  withDefaultHistory,
} from './default-history.js';
import { extendFieldHistory, rememberedFieldNames, withFieldHistory } from './field-history.js';
import { computePastFields, presentPastRecord, uncertainDefaultsOf } from './past-record.js';

const site = (fields) =>
  parseKindDeclaration({ kind: 'site', about: 'Sites', key: ['name'], fields }, []);
const integer = (value, from?) => ({ type: 'integer', default: value, ...(from && { from }) });
const price = (value) => ({ price: integer(value) });
const required = { price: { type: 'integer' } };
const optional = { price: { type: 'integer', optional: true } };

/** Returns the last declaration of a kind that had each of these sets of fields. */
function after(versions, defaults = NO_REPLACED_DEFAULTS) {
  let changes = [] as any;
  for (const [at, fields] of versions.slice(1).entries()) {
    const [was, is] = [site(versions[at]), site(fields)];
    changes = extendFieldHistory(changes, versions[at], was, is);
    defaults = extendDefaultHistory(defaults, was, is, rememberedFieldNames(changes));
  }
  return withDefaultHistory(withFieldHistory(site(versions.at(-1)), changes), defaults);
}

describe('a version that lacks a field', () => {
  const labels = (value?) => ({ labels: { type: 'labels', ...(value && { default: value }) } });

  it.each([
    ['changed twice', [price(1), price(3), price(5)], { price: 1 }, []],
    ['was removed', [price(1), required], { price: 1 }, []],
    ['was 0', [price(0), price(5)], { price: 0 }, []],
    ['was the empty value', [labels(), labels({ a: 'b' })], { labels: {} }, []],
    ['came after the field', [optional, price(1), price(5)], { price: 1 }, []],
    ['belongs to a removed field', [price(1), price(3), {}, price(5)], { price: 5 }, []],
    ['gave way to optional', [price(1), optional], {}, [{ path: ['price'], formerDefault: 1 }]],
    [
      'returned after optional',
      [price(1), optional, price(5)],
      { price: 1 },
      [{ path: ['price'] }],
    ],
  ])('is presented if the default %s', (_how, versions, data, uncertain) => {
    expect(presentPastRecord(after(versions), {})).toEqual(data);
    expect(uncertainDefaultsOf(after(versions), {})).toEqual(uncertain);
    expect(uncertainDefaultsOf(after(versions), { price: 7, labels: {} })).toEqual([]);
  });

  const nested = (value) => {
    const item = { type: 'object', fields: price(value) };
    return {
      plan: { ...item, default: {} },
      extra: { ...item, optional: true },
      rules: { type: 'list', of: item },
      zones: { type: 'map', of: item },
    };
  };
  const stored = { rules: [{ price: 7 }, {}], zones: { eu: {} } };

  it('has the first defaults at every depth', () => {
    expect(presentPastRecord(after([nested(1), nested(5)]), stored)).toEqual({
      plan: { price: 1 },
      rules: [{ price: 7 }, { price: 1 }],
      zones: { eu: { price: 1 } },
    });
  });

  it('has uncertain defaults at every depth if the earlier declarations are unknown', () => {
    const kind = after([nested(5)], UNKNOWN_DEFAULTS);
    expect(presentPastRecord(kind, stored)).toMatchObject({ plan: { price: 5 } });
    const paths = uncertainDefaultsOf(kind, stored).map(({ path }) => path.join('.'));
    expect(paths).toEqual(['plan', 'rules.1.price', 'zones.eu.price']);
  });

  it('converts the first default of a renamed field', () => {
    const pair = { gb: integer(2, 'self.mb / 1024'), mb: integer(2048, 'self.gb * 1024') };
    const versions = [{ gb: integer(1) }, { gb: integer(2) }, pair];
    expect(computePastFields(after(versions), {})).toEqual({ gb: 1, mb: 1024 });
    const renamed = [...versions, { mb: integer(2048) }, { mb: integer(9) }];
    expect(presentPastRecord(after(renamed), {})).toEqual({ mb: 1024 });
    expect(presentPastRecord(after(renamed), { gb: 4 })).toEqual({ gb: 4, mb: 4096 });
    expect(uncertainDefaultsOf(after(renamed, UNKNOWN_DEFAULTS), { gb: 4 })).toEqual([]);
  });

  it('keeps the defaults that fit the limit, and reports the others as uncertain', () => {
    const texts = (letter) => {
      const field = { type: 'text', maxLength: 16_000, default: letter.repeat(12_000) };
      return { a: field, b: field, c: field };
    };
    const kind = after([texts('x'), texts('y')]);
    const values = Object.values(presentPastRecord(kind, {})) as string[];
    expect(values.map(([letter]) => letter)).toEqual(['x', 'x', 'y']);
    expect(uncertainDefaultsOf(kind, {})).toContainEqual({ path: ['c'] });
  });

  it('needs no other table in SQL', () => {
    const [known, unknown] = [after([price(1), price(5)]), site(price(5))].map((kind) =>
      fieldColumnSql(kind, 'price', 'bigint'),
    );
    expect(JSON.stringify(known)).toBe(JSON.stringify(unknown));
    expect(known.pastOverride?.()).toBe(fieldColumnSql(site(price(1)), 'price', 'bigint').past);
  });
});
