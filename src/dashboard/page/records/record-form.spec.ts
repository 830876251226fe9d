import { describe, expect, it } from '@jest/globals';
import { commandDataJsonSchema, formatFieldValue } from '@metad/kinds';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { buildCommandForms } from './commands-of.js';
import { RecordForm } from './record-form.js';

const kind = parseKindDeclaration(
  {
    kind: 'pool',
    about: 'A test kind',
    key: ['name'],
    owner: true,
    ttl: 'optional',
    fields: {
      size: { type: 'number' },
      note: { type: 'text', optional: true },
      ports: { type: 'list', of: { type: 'integer' }, default: [80] },
      labels: { type: 'labels' },
      config: { type: 'json', optional: true },
      backup: { type: 'object', default: {}, fields: { days: { type: 'integer', default: 7 } } },
    },
  },
  [],
);
const schemas = Object.entries(kind.commands).map(([name, verb]) => [
  `${name}Data`,
  commandDataJsonSchema(kind, verb),
]);
const commands = buildCommandForms(kind, Object.fromEntries(schemas));
const data = {
  name: 'a',
  size: 1,
  note: 'n',
  ports: [1],
  labels: {},
  config: { kept: null },
  backup: { days: 1 },
  ttlMs: 9_000,
};
const stored = { version: 1, owner: 'w1', data };

const formOf = (verb, record = stored) =>
  new RecordForm(
    commands.find((one) => one.verb === verb),
    { kind, namespace: 'prod', record },
  );

function inputsOf(form, edits) {
  const inputs = new FormData();
  for (const field of form.command.fields)
    inputs.set(
      `data.${field.name}`,
      edits[field.name] ?? formatFieldValue(field, form.initialValueOf(field)),
    );
  return inputs;
}

describe('the form of a patch', () => {
  const read = (edits) => formOf('patch').read(inputsOf(formOf('patch'), edits));

  it.each([
    ['size', ' 1.50e3 ', 1_500],
    ['size', '0.1', 0.1],
    ['size', '9007199254740992', 2 ** 53],
    ['size', 'Infinity', 'Infinity'],
    ['size', '0x10', '0x10'],
    ['note', ' ', ' '],
    ['ports', '', []],
    ['config', '{"kept": null, "a:": "1e999 \\":"}', { 'a:': '1e999 ":' }],
    ['config', '"text"', 'text'],
  ])('sends %s, entered as %s', (name, text, value) => {
    const { request, faults } = read({ [name]: text });
    expect([request.data, faults]).toEqual([{ name: 'a', [name]: value }, []]);
  });

  it.each([
    ['size', '9007199254740993.0', 'cannot be stored exactly'],
    ['size', '1e-999', 'cannot be stored exactly'],
    ['size', ' ', 'must not be blank'],
    ['ports', '[-1e999]', 'cannot be stored exactly'],
    ['config', '{"a": {"b": null}}', 'cannot get null in b'],
    ['config', '{"a": 1, "a" : 2}', 'a name twice'],
    ['labels', 'a=1\na=2', 'a name twice'],
    ['backup', '{}', 'must have days'],
  ])('refuses %s, entered as %s', (name, text, reason) => {
    expect(read({ [name]: text }).faults).toEqual([
      { field: `data.${name}`, reason: expect.stringContaining(reason) },
    ]);
  });

  it('restores a value that the user enters again after a conflict', () => {
    const form = formOf('patch');
    form.rebase({ version: 2, data: { ...data, size: 3 } }, inputsOf(form, { size: '2' }));
    const { request } = form.read(inputsOf(form, { size: '1' }));
    expect([request.data, request.expect]).toEqual([{ name: 'a', size: 1 }, { version: 2 }]);
  });
});

it('does not undo a concurrent change with a field of a put that the user has not edited', () => {
  const form = formOf('put');
  form.rebase({ version: 2, data: { ...data, size: 3 } }, inputsOf(form, { note: 'mine' }));
  expect(form.read(inputsOf(form, { note: 'mine' })).request.data).toMatchObject({
    size: 3,
    note: 'mine',
  });
});

it('does not show the time to live of a record as that of its claim', () => {
  const form = formOf('claim');
  expect([...inputsOf(form, {}).values()]).toEqual(['a', 'w1', '']);
});
