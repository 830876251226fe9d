import { expect, it } from '@jest/globals';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { applicableCommandForms, buildCommandForms } from './commands-of.js';
import { describeOutcome } from './send-record-command.js';

const pool = parseKindDeclaration(
  {
    kind: 'pool',
    about: 'A test kind',
    key: ['name'],
    reconciled: true,
    finalizers: ['dns'],
    fields: {
      size: { type: 'integer' },
      status: { type: 'object', optional: true, fields: { phase: { type: 'text' } } },
    },
    commands: {
      Open: { effect: 'create', set: { size: 0 }, event: 'Opened' },
      Resize: { input: { to: { type: 'integer' } }, set: { size: 'input.to' }, event: 'Resized' },
      Drain: { set: { 'status.phase': "'drained'" }, event: 'Drained' },
      Close: { effect: 'delete', event: 'Closed' },
    },
  },
  [],
);
const forms = buildCommandForms(pool, {});
const deleting = { data: { deletingAt: '2027-01-01T00:00:00.000Z', finalizers: ['dns'] } };

it.each([
  ['no record', null, ['Open']],
  ['a record', { data: {} }, ['Resize', 'Drain', 'Close']],
  ['a record that is being deleted', deleting, ['Drain']],
])('offers the declared commands that apply to %s', (_what, record, commands) => {
  expect(applicableCommandForms(pool, forms, record).map((form) => form.command)).toEqual(commands);
});

it('does not report a declared deletion as done while it waits', () => {
  expect(describeOutcome(pool, forms.at(-1), { outcome: 'applied', record: deleting })).toBe(
    'Close – the deletion waits for dns',
  );
});
