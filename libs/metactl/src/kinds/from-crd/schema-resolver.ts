// Reduces `$ref`, `allOf`, `anyOf` and `oneOf` to a schema without these keywords, one level at a
// time. The result accepts every value that the original accepts, except where a loss is reported.
import { hasSameJsonContent } from '@metad/eventsourcing';
import { isObject } from '@metad/foundation';
import type { ReportLoss } from './draft.js';

export type Schema = Readonly<Record<string, unknown>>;

/** Maximum number of subschemas that one conversion visits. References can multiply a small file. */
const subschemasMax = 20_000;
/** Maximum length of a chain of references and combinations that describe a single value. */
const nestingMax = 100;

export class SchemaTooLargeError extends Error {}

/** Keywords that describe a value or hold definitions, and constrain nothing. */
const ANNOTATIONS =
  /^(title|description|examples?|externalDocs|deprecated|readOnly|writeOnly|definitions|id|\$(schema|id|defs|comment|anchor)|markdownDescription|x-kubernetes-map-type|x-(?!kubernetes-).*)$/;
export const isAnnotation = (keyword: string): boolean => ANNOTATIONS.test(keyword);

export const listAt = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);
export const objectAt = (value: unknown): Schema => (isObject(value) ? value : {});

const typeOfValue = (value: unknown): string => {
  if (value === null) return 'null';
  if (Array.isArray(value)) return 'array';
  return Number.isInteger(value) ? 'integer' : typeof value;
};

/** Returns the JSON types that a schema allows, or an empty list if the schema does not say. */
export function typesOf(schema: Schema): readonly string[] {
  const declared = [schema['type'] ?? []].flat().map(String);
  const types = new Set(declared.length > 0 ? declared : listAt(schema['enum']).map(typeOfValue));
  if (types.has('number')) types.delete('integer');
  if (types.size > 0) return [...types];
  if ('properties' in schema || isObject(schema['additionalProperties'])) return ['object'];
  return 'items' in schema ? ['array'] : [];
}

/** The state of resolving the schema of one value. */
interface Resolution {
  /** The targets of the references that lead to the value. Meeting one again is a cycle. */
  readonly ancestors: ReadonlySet<unknown>;
  /** Collects the targets of the references that the value's own schema follows. */
  readonly followed: Set<unknown>;
  readonly report: ReportLoss;
}

export class SchemaResolver {
  private visited = 0;

  /** `root` is the document to which references are relative. */
  constructor(private readonly root: unknown) {}

  resolve(input: unknown, resolution: Resolution, chain: readonly unknown[] = []): Schema {
    this.visited += 1;
    if (this.visited > subschemasMax || chain.length > nestingMax) throw new SchemaTooLargeError();
    if (!isObject(input)) {
      if (input !== true) resolution.report('The schema is not an object, so any value is allowed');
      return {};
    }
    const { $ref, allOf, anyOf, oneOf, const: constant, ...own } = input;
    const inner = (schema: unknown): Schema => this.resolve(schema, resolution, [...chain, input]);
    const parts = listAt(allOf).map(inner);
    if (constant !== undefined) parts.push({ enum: [constant] });
    if ($ref !== undefined) parts.push(inner(this.target($ref, resolution, [...chain, input])));
    let schema = parts.reduce((all, part) => intersect(all, part, resolution.report), own);
    for (const alternatives of [anyOf, oneOf].filter(Array.isArray)) {
      const union = unite(schema, alternatives.map(inner), resolution.report);
      schema = intersect(schema, union, resolution.report);
    }
    return schema;
  }

  /** Follows a reference. Returns the schema that allows any value if that is not possible. */
  private target(reference: unknown, resolution: Resolution, chain: readonly unknown[]): unknown {
    const target = typeof reference === 'string' ? this.lookUp(reference) : undefined;
    const detail = JSON.stringify(reference);
    if (target === undefined) {
      resolution.report('The reference does not point into this document and is ignored', detail);
      return true;
    }
    if (resolution.ancestors.has(target) || chain.includes(target)) {
      resolution.report('The reference is recursive and is not followed again', detail);
      return true;
    }
    resolution.followed.add(target);
    return target;
  }

  /** Evaluates a JSON Pointer (RFC 6901) in a URI fragment. */
  private lookUp(reference: string): unknown {
    const [document, fragment = ''] = reference.split('#');
    if (document !== '' && document !== objectAt(this.root)['$id']) return undefined;
    const [anchor, ...names] = decodeFragment(fragment).split('/');
    if (anchor !== '') return undefined;
    return names.reduce((value: unknown, escaped) => {
      const name = escaped.replaceAll('~1', '/').replaceAll('~0', '~');
      const exists = typeof value === 'object' && value !== null && Object.hasOwn(value, name);
      return exists ? (value as Schema)[name] : undefined;
    }, this.root);
  }
}

function decodeFragment(fragment: string): string {
  try {
    return decodeURIComponent(fragment);
  } catch {
    return fragment;
  }
}

/** Combines two schemas that must both hold. The annotations and the default of `first` win. */
function intersect(first: Schema, second: Schema, report: ReportLoss): Schema {
  const both = new Map(Object.entries(first));
  for (const [keyword, value] of Object.entries(second)) {
    if (!both.has(keyword)) both.set(keyword, value);
    else if (!isAnnotation(keyword) && !hasSameJsonContent(first[keyword], value)) {
      const combined = intersectKeyword(keyword, first[keyword], value);
      if (combined !== undefined) both.set(keyword, combined);
      else report('Only the first of several values of a keyword is checked', keyword);
    }
  }
  return Object.fromEntries(both);
}

/** Returns undefined if no single value of the keyword can express both values. */
function intersectKeyword(keyword: string, first: unknown, second: unknown): unknown {
  if (typeof first === 'number' && typeof second === 'number') {
    if (/^(min|exclusiveMin)/.test(keyword)) return Math.max(first, second);
    if (/^(max|exclusiveMax)/.test(keyword)) return Math.min(first, second);
  }
  switch (keyword) {
    case 'default':
      return first;
    case 'required':
    case 'x-kubernetes-validations':
      return [...listAt(first), ...listAt(second)];
    case 'items':
    case 'additionalProperties':
      return first === false || second === false ? false : { allOf: [first, second] };
    case 'properties':
      return combineProperties([first, second], 'allOf');
    case 'type': {
      const [left, right] = [first, second].map((type) =>
        [type].flat().flatMap((name) => (name === 'number' ? [name, 'integer'] : [name])),
      );
      return commonItems(left, right);
    }
    case 'enum':
      return commonItems(first, second);
    default:
      return undefined;
  }
}

function commonItems(first: unknown, second: unknown): readonly unknown[] | undefined {
  const others = new Set(listAt(second).map((item) => JSON.stringify(item)));
  const common = listAt(first).filter((item) => others.has(JSON.stringify(item)));
  return common.length > 0 ? common : undefined;
}

/** Merges `properties` objects. The schemas of a repeated property are joined with `keyword`. */
function combineProperties(all: readonly unknown[], keyword: 'allOf' | 'anyOf'): Schema {
  const byName = new Map<string, unknown[]>();
  for (const [name, schema] of all.flatMap((properties) => Object.entries(objectAt(properties)))) {
    const known = byName.get(name) ?? [];
    if (!hasSameJsonContent(known.at(-1) ?? null, schema)) known.push(schema);
    byName.set(name, known);
  }
  return Object.fromEntries(
    [...byName].map(([name, schemas]) => [
      name,
      schemas.length === 1 ? schemas[0] : { [keyword]: schemas },
    ]),
  );
}

/** Returns a schema that accepts the values of all alternatives. `base` holds in addition. */
function unite(base: Schema, all: readonly Schema[], report: ReportLoss): Schema {
  const alternatives = all.filter((schema) => typesOf(schema).join() !== 'null');
  const nullable = alternatives.length < all.length ? { nullable: true } : {};
  const [first = {}] = alternatives;
  if (alternatives.length <= 1) return { ...first, ...nullable };
  if (alternatives.every((schema) => Array.isArray(schema['enum']))) {
    return { enum: alternatives.flatMap((schema) => listAt(schema['enum'])), ...nullable };
  }
  const types = alternatives.map(typesOf);
  const type = types.some(({ length }) => length === 0) ? [] : [...new Set(types.flat())];
  // A value of several types is reported when it becomes a `json` field.
  if (typesOf({ type }).length > 1 && typesOf(base).length === 0) return { type, ...nullable };
  report('The choice between the alternatives of oneOf or anyOf is not checked');
  if (type.length === 0 && typesOf(base).length === 0) return nullable;
  const known = objectAt(base['properties']);
  const properties = Object.entries(
    combineProperties(
      alternatives.map((schema) => schema['properties']),
      'anyOf',
    ),
  ).filter(([name]) => !Object.hasOwn(known, name));
  const required = listAt(first['required']).filter((name) =>
    alternatives.every((schema) => listAt(schema['required']).includes(name)),
  );
  return {
    ...(type.length > 0 && { type }),
    ...(properties.length > 0 && { properties: Object.fromEntries(properties) }),
    ...(required.length > 0 && { required }),
    ...nullable,
  };
}
