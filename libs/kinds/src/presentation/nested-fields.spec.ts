import { describe, expect, it } from '@jest/globals';
import { z } from 'zod';
import {
  commandDataJsonSchema,
  fieldValueToSend,
  formatFieldValue,
  formFieldsFromSchema,
  recordSchema,
  type FormField,
} from '../index.js';
import { parseKindDeclaration } from '../rules/declaration-parser/parse-kind.js';

const host = { type: 'text', pattern: '^[a-z.]+$', maxLength: 8 };
const kind = parseKindDeclaration(
  {
    kind: 'gate',
    about: 'Gates',
    key: ['name'],
    fields: {
      issuer: {
        type: 'object',
        fields: { name: { type: 'text' }, group: { type: 'text', default: 'own' } },
      },
      rules: { type: 'list', of: { type: 'object', fields: { host } } },
      limits: { type: 'map', of: { type: 'integer' }, optional: true },
      pem: { type: 'text', minLength: 0, maxLength: 9_000, default: 'none' },
      code: { type: 'text', pattern: '(?i)^[[:alpha:]]+$', optional: true },
    },
  },
  [],
);

describe('the JSON Schema of nested fields', () => {
  const issuer = { name: 'ca' };

  it.each<['put' | 'patch', object, boolean]>([
    ['put', { issuer, rules: [{ host: 'a' }, { host: 'a' }], pem: '', code: 'Ab' }, true],
    ['put', { issuer: {} }, false],
    ['put', { issuer: { ...issuer, colour: 'red' } }, false],
    ['put', { issuer, rules: [{ host: 'A' }] }, false],
    ['put', { issuer, rules: [{ host: 'too.long.a' }] }, false],
    ['put', { issuer, limits: { cpu: null } }, false],
    ['patch', { issuer: { group: null }, limits: { cpu: null } }, true],
    ['patch', { issuer: { name: null } }, false],
    ['patch', { rules: [{}] }, false],
  ])('of a %s judges %j as %s', (verb, data, isValid) => {
    const schema = z.fromJSONSchema({ ...commandDataJsonSchema(kind, verb) });
    expect(schema.safeParse({ name: 'a', ...data }).success).toBe(isValid);
  });

  it('of a record requires the fields that have a default', () => {
    const data = {
      required: ['name', 'issuer', 'rules', 'pem'],
      properties: { issuer: { required: ['name', 'group'] } },
    };
    expect(recordSchema(kind)).toMatchObject({ properties: { data } });
  });
});

describe('a form with nested fields', () => {
  const fields = formFieldsFromSchema(commandDataJsonSchema(kind, 'patch'));
  const named = (name: string) => fields.find((field) => field.name === name) as FormField;

  it('edits structured values as JSON, and long strings on several lines', () => {
    expect(fields.map(({ type }) => type)).toEqual([
      'text',
      'json',
      'json',
      'json',
      'text',
      'text',
    ]);
    expect(named('pem')).toMatchObject({ isMultiline: true, mayBeEmpty: true });
  });

  it('removes the members that the user has deleted', () => {
    const before = formatFieldValue(named('limits'), { cpu: 1, gpu: 2, disk: 3 });
    const sent = fieldValueToSend(named('limits'), 'patch', before, '{"cpu":1,"gpu":4}');
    expect(sent).toEqual({ gpu: 4, disk: null });
  });
});
