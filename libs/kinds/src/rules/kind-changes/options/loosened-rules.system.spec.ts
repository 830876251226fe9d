import { expect, it } from '@jest/globals';
import { immutablePropertyErrors, loosenedRules, parseNewKindDeclaration } from '../../index.js';

const integer = { type: 'integer' };
const text = { type: 'text' };
const phase = { type: 'enum', values: ['a', 'b'] };
const base = {
  about: 'A test',
  key: ['host', 'name'],
  parent: { kind: 'host', by: ['host'], required: true },
};
const capacity = { cpu: integer, free: { ...integer, remainderOf: 'cpu' } };
const host = parseNewKindDeclaration(
  { kind: 'host', about: 'A test', key: ['host'], fields: capacity },
  [],
);
const parse = (options) =>
  parseNewKindDeclaration({ kind: 'disk', ...base, fields: { x: text, y: text }, ...options }, [
    host,
  ]);
const loosened = (was, is) => loosenedRules(parse(was), parse(is)).map(({ field }) => field);
const x = (field, options = {}) => ({ fields: { x: { ...field, ...options } } });

it.each([
  ['fields.x.type', x(phase), x(text)],
  ['fields.x.values', x(phase, { values: ['a'] }), x(phase)],
  ['fields.x.initial', x(phase, { initial: ['a'] }), x(phase)],
  ['fields.x.moves', x(phase, { moves: { a: ['b'] } }), x(phase)],
  ['fields.x.min', x(integer, { min: 1 }), x(integer)],
  ['fields.x.max', x(integer, { max: 1 }), x(integer, { max: 2 })],
  ['fields.x.max', x({ type: 'map', of: text, max: 1 }), x({ type: 'map', of: text })],
  ['fields.x.of', x({ type: 'list' }), x({ type: 'list', of: text })],
  ['fields.x.optional', x(text), x(text, { optional: true })],
  ['fields.x.pattern', x(text, { pattern: 'a' }), x(text)],
  ['fields.x.minLength', x(text), x(text, { minLength: 0 })],
  ['fields.x.maxLength', x(text, { maxLength: 5 }), x(text)],
  ['fields.x.from', x(text, { from: 'self.name' }), x(text)],
  ['fields.x.consumes', x(integer, { min: 0, consumes: 'free' }), x(integer, { min: 0 })],
  ['fields.free.remainderOf', { fields: capacity }, { fields: { cpu: integer } }],
  [
    'fields.x.fields.x.immutable',
    x({ type: 'object' }, x(text, { immutable: true })),
    x({ type: 'object' }, x(text)),
  ],
  ['key.name', { fields: { name: { type: 'id', pattern: 'a' } } }, {}],
  ['parent', {}, { parent: { ...base.parent, required: false } }],
  ['unique', { unique: [['x']] }, { unique: [['x', 'y']] }],
  ['uniqueInNamespace', { uniqueInNamespace: ['x'] }, { unique: [['x']] }],
  ['ttl', { ttl: 'required' }, { ttl: 'optional' }],
  ['history', {}, { history: false }],
  ['reconciled', { reconciled: true }, {}],
  ['finalizers', { reconciled: true, finalizers: ['a'] }, { reconciled: true }],
  ['apiGroup', { apiGroup: 'example.org' }, {}],
])('names %s in one direction only', (path, strict, loose) => {
  expect(loosened(strict, loose)).toEqual([path]);
  expect(loosened(loose, strict)).toEqual([]);
  expect(loosened(strict, strict)).toEqual([]);
});

it('names only the rules that the end of a pair does not carry over', () => {
  const fixed = { ...text, immutable: true };
  const pair = { fields: { x: { ...fixed, from: 'self.y' }, y: { ...text, from: 'self.x' } } };
  expect(loosened(pair, { fields: { y: fixed }, dropped: ['x'] })).toEqual([]);
  expect(loosened(pair, { fields: { y: text }, dropped: ['x'] })).toEqual(['fields.x.immutable']);
});

const copies = { x: { ...integer, from: 'self.y' }, y: { ...integer, from: 'self.x' } };
const units = { x: { ...integer, from: 'self.y / 10' }, y: { ...integer, from: 'self.x * 10' } };

it.each([
  ['unique', (name) => ({ unique: [[name]] })],
  ['uniqueInNamespace', (name) => ({ uniqueInNamespace: [name] })],
  ['references', (name) => ({ references: [{ kind: 'slot', by: [name] }] })],
  ['checks.a', (name) => ({ checks: { a: { rule: `self.${name} > 1 && 'self.x' != ''` } } })],
  ['fields.free.remainderOf', (name) => ({ fields: { free: { ...integer, remainderOf: name } } })],
])('follows %s to the partner of its field', (path, ruleOn) => {
  const on = (name, fields) => {
    const rule = ruleOn(name);
    return { ...rule, fields: { ...fields, z: integer, ...rule.fields } };
  };
  const contracted = (name) => ({ ...on(name, { y: integer }), dropped: ['x'] });
  expect(loosened(on('x', copies), contracted('y'))).toEqual([]);
  expect(loosened(on('y', copies), { ...on('x', { x: integer }), dropped: ['y'] })).toEqual([]);
  expect(loosened(on('x', copies), on('y', copies))).toEqual([]);
  expect(loosened(on('x', copies), contracted('z'))).toEqual([path]);
  expect(loosened(on('x', copies), on('y', { x: integer, y: integer }))).toContain(path);
  expect(loosened(on('x', units), on('y', units))).toEqual([path]);
  expect(loosened(on('x', units), contracted('y'))).toEqual(path === 'checks.a' ? [path] : []);
});

it('follows consumes to the partner of its field', () => {
  const [x, y] = [copies.x, copies.y].map((field) => ({ ...field, min: 0 }));
  const was = { fields: { x: { ...x, consumes: 'free' }, y } };
  expect(loosened(was, { fields: { x, y: { ...y, consumes: 'free' } } })).toEqual([]);
  expect(loosened(was, { fields: { x, y } })).toEqual(['fields.x.consumes']);
});

it('lets a kind gain an API group, but not change it', () => {
  const [one, other] = [parse({ apiGroup: 'a.org' }), parse({ apiGroup: 'b.org' })];
  expect(immutablePropertyErrors(parse({}), one)).toEqual([]);
  expect(immutablePropertyErrors(one, other)).toMatchObject([{ field: 'apiGroup' }]);
});
