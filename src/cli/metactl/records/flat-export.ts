import { isObject } from '@metad/foundation';
import { toNestedRecord, type KindDeclaration } from '@metad/kinds';
import {
  EMPTY_COLLECTION_CELL,
  FIRST_RELEASE_CSV_COLUMNS,
  type FirstReleaseColumn,
} from '../../../compat/cli/csv-columns.js';
import { formatCsvCell } from '../input/csv-cells.js';
import type { OutputTableRow } from '../output/table.js';
import { isFlatForm } from '../session/form.js';
import { stripPluralSuffix } from '../session/kind-declaration-resolver.js';
import type { MetactlSession } from '../session/metactl-session.js';
import { formatRecordLine } from './export-formats.js';
import { buildQueryRequest, fetchQueryPages } from './query-request.js';
import { flattenRecord, resolveListQuery } from './shape.js';

/**
 * Returns the list queries with which release 0.1 exported a kind, or none if that export
 * does not differ from the nested one. For the argument `services`, release 0.1 exported one
 * row per service instead of the instances.
 */
export function flatExportQueries(
  kind: KindDeclaration,
  words: readonly string[],
  format: 'records' | 'csv',
): readonly string[] {
  const names = words.map(stripPluralSuffix);
  if (kind.kind === 'instance' && names.includes('service')) {
    return names.includes('instance') ? ['ListInstances', 'ListServices'] : ['ListServices'];
  }
  const { query } = resolveListQuery(kind);
  return format === 'csv' && FIRST_RELEASE_CSV_COLUMNS.has(query) ? [query] : [];
}

/**
 * Returns true if an export must have release 0.1's form. If the cluster's form is unknown, the
 * first item of the list query `query` decides.
 */
export async function isFlatExport(session: MetactlSession, query: string): Promise<boolean> {
  const isFlat = await isFlatForm(session);
  if (isFlat !== null) return isFlat;
  const { items = [] } = await session.query(query, { params: {}, limit: 1 });
  return items.some((item) => toNestedRecord(item) !== item);
}

/**
 * Exports the results of a list query in release 0.1's format. Yields chunks of text, each
 * with the number of records that it contains.
 */
export async function* exportFlatList(
  session: MetactlSession,
  values: Parameters<typeof buildQueryRequest>[0] & { readonly as?: string },
  query: string,
): AsyncGenerator<{ text: string; records: number }> {
  const columns = values.as === 'csv' ? FIRST_RELEASE_CSV_COLUMNS.get(query) : undefined;
  if (columns !== undefined) {
    session.printer.note(
      'the CSV columns of release 0.1 can omit data; set METAD_FORM=nested for a complete export',
    );
    yield { text: `${columns.map(({ title }) => title).join(',')}\n`, records: 0 };
  }
  for await (const { items } of fetchQueryPages(session, query, buildQueryRequest(values))) {
    const lines = items.map((item) =>
      columns === undefined ? formatRecordLine(item) : formatFlatCsvRow(columns, item),
    );
    yield { text: lines.join(''), records: items.length };
  }
}

/** Formats a listed item as a CSV row with release 0.1's columns. */
function formatFlatCsvRow(columns: readonly FirstReleaseColumn[], item: OutputTableRow): string {
  const row = flattenRecord(item);
  const cells = columns.map(({ field, type, absent }) => {
    const value = row[field] ?? absent;
    const isCollection = isObject(value) || Array.isArray(value);
    const isEmpty = isCollection && Object.keys(value).length === 0;
    return isEmpty ? EMPTY_COLLECTION_CELL : formatCsvCell(type, value);
  });
  return `${cells.join(',')}\n`;
}
