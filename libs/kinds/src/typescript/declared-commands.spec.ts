import { expect, it } from '@jest/globals';
import { ActiveKinds } from '../rules/index.js';
import { compileKinds } from './compiled-in-kinds.js';

const disk = { kind: 'disk', about: 'A disk', key: ['name'] };
const fields = { size: { type: 'integer', commandsOnly: true } };
const commands = { Grow: { set: { size: 1 }, event: 'Grown' } };
const withRules = (rules) => ({ ...disk, rules: { version: 1, decide: () => null, ...rules } });

it.each([
  [{ ...disk, commands }, /kind disk: commands is possible only .* use rules\.commands/],
  [{ ...disk, fields }, /fields\.size\.commandsOnly is possible only in a kind that is applied/],
  [withRules({ commands: { Grow: fields } }), /command Grow: fields\.size\.commandsOnly/],
])('rejects the options of declared commands in a TypeScript kind: %#', (kind, message) => {
  expect(() => compileKinds([kind])).toThrow(message);
});

it.each([
  [{ commands: { Grow: {} } }, 'Grow'],
  [{ events: ['Grown'] }, 'Grown'],
  [{ commands: { Grown: {} } }, 'Grown'],
])('does not load a declared command whose name a TypeScript kind has: %j', (rules, name) => {
  const written = { kind: 'pool', about: 'A pool', key: ['name'], fields, commands };
  const applied = [{ kind: 'pool', written, since: 1, generation: 1 }];
  const kinds = ActiveKinds.only(compileKinds([withRules(rules)]).registry);
  expect(() => kinds.following({ generation: 1, applied })).toThrow(
    `needs the name ${name}, which kind disk already uses`,
  );
});
