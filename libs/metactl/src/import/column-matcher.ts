/** The rows and the header of a CSV file or a worksheet, and the fields that its columns supply. */
import { UsageError } from '@metad/terminal/errors.js';

/** Maximum number of columns, which is also the limit of Excel. */
export const columnsMax = 16_384;
/** Number of non-empty rows at the start of a file among which the header is searched. */
export const headerRowsMax = 20;

export interface TableRow {
  /** Line of the file, or row of the worksheet, on which the row begins. */
  readonly line: number;
  /** The original text of the row, from which its command id is derived. */
  readonly text: string;
  readonly cells: readonly string[];
  /** Why the row cannot be read. */
  readonly fault?: string;
  /** Why single cells cannot be read, by column index. They matter only in columns that are used. */
  readonly cellFaults?: ReadonlyMap<number, string>;
}

/** A table whose header has been found. `rows` yields the rows below the header. */
export interface Table {
  readonly header: TableRow;
  readonly rows: AsyncIterable<TableRow> | Iterable<TableRow>;
  /** The column separator, or null for a worksheet. */
  readonly separator: string | null;
}

export const isBlank = (cells: readonly string[]): boolean =>
  cells.every((cell) => cell.trim() === '');

/** Reduces a name so that `Tenant ID`, `tenant_id` and `tenantId` are equal. */
const looseName = (name: string): string =>
  name
    .normalize('NFKC')
    .toLowerCase()
    .replace(/[\s_\-\u200B]/g, '');

/** Returns the indexes of the names that equal `wanted`, or else of those that match it loosely. */
function indexesOf(names: readonly string[], wanted: string): number[] {
  const loose = looseName(wanted);
  const similar = names.flatMap((name, at) => (looseName(name) === loose ? [at] : []));
  return similar.length > 1 && names.includes(wanted)
    ? similar.filter((at) => names[at]?.trim() === wanted.trim())
    : similar;
}

/** Columns that `metactl export` writes beside the fields. The first two are in every export. */
const EXPORT_COLUMNS = ['namespace', 'version', 'owner', 'updatedAt', 'ownedUntil'];

/** Returns the indexes of an export's own columns. The map is empty for any other header. */
function findExportColumns(cells: readonly string[]): Map<string, number> {
  const found = new Map(
    EXPORT_COLUMNS.flatMap((name) => indexesOf(cells, name).map((at) => [name, at] as const)),
  );
  return found.has('namespace') && found.has('version') ? found : new Map<string, number>();
}

interface ColumnRules {
  /** Maps fields to column names. If it is empty, each column supplies the field of its name. */
  readonly columns: Readonly<Record<string, string>>;
  /** Fields that the command takes, or null if they are unknown. */
  readonly fields: readonly string[] | null;
  /** Maps other accepted column names to their fields. */
  readonly aliases?: Readonly<Record<string, string>> | undefined;
  /** True if a row of data may have secret values. */
  readonly hasSecrets?: boolean;
}

/** Recognizes the header of a table and assigns its columns to fields. */
export class ColumnMatcher {
  /** True if no columns were given, so that every column must supply a field. */
  readonly usesAllColumns: boolean;

  constructor(private readonly rules: ColumnRules) {
    this.usesAllColumns = Object.keys(rules.columns).length === 0;
  }

  /** Returns the number of cells that name a wanted column. The header has the highest score. */
  score(cells: readonly string[]): number {
    const { columns, fields } = this.rules;
    if (!this.usesAllColumns)
      return Object.values(columns).filter((name) => indexesOf(cells, name).length > 0).length;
    if (fields === null) return cells.filter((cell) => /^[\w.-]+$/.test(cell.trim())).length;
    return cells.filter((cell) => this.fieldOf(cell) !== null).length;
  }

  /** Returns true if the cells are certainly the header, so that no later row needs to be read. */
  isHeader(cells: readonly string[]): boolean {
    if (!this.usesAllColumns) return this.score(cells) === Object.keys(this.rules.columns).length;
    return this.score(cells) >= 2;
  }

  /** Returns the column index of each field. Throws if a column is missing, unknown or repeated. */
  match({ cells, line }: TableRow): Map<string, number> {
    // The errors below list the cells, which are data if the file has no header.
    if (this.rules.hasSecrets === true && this.score(cells) === 0) {
      throw new UsageError(
        `line ${line} names none of the expected columns; add a header, or choose the columns with --column field=column`,
      );
    }
    const found = this.usesAllColumns ? this.matchAll(cells) : this.matchGiven(cells);
    for (const [field, [first = 0, second]] of found) {
      if (second === undefined) continue;
      throw new UsageError(
        `line ${line}: the column ${cells[first]?.trim()} appears twice (columns ${first + 1} and ${second + 1}), so the value of ${field} is ambiguous; rename or remove one`,
      );
    }
    return new Map([...found].map(([field, [index = 0]]) => [field, index]));
  }

  /** Returns the indexes of an export's own columns, unless the columns were given explicitly. */
  exportColumns(cells: readonly string[]): ReadonlyMap<string, number> {
    const found = this.usesAllColumns ? [...findExportColumns(cells)] : [];
    return new Map(found.filter(([name]) => this.rules.fields?.includes(name) !== true));
  }

  private matchGiven(cells: readonly string[]): Map<string, number[]> {
    const given = Object.entries(this.rules.columns);
    const found = new Map(given.map(([field, name]) => [field, indexesOf(cells, name)]));
    const missing = given.filter(([field]) => found.get(field)?.length === 0);
    if (missing.length === 0) return found;
    throw new UsageError(
      `the file has no column ${missing.map(([, name]) => name).join(', ')}; its columns are ${listNames(cells)}`,
    );
  }

  private matchAll(cells: readonly string[]): Map<string, number[]> {
    const found = new Map<string, number[]>();
    const unknown: string[] = [];
    const exported = new Set(this.exportColumns(cells).values());
    for (const [at, cell] of cells.entries()) {
      if (cell.trim() === '' || exported.has(at)) continue;
      const field = this.fieldOf(cell);
      if (field !== null) found.set(field, [...(found.get(field) ?? []).slice(0, 1), at]);
      else unknown.push(cell);
    }
    if (unknown.length === 0 && found.size > 0) return found;
    const known = this.rules.fields === null ? '' : ` (${this.rules.fields.join(', ')})`;
    throw new UsageError(
      `no field${known} matches the column ${listNames(unknown.length > 0 ? unknown : cells)}; ` +
        'correct the header, or choose the columns with --column field=column',
    );
  }

  /** Returns the field that a column name denotes, such as `labels.zone` for `Labels.zone`. */
  private fieldOf(cell: string): string | null {
    const { fields, aliases = {} } = this.rules;
    const name = cell.trim();
    if (fields === null) return name;
    const [first = '', ...nested] = name.split('.');
    const [index, other] = indexesOf(fields, first);
    if (index === undefined) return Object.hasOwn(aliases, name) ? (aliases[name] ?? null) : null;
    return other !== undefined ? null : [fields[index], ...nested].join('.');
  }
}

function listNames(names: readonly string[]): string {
  const text = names.join(', ');
  return text.length > 1_000 ? `${text.slice(0, 1_000)}...` : text;
}

/** Returns the first candidate that is certainly the header, or else the one with the best score. */
export function chooseHeader<T extends { readonly cells: readonly string[] }>(
  candidates: readonly T[],
  matcher: ColumnMatcher,
): T | undefined {
  const certain = candidates.find(({ cells }) => matcher.isHeader(cells));
  if (certain !== undefined) return certain;
  const scores = candidates.map(({ cells }) => matcher.score(cells));
  return candidates[scores.indexOf(Math.max(...scores))];
}
