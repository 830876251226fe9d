/**
 * All code that depends on Zod's `_zod` property.
 *
 * Zod has no option to stop at the first errors. It validates every element of a list and builds an
 * issue for each error. `withErrorLimit` changes the lists and maps of a schema so that they skip
 * their remaining elements once they have found as many errors as a reply can report. For a 1 MB
 * list of 500,000 invalid elements, `safeParse` then takes 35 ms of CPU time instead of 1.7 s
 * (Zod 4.3 on Node 24).
 *
 * A changed schema accepts the same values and reports the same first errors, which
 * error-limit.spec.ts checks. Its definition, from which the JSON Schema is generated, stays as it
 * is. A schema of an unknown shape causes a warning, and is left unchanged.
 */
import { isObject, warnOfUnknownShape } from '@metad/foundation';
import { MAX_FIELD_ERRORS } from './field-errors.js';

/** The value that Zod is validating, and the issues found in it so far. */
interface Payload {
  readonly value: unknown;
  readonly issues: { continue?: boolean | undefined }[];
}

type Parser = (payload: Payload, context: unknown) => Payload;

interface Schema {
  readonly _zod: {
    readonly def: Readonly<Record<string, unknown>> & {
      readonly shape?: Readonly<Record<string, unknown>>;
    };
    /** The values of each property by which a union tells its options apart. */
    readonly propValues?: Readonly<Record<string, unknown>>;
    readonly constr: new (definition: object) => Schema;
    /** Validates the type of a collection and its elements. */
    parse: Parser;
    /** Calls `parse` and then the refinements. It is `parse` itself if there are none. */
    run: Parser;
  };
}

/** For each type of collection, the properties of its definition that hold the entries' schemas. */
const ENTRY_SCHEMAS: Readonly<Record<string, readonly string[]>> = {
  array: ['element'],
  record: ['keyType', 'valueType'],
};

const limited = new WeakSet<object>();

/**
 * Makes every list and map in a Zod schema stop validating after `MAX_FIELD_ERRORS` errors. Changes
 * the schema in place on the first call, and returns it.
 */
export function withErrorLimit<Root extends object>(root: Root): Root {
  if (limited.has(root)) return root;
  limited.add(root);
  if (!isSchema(root)) {
    warnOfUnlimitedErrors();
    return root;
  }
  const { def } = root._zod;
  const parts = [...Object.values(def).flat(), ...Object.values(def.shape ?? {})];
  for (const part of parts) if (isSchema(part)) withErrorLimit(part);
  const entrySchemas = ENTRY_SCHEMAS[def['type'] as string];
  if (entrySchemas === undefined) return root;
  if ([root, ...entrySchemas.map((name) => def[name])].every(hasParsers))
    limitCollection(root, entrySchemas);
  else warnOfUnlimitedErrors();
  return root;
}

const isSchema = (value: unknown): value is Schema =>
  isObject(value) && isObject(value['_zod']) && isObject(value['_zod']['def']);

const hasParsers = (value: unknown): boolean =>
  isSchema(value) &&
  [value._zod.constr, value._zod.parse, value._zod.run].every((part) => typeof part === 'function');

const warnOfUnlimitedErrors = (): void =>
  warnOfUnknownShape(
    'Zod',
    'the parser of a schema',
    'validation does not stop at the first errors',
  );

/** Returns the values that the discriminator of a union may have, or null with a warning. */
export function discriminatorValuesOf(union: unknown, discriminator: string): unknown[] | null {
  const byProperty = isSchema(union) ? union._zod.propValues : undefined;
  const values = isObject(byProperty) ? byProperty[discriminator] : undefined;
  if (values instanceof Set) return [...(values as Set<unknown>)];
  warnOfUnknownShape('Zod', 'the options of a union', 'errors do not list the allowed values');
  return null;
}

/** Replaces a collection's parser with that of a copy whose entry schemas can be skipped. */
function limitCollection({ _zod: internals }: Schema, entrySchemas: readonly string[]): void {
  /** Issues of the collection that is being validated. Validation is synchronous. */
  let issues: Payload['issues'] = [];
  const isFull = (): boolean => issues.length >= MAX_FIELD_ERRORS;

  // The copy keeps the checks, because newer versions of Zod check a list's length in `parse`.
  const definition: Record<string, unknown> = { ...internals.def };
  for (const name of entrySchemas) {
    const entry = (definition[name] as Schema)._zod;
    const skippable = Object.create(entry) as Schema['_zod'];
    const run: Parser = (payload, context) => (isFull() ? payload : entry.run(payload, context));
    definition[name] = { _zod: Object.defineProperty(skippable, 'run', { value: run }) };
  }
  const copy = new internals.constr(definition)._zod;

  const parse: Parser = (payload, context) => {
    const outer = issues;
    issues = payload.issues;
    const result = copy.parse(payload, context);
    // Refinements must not see skipped entries, which may have any type. Zod skips the refinements
    // of a value, and of the values around it, after an issue that does not allow it to continue.
    const last = isFull() ? issues.at(-1) : undefined;
    if (last !== undefined) last.continue = false;
    issues = outer;
    return result;
  };
  if (internals.run === internals.parse) internals.run = parse;
  internals.parse = parse;
}
