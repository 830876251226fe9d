import {
  fieldDefaultValue,
  isOptionalField,
  keyFieldDeclaration,
  type CommandVerb,
  type FieldDeclaration,
  type KindDeclaration,
} from '../declaration.js';

export type JsonSchema = Readonly<Record<string, unknown>>;

const TEXT = { type: 'string' } as const;
const NAME = { type: 'string', minLength: 1 } as const;
const ID = { type: 'string', minLength: 1, pattern: '^[^/]*$' } as const;
const TIME = { type: 'string', format: 'date-time' } as const;
const WHOLE = { type: 'integer' } as const;

/**
 * JSON Schemas of the metadata that every record has: id, version, and creation and update times.
 */
const ALWAYS = { id: TEXT, version: WHOLE, createdAt: TIME, updatedAt: TIME };
const OWNED = { owner: TEXT, fence: WHOLE, ownedUntil: TIME };

/** JSON Schema of a kind's records as replies, watches and history show them. */
export function recordSchema(kind: KindDeclaration): JsonSchema {
  const { properties } = commandDataJsonSchema(kind, 'put');
  const always = Object.entries(kind.fields).flatMap(([name, field]) =>
    isOptionalField(field) && fieldDefaultValue(field) === null ? [] : [name],
  );
  const required = [...kind.key, ...always, ...(kind.ttl === true ? ['ttlMs'] : [])];
  return {
    type: 'object',
    description: kind.about,
    required: ['kind', 'namespace', ...Object.keys(ALWAYS), 'data'],
    properties: {
      kind: { type: 'string', enum: [kind.kind] },
      namespace: TEXT,
      ...ALWAYS,
      ...(kind.owner && OWNED),
      ...(kind.ttl && { expiresAt: TIME }),
      data: { type: 'object', required, properties },
    },
  };
}

type Properties = Readonly<Record<string, JsonSchema>>;

/**
 * Returns the JSON Schema of a command's data. Limits on byte length are left out, because JSON
 * Schema cannot express them.
 */
export function commandDataJsonSchema(
  kind: KindDeclaration,
  verb: Exclude<CommandVerb, 'rule'>,
): JsonSchema {
  const key = Object.fromEntries(
    kind.key.map((name) => [name, valueSchema(keyFieldDeclaration(kind, name), false)]),
  );
  const { properties, required } = takenBy(kind, verb);
  return {
    type: 'object',
    required: [...kind.key, ...required],
    properties: { ...key, ...properties },
    additionalProperties: false,
  };
}

function takenBy(
  kind: KindDeclaration,
  verb: Exclude<CommandVerb, 'rule'>,
): { readonly properties: Properties; readonly required: readonly string[] } {
  const owned = { ttlMs: orNone(WHOLE) };
  switch (verb) {
    case 'delete':
      return { properties: {}, required: [] };
    case 'claim':
      return { properties: { owner: NAME, ...owned }, required: ['owner'] };
    case 'transfer':
      return { properties: { from: NAME, to: NAME, ...owned }, required: ['from', 'to'] };
    case 'release':
      return { properties: { owner: NAME }, required: ['owner'] };
    default:
      return fieldsTakenBy(kind, verb);
  }
}

function fieldsTakenBy({ fields, ttl }: KindDeclaration, verb: 'put' | 'merge' | 'patch') {
  const changes = verb !== 'put';
  const properties = Object.entries(fields).map(([name, field]) => {
    const schema = fieldSchema(field, changes);
    return [name, changes && isOptionalField(field) ? orNone(schema) : schema] as const;
  });
  const stated = Object.keys(fields).filter((name) => !isOptionalField(fields[name] as never));
  const required = [...stated, ...(ttl === true ? ['ttlMs'] : [])];
  const lasting = ttl && { ttlMs: ttl === 'optional' && changes ? orNone(WHOLE) : WHOLE };
  return {
    properties: { ...Object.fromEntries(properties), ...lasting },
    required: verb === 'patch' ? [] : required,
  };
}

const orNone = (schema: JsonSchema): JsonSchema => ({ anyOf: [schema, { type: 'null' }] });

function fieldSchema(field: FieldDeclaration, changes: boolean): JsonSchema {
  const about = field.about === undefined ? {} : { description: field.about };
  return { ...valueSchema(field, changes), ...about };
}

function valueSchema(field: FieldDeclaration, changes: boolean): JsonSchema {
  switch (field.type) {
    case 'text':
      return NAME;
    case 'id':
      return ID;
    case 'time':
      return TIME;
    case 'boolean':
      return { type: 'boolean' };
    case 'integer':
    case 'number': {
      const { type, min, max } = field;
      return {
        type,
        ...(min !== undefined && { minimum: min }),
        ...(max !== undefined && { maximum: max }),
      };
    }
    case 'enum':
      return { type: 'string', enum: field.values };
    case 'labels':
      return { type: 'object', additionalProperties: changes ? orNone(TEXT) : TEXT };
    case 'list': {
      const { of = 'text', max } = field;
      const items = valueSchema(of === 'integer' ? { type: of } : { type: of }, changes);
      return { type: 'array', uniqueItems: true, maxItems: max, items };
    }
    case 'json':
      return {};
  }
}
