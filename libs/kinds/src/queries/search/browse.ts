import { ALL_NAMESPACES, collectFieldErrors, type FieldError } from '@metad/contract';
import { z } from 'zod';
import {
  awaitableWorkOf,
  AWAITED_WORK,
  columnNameForField,
  selectorFieldOf,
  selectorParameterOf,
  sortParameterOf,
  type AwaitedWork,
  type KindDeclaration,
} from '../../index.js';
import { nonEmptyTextSchema } from '../../rules/fields.js';
import {
  defineDelegatingListQuery,
  defineListQuery,
  type BindSqlParameter,
  type SqlFilter,
  type ListQuery,
  type QueryDefinition,
  type RecordSelection,
} from '../query-definition.js';
import { selectorSchema } from './filter-schemas.js';
import { chooseSortField, sortParamSchema } from './sorting.js';
import { kindParamSchema } from './history-queries.js';
import {
  awaitsSqlCondition,
  LONGEST_WAIT_FIRST,
  WAITING_COLUMNS,
  waitingRowsSql,
  waitingTimeOf,
  waitNeedsHistory,
} from './waiting-records.js';
import { queriesForKind } from '../coded-queries.js';

type Kinds = readonly KindDeclaration[];
type Data = Readonly<Record<string, unknown>>;

/** Selects records of one kind by id prefix, field filters and label selector. */
export interface RecordFilterParams {
  readonly kind: string;
  /** Prefix that the record ids must start with. */
  readonly id?: string | undefined;
  /** Filters, with the same names as the parameters of the kind's list query. */
  readonly where?: Data | undefined;
  readonly selector?: string | undefined;
  /** Selects the records that wait for this work. */
  readonly awaits?: AwaitedWork | undefined;
}

interface Browsing extends RecordFilterParams {
  /** Field to sort by. A leading minus sign reverses the order. */
  readonly sort?: string | undefined;
  /** Field to sort by, omitting the records that lack the field. */
  readonly order?: string | undefined;
  /** True to sort by the waiting time. Needs `awaits`. */
  readonly longestFirst?: boolean | undefined;
}

export const findKindDeclaration = (kinds: Kinds, name: string): KindDeclaration =>
  kinds.find(({ kind }) => kind === name) as KindDeclaration;

/**
 * Returns the list query of a kind. Most list queries return records, but some return parts of
 * records, such as the shards of shard maps.
 */
export const listQueryForKind = (kind: KindDeclaration): ListQuery =>
  queriesForKind(kind).queries.find(({ mode }) => mode === 'list') as ListQuery;

export const recordFilterParamSchemas = (kinds: Kinds) => ({
  kind: kindParamSchema(kinds),
  id: nonEmptyTextSchema.optional(),
  where: z.record(z.string(), z.unknown()).optional(),
  selector: selectorSchema.optional(),
  awaits: z.enum(AWAITED_WORK).optional(),
});

export function validateRecordFilterParams(
  kinds: Kinds,
  { kind: name, where = {}, selector, awaits }: RecordFilterParams,
): FieldError[] {
  const kind = findKindDeclaration(kinds, name);
  const errors = collectFieldErrors(listQueryForKind(kind).params, where, 'where');
  const sort = sortParameterOf(kind);
  if (errors.length === 0 && where[sort] !== undefined) {
    errors.push({ field: `where.${sort}`, reason: 'is not a filter' });
  }
  if (selector !== undefined && selectorFieldOf(kind) === null) {
    errors.push({ field: 'selector', reason: `needs a labels field, which ${name} does not have` });
  }
  if (awaits !== undefined && !awaitableWorkOf(kind).includes(awaits)) {
    const option = awaits === 'cleanup' ? 'finalizers' : 'reconciled';
    errors.push({
      field: 'awaits',
      reason: `needs the option ${option}, which ${name} does not have`,
    });
  }
  return errors;
}

export function addValidationIssues(context: z.RefinementCtx, faults: readonly FieldError[]): void {
  for (const { field, reason } of faults) {
    context.addIssue({ code: 'custom', path: field.split('.'), message: reason });
  }
}

/** Returns the SQL conditions for a selection. */
export function recordFilterSqlConditions(
  kind: KindDeclaration,
  { id = '', where = {}, selector, awaits }: Omit<RecordFilterParams, 'kind'>,
  bind: BindSqlParameter,
): string[] {
  const filters: Readonly<Record<string, SqlFilter>> = listQueryForKind(kind).filters;
  const wanted = [...Object.entries(where), [selectorParameterOf(kind), selector] as const];
  const conditions = wanted.map(([name, value]) =>
    value === undefined ? '' : (filters[name]?.(value as never, bind) ?? ''),
  );
  return [
    ...conditions.filter((condition) => condition !== ''),
    ...(id === '' ? [] : idPrefixConditions(listQueryForKind(kind), id, bind)),
    ...(awaits === undefined ? [] : [awaitsSqlCondition(kind, awaits)]),
  ];
}

/** Returns a selection that includes every record which passes the filter. */
export function recordSelectionOf(
  kind: KindDeclaration,
  { where, selector }: RecordFilterParams,
): RecordSelection {
  const params = { [selectorParameterOf(kind)]: selector, ...where };
  return { kind: kind.kind, selects: listQueryForKind(kind).selects?.(params as never) ?? null };
}

/** The highest code point. Appended to a prefix, it gives an upper bound for a range scan. */
const LAST = '\u{10FFFF}';

/**
 * Converts an id prefix to SQL range conditions on the key columns. For example, `acme/db-` selects
 * the resources of tenant `acme` whose id starts with `db-`.
 */
function idPrefixConditions(
  { order, integers = {} }: ListQuery,
  id: string,
  bind: BindSqlParameter,
): string[] {
  const key = order.slice(1);
  const parts = id.split('/');
  if (parts.length > key.length) return ['false'];
  return parts.map((part, at) => {
    const name = key[at] as string;
    const column = name in integers ? `"${name}"::text COLLATE "C"` : `"${name}"`;
    if (at < parts.length - 1) return `${column} = ${bind(part)}`;
    return `${column} >= ${bind(part)} AND ${column} < ${bind(`${part}${LAST}`)}`;
  });
}

/** Builds the `Browse` query, which lists records of any kind by id prefix and filters. */
export const buildBrowseRecordsQuery = (kinds: Kinds): QueryDefinition =>
  defineDelegatingListQuery<Browsing>({
    name: 'Browse',
    params: z
      .strictObject({
        ...recordFilterParamSchemas(kinds),
        sort: nonEmptyTextSchema.optional(),
        order: nonEmptyTextSchema.optional(),
        longestFirst: z.boolean().optional(),
      })
      .superRefine((given, context) => {
        addValidationIssues(context, validateRecordFilterParams(kinds, given));
        addValidationIssues(context, validateSort(findKindDeclaration(kinds, given.kind), given));
      }),
    choose: ({ kind: name, awaits }, namespace) => {
      const kind = findKindDeclaration(kinds, name);
      return awaits === undefined
        ? browseQueryForKind(kind)
        : browseWaitingRecords(kind, awaits, namespace);
    },
  });

function validateSort(
  kind: KindDeclaration,
  { sort, order, awaits, longestFirst }: Browsing,
): FieldError[] {
  if (longestFirst === true && (awaits === undefined || (sort ?? order) !== undefined)) {
    return [
      { field: 'longestFirst', reason: 'needs awaits, and cannot be combined with sort or order' },
    ];
  }
  if (sort === undefined && order === undefined) return [];
  if (sort !== undefined && order !== undefined) {
    return [{ field: 'order', reason: 'cannot be combined with sort' }];
  }
  const field = sort === undefined ? 'order' : 'sort';
  if (listQueryForKind(kind).sortField === undefined) {
    return [
      { field, reason: 'cannot be used, because the kind has no field with an ordered index' },
    ];
  }
  return collectFieldErrors(sortParamSchema(kind), sort ?? order, field);
}

function browseQueryForKind(kind: KindDeclaration): ListQuery {
  const list = listQueryForKind(kind);
  const toSql = (selection: Omit<RecordFilterParams, 'kind'>, bind: BindSqlParameter): string =>
    recordFilterSqlConditions(kind, selection, bind).join(' AND ');
  return defineListQuery<Browsing>({
    name: 'Browse',
    params: z.never(),
    projection: list.projection,
    dependsOn: (selection) => recordSelectionOf(kind, selection),
    from: list.from as string,
    columns: list.columns,
    integers: { ...list.integers },
    partitionKey: (namespace, { where = {} }) =>
      list.partitionKey?.(namespace, where as never) ?? null,
    order: list.order,
    sortField: ({ where = {}, sort, order, longestFirst }) => {
      if (longestFirst === true) return LONGEST_WAIT_FIRST;
      const field = chooseSortField(kind, where, sort ?? order);
      return field && order !== undefined ? { ...field, mayBeMissing: false } : field;
    },
    filters: {
      kind: () => '',
      id: (id: string, bind) => toSql({ id }, bind),
      where: (where: Data, bind) => toSql({ where }, bind),
      selector: (selector: string, bind) => toSql({ selector }, bind),
      awaits: () => '',
      longestFirst: () => '',
      sort: () => '',
      order: (order: string) => `"${columnNameForField(order.replace(/^-/, ''))}" IS NOT NULL`,
    },
    toItem: (row) => list.toItem(row, {} as never),
  });
}

/** Returns the variant of `Browse` that lists the waiting records with their waiting times. */
function browseWaitingRecords(
  kind: KindDeclaration,
  work: AwaitedWork,
  namespace: string,
): ListQuery {
  const browse = browseQueryForKind(kind);
  return {
    ...browse,
    ...(waitNeedsHistory(kind, work) && { joinedProjection: 'history' }),
    from: (selection: Browsing, bind) => {
      // Filter here as well, so that only selected records count toward the history search's limit.
      const conditions = recordFilterSqlConditions(kind, selection, bind);
      if (namespace !== ALL_NAMESPACES) conditions.push(`namespace = ${bind(namespace)}`);
      const rows = `${browse.from as string} WHERE ${conditions.join(' AND ')}`;
      return waitingRowsSql(kind, work, rows, bind);
    },
    columns: `${browse.columns}, ${WAITING_COLUMNS}`,
    toItem: (row, params) => ({ ...browse.toItem(row, params), waiting: waitingTimeOf(row) }),
  };
}
