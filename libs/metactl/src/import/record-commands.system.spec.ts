import { expect, it } from '@jest/globals';
import { parseNewKindDeclaration } from '@metad/kinds/rules';
import { commandsToRecreateRecord } from './record-commands.js';

const check = (rule) => ({ checks: { c: { rule } } });

it.each([
  ['reads the enum', check("self.state == 'live' || self.size == 0"), {}, null],
  ['belongs to the enum', {}, check("self != 'new'"), null],
  ['restricts every change', check('self.size > oldSelf.size'), {}, null],
  ['reads another field', check('self.size > 0'), {}, ['new']],
])('walks through moves only if no check can object: one %s', (_title, ofKind, ofEnum, states) => {
  const state = { type: 'enum', values: ['new', 'live'], initial: ['new'], ...ofEnum };
  const fields = { state, size: { type: 'integer' } };
  const kind = parseNewKindDeclaration(
    { kind: 'disk', about: 'A disk', key: ['name'], fields, ...ofKind },
    [],
  );
  const { transitions } = commandsToRecreateRecord(kind, {
    data: { name: 'd', state: 'live', size: 1 },
  });
  expect(transitions && transitions.map(({ data }) => data['state'])).toEqual(states);
});
