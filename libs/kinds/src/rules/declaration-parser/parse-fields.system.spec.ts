import { describe, expect, it } from '@jest/globals';
import type { MetadError } from '@metad/contract';
import { compileKinds } from '../../typescript/compiled-in-kinds.js';
import { fieldAtPath, filterableFields, indexedFields, valueAtPath } from '../../index.js';
import { declarationLevel } from './declaration-level.js';
import { parseNewKindDeclaration } from './parse-kind.js';

const kindWith = (fields: object, more: object = {}) => ({
  kind: 'certificate',
  about: 'Certificates',
  key: ['team', 'name'],
  fields,
  ...more,
});
const text = { type: 'text' };
const object = (fields: object, more: object = {}) => ({ type: 'object', fields, ...more });
const list = (of: unknown, more: object = {}) => ({ type: 'list', of, ...more });
const nested = (depth: number): object => (depth === 1 ? text : object({ a: nested(depth - 1) }));
const many = (count: number, field: (at: number) => object) =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`f${at}`, field(at)]));

function errorsOf(act: () => unknown): string {
  try {
    act();
  } catch (error) {
    const { faults } = (error as MetadError).details as { faults: Record<string, string>[] };
    return faults.map(({ field, reason }) => `${field} ${reason}`).join('\n');
  }
  return '';
}
const declarationErrors = (fields: object, more: object = {}) =>
  errorsOf(() => parseNewKindDeclaration(kindWith(fields, more), []));

describe('a declaration with nested fields', () => {
  const fields = {
    issuer: object({ name: text, kind: { type: 'text', default: 'Issuer', immutable: false } }),
    rules: list(object({ hosts: list({ type: 'text', pattern: '^[a-z.]+$' }) })),
    limits: { type: 'map', of: { type: 'integer' }, optional: true },
    not_after: { type: 'time', default: '2027-01-01T02:00:00+02:00' },
  };
  const indexes = ['issuer.name', ['issuer.kind', 'not_after']];
  const kind = parseNewKindDeclaration(
    kindWith(fields, { indexes, unique: [['issuer.name']] }),
    [],
  );

  it('is completed at every depth', () => {
    expect(kind.fields).toEqual({
      issuer: object({ name: { ...text, index: true }, kind: { ...text, default: 'Issuer' } }),
      rules: list(object({ hosts: list({ ...text, pattern: '^[a-z.]+$' }, { max: 64 }) }), {
        max: 64,
      }),
      limits: fields.limits,
      not_after: { type: 'time', default: '2027-01-01T00:00:00.000Z' },
    });
  });

  it('has paths that lead through objects only', () => {
    expect(indexedFields(kind)).toEqual(['team', 'issuer.name']);
    expect(filterableFields(kind)).toEqual(['team', 'issuer.name', 'issuer.kind', 'not_after']);
    for (const path of ['rules.hosts', 'issuer.toString', 'issuer.name.length', '']) {
      expect(fieldAtPath(kind, path)).toBeUndefined();
      expect(valueAtPath({ issuer: { name: 'a' }, rules: [{ hosts: [] }] }, path)).toBeUndefined();
    }
    expect(valueAtPath({ issuer: { name: 'a' } }, 'issuer.name')).toBe('a');
  });

  it('may be as deep as the limit', () => {
    expect(declarationErrors({ a: nested(20) })).toBe('');
    expect(declarationErrors({ a: nested(21) })).toContain('is nested deeper than 20 levels');
  });

  it.each<[string, object, object?]>([
    ['fields.a.of.fields.b.type must be id, text', { a: list(object({ b: { type: 'str' } })) }],
    ['fields.a.of must be text, id, integer or a field', { a: list('time') }],
    ['fields.a.of must be a field declaration', { a: { type: 'map', of: 'text' } }],
    ['fields.a.of ', { a: { type: 'map' } }],
    ['fields.a.fields is required', { a: { type: 'object' } }],
    ['fields.a.fields.b ', { a: object({ b: null }) }],
    ['fields.a.fields.b.maxlength is not a known', { a: object({ b: { ...text, maxlength: 1 } }) }],
    ['fields.a.fields.b-c must be 1 to 63 letters', { a: object({ 'b-c': text }) }],
    ['fields._a must be 1 to 30 letters', { _a: text }],
    ['fields.a.fields.valueOf valueOf is a reserved', { a: object({ valueOf: text }) }],
    ['fields must have at most 4096', many(16, () => object(many(256, () => text)))],
    ['fields.a.of.optional is not allowed', { a: list({ ...text, optional: true }) }],
    ['fields.a.of.default is not allowed', { a: list({ ...text, default: 'x' }) }],
    [
      'fields.a.of.fields.b.immutable is not',
      { a: list(object({ b: { ...text, immutable: true } })) },
    ],
    ['fields.a.of.moves is not allowed', { a: list({ type: 'enum', values: ['x'], moves: {} }) }],
    ['fields.a.min must not be greater than max', { a: list('text', { min: 65 }) }],
    ['fields.a.minLength must not be greater', { a: { ...text, minLength: 3, maxLength: 2 } }],
    ['fields.a.minLength must not be greater', { a: { ...text, minLength: 1_025 } }],
    [
      'fields.a.pattern is not a valid RE2 pattern',
      { a: { ...text, pattern: '(?=a)', default: 'a' } },
    ],
    ['fields.a.pattern compiles to', { a: { ...text, pattern: 'a{1000}'.repeat(6) } }],
    [
      'brings the patterns of the kind',
      many(30, (at) => ({ ...text, pattern: at + 'a{999}'.repeat(4) })),
    ],
    ['fields.a.default must not be null', { a: { type: 'json', default: null } }],
    ['fields.a.optional is not allowed with', { a: { ...text, default: 'x', optional: true } }],
    ['fields.a.default must match the pattern', { a: { ...text, pattern: '^a', default: 'b' } }],
    ['fields.a.default must be an RFC 3339 time', { a: { type: 'time', default: 'now' } }],
    [
      'fields.a.default [1].b is required',
      { a: list(object({ b: text }), { default: [{ b: 'x' }, {}] }) },
    ],
    ['fields.a.default must not exceed 4096', { a: { type: 'json', default: 'x'.repeat(5_000) } }],
    [
      'brings the defaults of the kind',
      many(9, () => ({ type: 'json', default: 'x'.repeat(4_000) })),
    ],
    ['fields.a.default would nest a record', { a: { type: 'json', default: nested(13) } }],
    [
      'fields.a.default must be one of the initial',
      { a: { type: 'enum', values: ['x', 'y'], initial: ['x'], default: 'y' } },
    ],
    ['fields.name.default is not allowed for a key', { name: { type: 'integer', default: 0 } }],
    ['indexes.0 there is no field a.c', { a: object({ b: text }) }, { indexes: ['a.c'] }],
    ['indexes.0 a is of type object', { a: object({ b: text }) }, { indexes: ['a'] }],
    ['indexes.0 a is of type list', { a: list(object({ b: text })) }, { indexes: ['a'] }],
    [
      'a is of type list; a path leads only',
      { a: list(object({ b: text })) },
      { indexes: ['a.b'] },
    ],
    ['unique.0 a.b is of type list', { a: object({ b: list('id') }) }, { unique: [['a.b']] }],
    ['fields.a_b a_b needs the SQL column a_b, which aB', { aB: text, a_b: text }],
    [
      'fields.a.fields.b a.b needs the SQL column a_b',
      { aB: text, a: object({ b: text }) },
      { indexes: ['a.b'] },
    ],
    ['fields.created_at created_at needs the SQL column', { created_at: text }],
    ['key.0 ttl_ms needs the SQL column', {}, { key: ['ttl_ms'] }],
    [
      'longer than 63',
      { a: object({ ['b'.repeat(62)]: text }) },
      { indexes: [`a.${'b'.repeat(62)}`] },
    ],
  ])('is rejected: %s', (...[error, fields, more]) => {
    expect(declarationErrors(fields, typeof more === 'object' ? more : {})).toContain(error);
  });
});

describe('the features of a declaration that need feature level 3', () => {
  it.each<[object, string | null]>([
    [{ a: { ...text, optional: false }, b: list('id', { max: 9 }), c: { type: 'labels' } }, null],
    [{ a_b: text }, 'fields.a_b'],
    [{ a: object({}) }, 'fields.a.type'],
    [{ a: { type: 'map', of: text } }, 'fields.a.type'],
    [{ a: list(text) }, 'fields.a.of'],
    [{ a: list('id', { min: 0 }) }, 'fields.a.min'],
    [{ a: list('id', { optional: false }) }, 'fields.a.optional'],
    [{ a: { type: 'labels', optional: true } }, 'fields.a.optional'],
    [{ a: { ...text, minLength: 1 } }, 'fields.a.minLength'],
    [{ a: { ...text, maxLength: 1 } }, 'fields.a.maxLength'],
    [{ a: { ...text, pattern: '' } }, 'fields.a.pattern'],
    [{ a: { type: 'boolean', default: false } }, 'fields.a.default'],
    [{ a: { type: 'integer', immutable: false } }, 'fields.a.immutable'],
    [{ a: { type: 'enum', values: Object.keys(many(65, () => text)) } }, 'fields.a.values'],
  ])('are found in %j', (fields, path) => {
    expect(declarationLevel(kindWith(fields))).toMatchObject(
      path === null ? { level: 1 } : { level: 3, path },
    );
  });

  it('include an underscore in the key', () => {
    expect(declarationLevel(kindWith({}, { key: ['a', 'b_c'] }))).toEqual({
      level: 3,
      path: 'key.1',
    });
  });
});

describe('a kind that is defined in TypeScript', () => {
  const broken = { a: object({ b: { ...text, pattern: '(' } }) };
  const compile = (kind: object, projections: object[] = []) =>
    errorsOf(() => compileKinds([kind as never], true, undefined, projections as never));
  const withCommand = (fields: object) =>
    kindWith({}, { rules: { version: 1, commands: { Renew: fields }, decide: () => null } });
  const withColumns = (columns: object) =>
    compile(kindWith({}), [
      { name: 'p', about: 'p', version: 1, of: ['certificate'], columns, from: () => [] },
    ]);

  it('has its fields, commands and projections checked alike', () => {
    const error = 'a.fields.b.pattern is not a valid RE2 pattern';
    expect(compile(kindWith(broken))).toContain(`fields.${error}`);
    expect(compile(withCommand(broken))).toContain(`fields.${error}`);
    expect(withColumns(broken)).toContain(`projections.p.columns.${error}`);
    expect(withColumns({ aB: text, a_b: text })).toContain('needs the SQL column a_b');
    expect(withColumns({ a: object({ b: text }) })).toBe('');
  });

  it('has no options without effect in commands and projections', () => {
    const fields = { a: { ...text, default: 'x' } };
    expect(compile(withCommand(fields))).toBe('');
    expect(withColumns(fields)).toContain('columns.a.default has no effect');
    const immutable = { a: { ...text, immutable: true } };
    expect(compile(withCommand(immutable))).toContain('fields.a.immutable has no effect');
  });
});
