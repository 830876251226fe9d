import { z } from 'zod';
import type { KindDeclaration } from '../../index.js';
import { nonEmptyTextSchema } from '../../rules/fields.js';
import {
  defineDelegatingListQuery,
  defineListQuery,
  type QueryDefinition,
} from '../query-definition.js';
import {
  addValidationIssues,
  recordFilterSqlConditions,
  findKindDeclaration,
  listQueryForKind,
  validateRecordFilterParams,
  recordFilterParamSchemas,
  recordSelectionOf,
  type RecordFilterParams,
} from './browse.js';
import { queriesForKind } from '../coded-queries.js';

type Kinds = readonly KindDeclaration[];

const countedOf = (kinds: Kinds, kind: string) =>
  queriesForKind(findKindDeclaration(kinds, kind)).counted;
const none = (): string => '';

interface CountParams extends RecordFilterParams {
  readonly field: string;
}

const whereClause = (conditions: readonly string[]): string =>
  conditions.length > 0 ? `WHERE ${conditions.join(' AND ')}` : '';

/** Builds the `CountBy` query, which counts records per namespace and value of one field. */
export const buildCountByFieldQuery = (kinds: Kinds): QueryDefinition =>
  defineDelegatingListQuery<CountParams>({
    name: 'CountBy',
    params: z
      .strictObject({
        ...recordFilterParamSchemas(kinds),
        field: nonEmptyTextSchema.meta({ example: 'namespace' }),
      })
      .superRefine((given, context) => {
        const { kind, field } = given;
        addValidationIssues(context, validateRecordFilterParams(kinds, given));
        const known = Object.keys(countedOf(kinds, kind).fields);
        if (known.includes(field)) return;
        const reason = `cannot be used to group ${kind} records, which needs an index on a scalar field other than a time; use one of: ${known.join(', ')}`;
        addValidationIssues(context, [{ field: 'field', reason }]);
      }),
    choose: ({ kind, field }) => {
      const { view, fields } = countedOf(kinds, kind);
      const column = `"${fields[field]}"`;
      const declaration = findKindDeclaration(kinds, kind);
      return defineListQuery<CountParams>({
        name: 'CountBy',
        params: z.never(),
        projection: view,
        dependsOn: (selection) => recordSelectionOf(declaration, selection),
        // The prefix `=` distinguishes an empty string from a missing field, which sorts first.
        from: (
          selection,
          bind,
        ) => `(SELECT namespace, coalesce('=' || ${column}::text, '') AS value,
          count(*)::integer AS count FROM "${view}"
          ${whereClause(recordFilterSqlConditions(declaration, selection, bind))}
          GROUP BY namespace, ${column}) c`,
        columns: 'namespace, value, count',
        order: ['namespace', 'value'],
        // The cursors of release 0.2 hold the value without the prefix.
        upgradeCursor: (keys) => keys.with(1, String(keys[1]).replace(/^[^=]/, '=$&')),
        filters: { kind: none, field: none, id: none, where: none, selector: none, awaits: none },
        toItem: ({ namespace, value, count }) => ({
          namespace,
          value: value === '' ? null : (value as string).slice(1),
          count,
        }),
      });
    },
  });

/**
 * Maximum number of fields whose values one `Facets` query counts. The query groups by each of
 * these fields, and PostgreSQL's `GROUPING` supports at most 31 columns.
 */
const facetsMax = 24;
const valuesMax = 10;
/** Maximum number of rows that a facet query counts, so that it never scans a huge table. */
const rowsMax = 250_000;

/**
 * Builds the `Facets` query, which returns the most frequent values of each field among the
 * selected records, with their counts. One extra result item has no field name and holds the total
 * number of records. `orMore` is set if the query stopped counting at its row limit.
 */
export const buildFacetCountsQuery = (kinds: Kinds): QueryDefinition =>
  defineDelegatingListQuery<RecordFilterParams>({
    name: 'Facets',
    params: z
      .strictObject(recordFilterParamSchemas(kinds))
      .superRefine((given, context) =>
        addValidationIssues(context, validateRecordFilterParams(kinds, given)),
      ),
    choose: ({ kind }, namespace) => facetsOf(findKindDeclaration(kinds, kind), namespace),
  });

function facetsOf(kind: KindDeclaration, namespace: string) {
  const { view, fields } = queriesForKind(kind).counted;
  // Count the values of a field only if the kind's list query can filter by that field.
  const known = new Set(['namespace', ...Object.keys(listQueryForKind(kind).filters)]);
  const counted = Object.entries(fields)
    .filter(([field]) => known.has(field))
    .slice(0, facetsMax);
  const columns = counted.map(([, column]) => `"${column}"`);
  const all = 2 ** counted.length - 1;
  // `GROUPING` sets a bit for each column not grouped by. The first column has the highest bit.
  const names = counted.map(([field], at) => {
    return `WHEN ${all - 2 ** (counted.length - 1 - at)} THEN '${field}'`;
  });
  return defineListQuery<RecordFilterParams>({
    name: 'Facets',
    params: z.never(),
    projection: view,
    dependsOn: (selection) => recordSelectionOf(kind, selection),
    from: (selection, bind) => {
      const conditions = recordFilterSqlConditions(kind, selection, bind);
      if (namespace !== '_all') conditions.push(`namespace = ${bind(namespace)}`);
      const where = whereClause(conditions);
      return `(SELECT ${bind(namespace)}::text AS namespace, g.*,
        count(*) OVER (PARTITION BY field)::integer AS "values",
        row_number() OVER (PARTITION BY field ORDER BY count DESC, value)::integer AS place
        FROM (SELECT CASE GROUPING(${columns.join(', ')}) ${names.join(' ')} ELSE '' END AS field,
            coalesce(${columns.map((column) => `${column}::text`).join(', ')}) AS value,
            count(*)::integer AS count
          FROM (SELECT ${columns.join(', ')} FROM "${view}" ${where} LIMIT ${rowsMax}) r
          GROUP BY GROUPING SETS ((), (${columns.join('), (')}))) g) f`;
    },
    columns: 'namespace, field, place, value, count, "values"',
    order: ['namespace', 'field', 'place'],
    integers: { place: valuesMax },
    filters: {
      kind: () => `place <= ${valuesMax}`,
      id: none,
      where: none,
      selector: none,
      awaits: none,
    },
    toItem: ({ field, value, count, values }) =>
      field === ''
        ? { field: null, count, ...(count === rowsMax && { orMore: true }) }
        : { field, value, count, values },
  });
}
