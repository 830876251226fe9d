// Converts schemas to field declarations:
// - A string becomes `text` with both lengths and its pattern, or `time` with the format `date-time`.
//   The formats `uuid` and `byte` become patterns.
// - An `enum` or `const` of strings becomes `enum`, or `text` with a pattern if `enum` forbids a value.
// - Numbers and booleans keep their type and bounds, and an array becomes `list`.
// - An object with `properties` becomes `object`, and any other `map`. A property that is neither
//   required nor has a default is `optional`.
// - A local `$ref` and `allOf` give the combined schema. `oneOf` and `anyOf` of one type give that
//   type, with the properties of all alternatives.
// - The first sentence of `description`, up to 300 characters, becomes `about`.
import { DECLARATION_LIMITS } from '@metad/kinds/rules';
import { isObject } from '@metad/foundation';
import { checkOfRule, checkOfUniqueness } from './cel-rules.js';
import {
  childPath,
  type CheckedValue,
  type DraftCheck,
  type DraftField,
  type DraftKind,
  type Loss,
  type ReportLoss,
} from './draft.js';
import { isConvertedFormat, withFormatConversions } from './format-conversions.js';
import { omitExcessFields } from './repair.js';
import { Keywords } from './keywords.js';
import { isFieldNameAllowed } from './validation.js';
import { numericField, stringField } from './scalar-fields.js';
import {
  listAt,
  objectAt,
  SchemaResolver,
  SchemaTooLargeError,
  typesOf,
  type Schema,
} from './schema-resolver.js';

/** Where a value is located in a record. */
interface Position {
  readonly path: string;
  /** A top-level field has depth 1. Each object, list or map around a value adds 1. */
  readonly depth: number;
  /** The targets of the references that lead to the value. */
  readonly ancestors: ReadonlySet<unknown>;
  /** The value's field in the kind's previous declaration, if it had one. */
  readonly previous: DraftField | undefined;
}

const IMMUTABLE_RULE = /^\s*(self\s*==\s*oldSelf|oldSelf\s*==\s*self)\s*$/;
const aboutCharsMax = 300;

/** Shortens a description to its first sentence, which becomes the `about` of a field or kind. */
export function summaryOf(description: unknown): string | undefined {
  if (typeof description !== 'string') return undefined;
  const [paragraph = ''] = description.trim().split('\n\n', 1);
  const line = paragraph.replace(/[\s\p{Cc}\p{Cs}]+/gu, ' ').trim();
  const [sentence = ''] = line.split(/(?<=[.!?])(?<!e\.g\.|i\.e\.) (?=[A-Z])/, 1);
  const characters = [...sentence];
  if (characters.length <= aboutCharsMax) return sentence === '' ? undefined : sentence;
  return `${characters.slice(0, aboutCharsMax - 1).join('')}…`;
}

/** Converts the properties of an object schema to field declarations, and collects the losses. */
export class FieldConverter {
  readonly losses: Loss[] = [];
  readonly checkedValues: CheckedValue[] = [];
  /** The properties in the order of their conversion, each with the name of its field. */
  private readonly names: [property: string, field: string][] = [];
  private readonly formats = new Map<DraftField, string>();
  private readonly resolver: SchemaResolver;
  private fieldCount = 0;

  /** Objects, lists and maps at `depthMax` become `json` fields, unless `previous` types them. */
  constructor(
    private readonly document: Schema,
    private readonly depthMax: number,
    private readonly fieldCountMax: number,
    private readonly previous: DraftKind['fields'] = {},
  ) {
    this.resolver = new SchemaResolver(document);
  }

  /** Converts the top-level properties, except those in `ignored`. */
  convert(ignored: readonly string[]): { schema: Schema; fields: Record<string, DraftField> } {
    const previous = { type: 'object', fields: this.previous };
    const start = { path: '', depth: 0, previous, ancestors: new Set([this.document]) };
    const { schema, keywords, position } = this.open(this.document, start);
    for (const keyword of ['type', 'x-kubernetes-embedded-resource']) keywords.take(keyword);
    const rules = listAt(keywords.take('x-kubernetes-validations'));
    if (keywords.take('x-kubernetes-preserve-unknown-fields') === true) {
      keywords.report('Properties that the schema does not name are rejected');
    }
    const fields = this.fieldsOf(keywords, position, ignored);
    keywords.reportRemaining();
    const checks = this.checksOf(
      rules,
      { type: 'object', fields },
      0,
      ignored.includes('metadata'),
    );
    this.checkedValues.unshift({ field: null, path: '', checks });
    return { schema, fields };
  }

  /** `firstName` is the position in `names` of the first property inside the rules' value. */
  private checksOf(
    rules: readonly unknown[],
    self: DraftField,
    firstName: number,
    isResource = false,
  ): DraftCheck[] {
    return rules.map((rule, at) => {
      const check = checkOfRule(rule, `rule-${at + 1}`, this.names.slice(firstName), isResource);
      return withFormatConversions(check, self, this.formats);
    });
  }

  private open(input: unknown, { path, depth, ancestors, previous }: Position) {
    const report: ReportLoss = (reason, detail) =>
      void this.losses.push({ reason, path, ...(detail !== undefined && { detail }) });
    const followed = new Set<unknown>();
    const schema = this.resolver.resolve(input, { ancestors, followed, report });
    const position = { path, depth, previous, ancestors: new Set([...ancestors, ...followed]) };
    return { schema, keywords: new Keywords(schema, report), position };
  }

  /** Converts the schema of one value. `isRequired` is null for a list's items or a map's values. */
  private field(input: unknown, at: Position, isRequired: boolean | null): DraftField {
    this.fieldCount += 1;
    if (this.fieldCount > this.fieldCountMax) throw new SchemaTooLargeError();
    const { schema, keywords, position } = this.open(input, at);
    const types = typesOf(schema);
    keywords.take('type');
    const isNullable = keywords.take('nullable') === true || types.includes('null');
    let defaultValue: unknown = keywords.take('default') ?? null;
    const rules = listAt(keywords.take('x-kubernetes-validations'));
    const firstName = this.names.length;
    const format = keywords.peek('format');
    const field = this.typedField(
      types.filter((type) => type !== 'null'),
      keywords,
      position,
    );
    const uniqueKeys = field.type === 'list' ? takeUniqueKeys(keywords) : null;
    keywords.reportRemaining();
    if (hasInexactNumber(defaultValue)) {
      keywords.report('The default is omitted, because it has an integer beyond 2^53 - 1');
      defaultValue = null;
    }
    if (isNullable && field.type !== 'json') keywords.report('Null is rejected; omit the value');
    if (defaultValue !== null && isRequired === null) {
      keywords.report('The default of an item is not applied', JSON.stringify(defaultValue));
    } else if (defaultValue !== null) field['default'] = defaultValue;
    else if (isRequired === false || (isRequired === true && isNullable)) field['optional'] = true;
    if (rules.some(isImmutableRule)) field['immutable'] = true;
    const about =
      isRequired === null ? undefined : summaryOf(schema['description'] ?? schema['title']);
    // The nested declarations come last, so that a reader finds the options next to the type.
    const { of, fields, ...options } = field;
    const declared = {
      ...options,
      ...(about !== undefined && { about }),
      ...(of && { of }),
      ...(fields && { fields }),
    };
    if (['text', 'enum'].includes(field.type) && isConvertedFormat(format))
      this.formats.set(declared, format);
    const checks = this.checksOf(
      rules.filter((rule) => !isImmutableRule(rule)),
      declared,
      firstName,
    );
    if (uniqueKeys && of)
      checks.push(checkOfUniqueness(uniqueKeys, of, this.names.slice(firstName)));
    this.checkedValues.push({ field: declared, path: at.path, checks });
    return declared;
  }

  private typedField(types: readonly string[], keywords: Keywords, at: Position): DraftField {
    const keepsUnknown = keywords.take('x-kubernetes-preserve-unknown-fields') === true;
    if (keywords.peek('x-kubernetes-int-or-string') === true) {
      return unchecked(keywords, 'it has several types', 'integer or string');
    }
    if (types.length > 1) return unchecked(keywords, 'it has several types', types.join(' or '));
    const [type] = types;
    if (at.previous?.type === 'json' && type !== undefined)
      return unchecked(keywords, 'it is json in the previous declaration');
    switch (type) {
      case undefined:
        return { type: 'json' };
      case 'string':
        return stringField(keywords, at.previous);
      case 'integer':
      case 'number':
        return numericField(type, keywords);
      case 'boolean':
        return { type };
      case 'array':
      case 'object':
        if (at.depth >= this.depthMax && at.previous === undefined) {
          return unchecked(keywords, 'the declaration would be too deep or too large');
        }
        return type === 'array' ? this.list(keywords, at) : this.object(keywords, at, keepsUnknown);
      default:
        return unchecked(keywords, 'its type is unknown', type);
    }
  }

  private list(keywords: Keywords, at: Position): DraftField {
    const items = keywords.take('items') ?? true;
    if (Array.isArray(items) || keywords.peek('prefixItems') !== undefined) {
      return unchecked(keywords, 'it is a tuple');
    }
    const min = keywords.takeNumber('minItems') ?? 0;
    return {
      type: 'list',
      ...(min > 0 && { min }),
      max: takeSize(keywords, 'maxItems'),
      of: this.field(items, inside(at, `${at.path}[]`, at.previous?.of), null),
    };
  }

  private object(keywords: Keywords, at: Position, keepsUnknown: boolean): DraftField {
    const count = Object.keys(objectAt(keywords.peek('properties'))).length;
    if (keywords.peek('x-kubernetes-embedded-resource') === true) {
      return unchecked(keywords, 'it is an embedded resource');
    }
    if (count > 0 && at.previous?.type === 'map' && at.previous.of?.type === 'json') {
      unchecked(keywords, 'it is a map of json in the previous declaration');
      return { type: 'map', max: DECLARATION_LIMITS.listMax, of: { type: 'json' } };
    }
    if (count > 0 && at.previous?.type === 'object') {
      if (keepsUnknown) keywords.report('Properties that the schema does not name are rejected');
      const fields = this.fieldsOf(keywords, at);
      this.losses.push(...omitExcessFields(fields, at.path, at.previous.fields));
      return { type: 'object', fields };
    }
    if (count > DECLARATION_LIMITS.objectFieldsMax) {
      return unchecked(keywords, 'it has too many properties', String(count));
    }
    if (count > 0 && keepsUnknown) return unchecked(keywords, 'it preserves unknown fields');
    if (count > 0) return { type: 'object', fields: this.fieldsOf(keywords, at) };
    keywords.take('properties');
    const additional = keywords.take('additionalProperties') ?? true;
    const patterns = Object.values(objectAt(keywords.take('patternProperties')));
    if (patterns.length > 0) keywords.report('The patterns of property names are not checked');
    const schemas = additional === false ? patterns : [...patterns, additional];
    if (schemas.length === 0) return unchecked(keywords, 'it is an object without properties');
    return {
      type: 'map',
      max: takeSize(keywords, 'maxProperties'),
      of: this.field({ anyOf: schemas }, inside(at, `${at.path}.*`, at.previous?.of), null),
    };
  }

  private fieldsOf(
    keywords: Keywords,
    at: Position,
    ignored: readonly string[] = [],
  ): Record<string, DraftField> {
    const properties = objectAt(keywords.take('properties'));
    const required = listAt(keywords.take('required'));
    const additional = keywords.take('additionalProperties');
    if (additional === true || isObject(additional)) {
      keywords.report('Properties that the schema does not name are rejected');
    }
    const taken = new Set(Object.keys(properties));
    const fields: Record<string, DraftField> = {};
    for (const [property, schema] of Object.entries(properties)) {
      if (schema === false || ignored.includes(property)) continue;
      const name = fieldNameFor(property, at.depth === 0, taken);
      taken.add(name);
      this.names.push([property, name]);
      const path = childPath(at.path, name);
      if (name !== property) {
        const detail = `was ${JSON.stringify(property)}`;
        this.losses.push({
          reason: 'The field is renamed, because its name is reserved or invalid',
          path,
          detail,
        });
      }
      fields[name] = this.field(
        schema,
        inside(at, path, at.previous?.fields?.[name]),
        required.includes(property),
      );
    }
    return fields;
  }
}

const inside = (at: Position, path: string, previous: DraftField | undefined): Position => ({
  ...at,
  path,
  previous,
  depth: at.depth + 1,
});

/** Returns true if a value contains a number that may have been rounded when the file was read. */
const hasInexactNumber = (value: unknown): boolean =>
  typeof value === 'object' && value !== null
    ? Object.values(value).some(hasInexactNumber)
    : typeof value === 'number' && !(Math.abs(value) <= Number.MAX_SAFE_INTEGER);

function unchecked(keywords: Keywords, cause: string, detail?: string): DraftField {
  keywords.discardRemaining();
  keywords.report(`The value is unchecked json, because ${cause}`, detail);
  return { type: 'json' };
}

const isImmutableRule = (validation: unknown): boolean =>
  IMMUTABLE_RULE.test(String(objectAt(validation)['rule']));

/**
 * Consumes the keywords that make a list's items unique, and returns the properties in which the
 * items must differ. The result is empty if whole items must differ, and null if items may repeat.
 */
function takeUniqueKeys(keywords: Keywords): string[] | null {
  const listType = keywords.take('x-kubernetes-list-type');
  const keys = listAt(keywords.take('x-kubernetes-list-map-keys')).map(String);
  const isUnique =
    keywords.take('uniqueItems') === true || listType === 'set' || listType === 'map';
  return isUnique ? keys : null;
}

/** Takes the maximum size of a list or map, which a declaration must always limit. */
function takeSize(keywords: Keywords, keyword: string): number {
  const { listMax } = DECLARATION_LIMITS;
  const size = keywords.takeNumber(keyword) ?? Infinity;
  if (size > listMax) keywords.report(`The list or map is limited to ${listMax} items`);
  return Math.min(size, listMax);
}

/** Number of characters kept from a name that is too long, which leaves room for a suffix. */
const nameStemMax = { topLevel: 22, nested: 55 };

/** Returns the property's name if a field may have it, and otherwise a similar, unused name. */
export function fieldNameFor(
  property: string,
  isTopLevel: boolean,
  taken: ReadonlySet<string>,
): string {
  if (isFieldNameAllowed(property, isTopLevel)) return property;
  const stem = property
    .normalize('NFKD')
    .replace(/\p{M}/gu, '')
    .replace(/[^a-zA-Z0-9]+([a-zA-Z0-9]?)/g, (_all, next: string) => next.toUpperCase())
    .replace(/^[A-Z]+/, (capitals) => capitals.toLowerCase())
    .replace(/^(?![a-z])/, 'field')
    .slice(0, isTopLevel ? nameStemMax.topLevel : nameStemMax.nested);
  const base = isFieldNameAllowed(stem, isTopLevel) ? stem : `${stem}Value`;
  let name = base;
  for (let number = 2; taken.has(name); number += 1) name = `${base}${number}`;
  return name;
}
