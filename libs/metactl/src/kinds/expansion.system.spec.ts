import { expect, it } from '@jest/globals';
import {
  convertRecord,
  immutablePropertyErrors,
  parseNewKindDeclaration,
} from '@metad/kinds/rules';
import { expandDeclaration, findReplacements } from './expansion.js';

const versionOf = (fields, options = {}) => {
  const written = { kind: 'disk', about: 'A test', key: ['name'], fields, ...options };
  return { written, declaration: parseNewKindDeclaration(written, []) };
};
function expand(before, after) {
  const written = expandDeclaration(
    before,
    after,
    findReplacements(before.declaration, after.declaration),
  );
  const kind = parseNewKindDeclaration(written, []);
  expect(immutablePropertyErrors(before.declaration, kind)).toEqual([]);
  return kind;
}
const [text, integer] = [{ type: 'text' }, { type: 'integer' }];

it.each([
  [integer, text, 5, { xText: '5' }],
  [integer, { type: 'number' }, 5, { xNumber: 5 }],
  [text, { type: 'number' }, '1.5', { xNumber: 1.5 }],
  [text, { type: 'boolean' }, 'true', { xBoolean: true }],
  [text, { type: 'id' }, 'a', { xId: 'a' }],
  [text, { type: 'json' }, 'a', { xJson: 'a' }],
  [text, { type: 'time' }, '2027-01-01T00:00:00.123Z', { xTime: '2027-01-01T00:00:00.123Z' }],
  [text, { type: 'list' }, 'a', { xList: ['a'] }],
  [{ ...text, optional: true }, { type: 'list' }, undefined, { xList: [] }],
  [{ type: 'list', of: 'integer' }, { type: 'list' }, [1, 2], { xList: ['1', '2'] }],
])('converts %j to %j and back', (was, is, x, newer) => {
  const kind = expand(versionOf({ x: was }), versionOf({ x: is }));
  expect(convertRecord(kind, x === undefined ? {} : { x })).toEqual({ x, ...newer });
  expect(convertRecord(kind, newer)).toEqual({ x, ...newer });
});

it('keeps the constraints and indexes of a renamed field', () => {
  const named = (name) =>
    versionOf(
      { [name]: integer, free: { ...integer, remainderOf: name } },
      { uniqueInNamespace: [name], indexes: [name] },
    );
  expect(expand(named('x'), named('y'))).toMatchObject({
    uniqueInNamespace: [['x']],
    fields: { x: { index: true }, y: { index: true }, free: { remainderOf: 'x' } },
  });
});

it('does not guess among several renames of one type', () => {
  const [before, after] = [versionOf({ a: text, b: text }), versionOf({ c: text, d: text })];
  expect(findReplacements(before.declaration, after.declaration)).toEqual([]);
});

it('lets the commands use the newer field, and gives commandsOnly to both', () => {
  const commands = (set) => ({
    commands: {
      Grow: { require: { some: { rule: 'self.x == self.x' } }, set: { x: set }, event: 'Grown' },
    },
  });
  const kind = expand(
    versionOf({ x: integer }, commands('self.x + 1')),
    versionOf({ x: { ...text, commandsOnly: true } }, commands("self.x + 'self.x'")),
  );
  expect(kind.fields).toMatchObject({ x: { commandsOnly: true }, xText: { commandsOnly: true } });
  expect(kind.declaredCommands?.['Grow']).toMatchObject({
    require: { some: { rule: 'self.xText == self.xText' } },
    set: { xText: "self.xText + 'self.x'" },
  });
});
