// SQL expressions that compute a field's column from a JSON document. They must give the same
// values as the cell functions in `table.ts`, including the defaults of absent fields.
import { isJsonEqual } from '@metad/eventsourcing';
import { canonicalJson } from '@metad/foundation';
import type { Column, ColumnType } from '@metad/projection';
import {
  columnNameForField,
  fieldDefaultValue,
  itemDeclaration,
  type FieldDeclaration,
  type KindDeclaration,
  type ObjectField,
} from '../index.js';
import { withFirstDefaults } from '../rules/computed-fields/default-history.js';
import { fieldHistoryOf } from '../rules/computed-fields/field-history.js';
import { mayReplaceField, presentPastRecord } from '../rules/computed-fields/past-record.js';
import { sourcesOf } from '../rules/computed-fields/recover-fields.js';
import { hasDefaults, withDefaults } from '../rules/field-values.js';

/** Two SQL expressions for one value: `json` has the type `json`, and `text` is its unquoted form. */
interface JsonValueSql {
  readonly json: string;
  readonly text: string;
}

/** Returns true if a field contains a field that has a default, at any depth. */
export function hasNestedDefaults(field: FieldDeclaration): boolean {
  if (field.type === 'object') return hasDefaults(field.fields);
  return (
    (field.type === 'list' || field.type === 'map') && hasNestedDefaults(itemDeclaration(field))
  );
}

type ColumnSql = Pick<Column, 'past' | 'pastCondition' | 'pastOverride' | 'derivedFrom'>;

/**
 * Returns the SQL that computes a field's column from a past version of a record, which the
 * `change` view holds as JSON. A table is rebuilt whenever `past` changes, so a changed default
 * causes a rebuild. For the same reason, the text of `past` must stay as released, with the current
 * defaults. The first defaults, about which nodes may know more or less, are in `pastOverride`.
 */
export function fieldColumnSql(kind: KindDeclaration, path: string, type: ColumnType): ColumnSql {
  const current = columnSqlUnder(kind, path, type);
  const first = withFirstDefaults(kind);
  if (first === kind) return current;
  const { past, pastCondition } = columnSqlUnder(first, path, type);
  return { ...current, pastCondition, pastOverride: () => past };
}

function columnSqlUnder(
  kind: KindDeclaration,
  path: string,
  type: ColumnType,
): ColumnSql & Required<Pick<Column, 'past' | 'pastCondition'>> {
  const [name = '', ...nested] = path.split('.');
  const field = Object.hasOwn(kind.fields, name) ? kind.fields[name] : undefined;
  const hasDefault = field !== undefined && fieldDefaultValue(field) !== null;
  const conditionOn = (record: string, text: string): string | null =>
    bothConditions(
      hasDefault && mayReplaceField(kind, name) ? defaultCondition(record, kind, name) : null,
      castCondition(text, type),
    );
  const isPlain = nested.length === 0 && field?.default === undefined;
  if (field === undefined || (isPlain && !hasNestedDefaults(field))) {
    const value = { json: `c.record -> '${name}'`, text: `(c.record ->> '${name}')` };
    return {
      past: castSql(value, type, field === undefined ? null : fieldDefaultValue(field)),
      pastCondition: (record) => conditionOn(record, `(${record} ->> '${name}')`),
    };
  }
  const valueIn = (topLevel: string): JsonValueSql => {
    const jsonb = nestedValueSql(field, orDefault(field, topLevel), nested);
    return { json: `(${jsonb})::json`, text: `(${jsonb} #>> '{}')` };
  };
  const pastValue = (record: string) => valueIn(`(${record} -> '${name}')::jsonb`);
  const column = columnNameForField(name);
  return {
    past: castSql(pastValue('c.record'), type),
    pastCondition: (record) => conditionOn(record, pastValue(record).text),
    ...(nested.length > 0 && {
      derivedFrom: { column, sql: guardedCastSql(valueIn(`"${column}"`), type) },
    }),
  };
}

/**
 * Returns an SQL condition that holds if a past version has the field, or if `presentPastRecord`
 * would give the field its default. In all other cases the value would have to be computed, which
 * SQL cannot do, so the column is null.
 */
function defaultCondition(record: string, kind: KindDeclaration, name: string): string | null {
  const { targets, untraced } = fieldHistoryOf(kind);
  const lacks = (field: string): string => `${record} -> '${field}' IS NULL`;
  const followsFromOtherDefaults =
    targets.includes(name) &&
    !isJsonEqual(presentPastRecord(kind, {})[name], withDefaults(kind.fields, {})[name]);
  if (followsFromOtherDefaults) return `(NOT ${lacks(name)})`;
  const sources = [...untraced, ...sourcesOf(kind, name)];
  if (sources.length === 0) return null;
  return `(NOT ${lacks(name)} OR ${sources.map(lacks).join(' AND ')})`;
}

const bothConditions = (one: string | null, other: string | null): string | null =>
  one === null || other === null ? (one ?? other) : `${one} AND ${other}`;

/**
 * Quotes a value as a `jsonb` literal. Apostrophes and dollar signs become JSON escapes, so that a
 * declared default can end neither the literal nor the dollar-quoted body of a function.
 */
const jsonbLiteral = (value: unknown): string =>
  `'${canonicalJson(value).replaceAll("'", '\\u0027').replaceAll('$', '\\u0024')}'::jsonb`;

function orDefault(field: FieldDeclaration, jsonb: string): string {
  const fallback = fieldDefaultValue(field);
  return fallback === null ? jsonb : `coalesce(${jsonb}, ${jsonbLiteral(fallback)})`;
}

/** Returns the `jsonb` expression for the value at a path below a field, with all its defaults. */
function nestedValueSql(
  field: FieldDeclaration,
  jsonb: string,
  [name, ...rest]: readonly string[],
): string {
  if (name === undefined) return withNestedDefaults(field, jsonb, 1);
  const child = (field as ObjectField).fields[name] as FieldDeclaration;
  const fallback = fieldDefaultValue(child);
  // The concatenation is null if the object is absent, and an absent object gets no defaults.
  const object = fallback === null ? jsonb : `(${jsonbLiteral({ [name]: fallback })} || ${jsonb})`;
  return nestedValueSql(child, `(${object} -> '${name}')`, rest);
}

/**
 * Returns a `jsonb` expression that fills in the defaults inside a value. A value of another JSON
 * type than the field declares is left unchanged. `depth` makes the aliases of subqueries distinct.
 */
function withNestedDefaults(field: FieldDeclaration, jsonb: string, depth: number): string {
  if (!hasNestedDefaults(field)) return jsonb;
  const [given, entry] = [`g${depth}.value`, `e${depth}`];
  const entries = `${entry}(name, value)`;
  const completed = (child: FieldDeclaration, value: string) =>
    withNestedDefaults(child, value, depth + 1);
  const objectOf = (value: string, from: string): string =>
    `(SELECT coalesce(jsonb_object_agg(${entry}.name, ${value}), '{}') FROM ${from})`;
  // `OFFSET 0` makes PostgreSQL evaluate the given value once instead of at every use.
  const where = (found: string, value: string): string =>
    `(SELECT CASE jsonb_typeof(${given}) WHEN '${found}' THEN ${value} ELSE ${given} END FROM (SELECT ${jsonb} AS value OFFSET 0) g${depth})`;
  switch (field.type) {
    case 'object': {
      const rows = Object.entries(field.fields)
        .filter(([, child]) => hasDefaults({ child }))
        .map(([name, child]) => {
          return `('${name}', ${completed(child, orDefault(child, `(${given} -> '${name}')`))})`;
        });
      const from = `(VALUES ${rows.join(', ')}) ${entries} WHERE ${entry}.value IS NOT NULL`;
      return where('object', `${given} || ${objectOf(`${entry}.value`, from)}`);
    }
    case 'map': {
      const value = completed(itemDeclaration(field), `${entry}.value`);
      return where('object', objectOf(value, `jsonb_each(${given}) ${entries}`));
    }
    case 'list': {
      const value = completed(itemDeclaration(field), `${entry}.value`);
      const items = `jsonb_array_elements(${given}) WITH ORDINALITY ${entry}(value, place)`;
      const list = `jsonb_agg(${value} ORDER BY ${entry}.place)`;
      return where('array', `(SELECT coalesce(${list}, '[]') FROM ${items})`);
    }
    default:
      return jsonb;
  }
}

/**
 * Returns the SQL expression that converts a JSON value to a column's type. `empty` is the empty
 * list or object that replaces an absent value, or null if an absent value stays null.
 */
function castSql({ json, text }: JsonValueSql, type: ColumnType, empty: unknown = null): string {
  const where = (found: string, cell: string): string =>
    `CASE json_typeof(${json}) WHEN '${found}' THEN ${cell} END`;
  switch (type) {
    case 'text':
      return where('string', text);
    case 'integer':
    case 'bigint':
    case 'number':
      return where('number', `${text}::numeric::${type === 'number' ? 'double precision' : type}`);
    case 'sum':
      return where('number', `${text}::numeric`);
    case 'boolean':
      return where('boolean', `${text}::boolean`);
    case 'timestamp':
      return `CASE WHEN ${text} ~ '^\\d{4}-\\d\\d-\\d\\dT' THEN ${text}::timestamptz END`;
    case 'json':
      return empty === null
        ? `(${json})::jsonb`
        : `coalesce((${json})::jsonb, '${canonicalJson(empty)}')`;
    case 'textArray': {
      const found = where('array', `ARRAY(SELECT json_array_elements_text(${json}))`);
      return empty === null ? found : `coalesce(${found}, '{}')`;
    }
  }
}

/**
 * Returns the SQL condition under which the casts in `castSql` cannot fail for the string `text`,
 * or null if they never fail. A past version of a record can hold any value in a field that was
 * later removed and added again with another type.
 */
function castCondition(text: string, type: ColumnType): string | null {
  if (type === 'bigint') return `${text} ~ '^-?[0-9]{1,16}$'`;
  if (type !== 'timestamp') return null;
  const date = '(?!0000)[0-9]{4}-(0[1-9]|1[0-2])-(0[1-9]|[12][0-9]|3[01])';
  const time = '([01][0-9]|2[0-3])(:[0-5][0-9]){2}[.][0-9]{3}';
  const lastDay = `(left(${text}, 8) || '01')::date + interval '1 month -1 day'`;
  return `CASE WHEN ${text} ~ '^${date}T${time}Z$'
    THEN substr(${text}, 9, 2)::integer <= extract(day FROM ${lastDay}) END`;
}

function guardedCastSql(value: JsonValueSql, type: ColumnType): string {
  const [condition, cast] = [castCondition(value.text, type), castSql(value, type)];
  return condition === null ? cast : `CASE WHEN ${condition} THEN ${cast} END`;
}
