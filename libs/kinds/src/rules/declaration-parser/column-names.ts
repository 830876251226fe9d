import type { FieldError } from '@metad/contract';
import type { KindDeclaration } from '../../declaration.js';
import { viewColumns } from '../../presentation/columns.js';
import { DECLARATION_LIMITS } from './declaration-limits.js';

/** Maximum length of a column name. PostgreSQL truncates longer identifiers. */
const columnNameBytesMax = 63;
const { columnsMax } = DECLARATION_LIMITS;

/**
 * The columns of record metadata that a name with underscores, or a path, could produce. They are
 * reserved in every kind, because a kind may gain an owner or a time to live later.
 */
const RESERVED_COLUMNS = ['created_at', 'updated_at', 'owned_until', 'expires_at', 'ttl_ms'];

/** Checks that the fields and the indexed paths of a kind get distinct, valid SQL column names. */
export function columnNameErrors(kind: KindDeclaration): FieldError[] {
  const columns: readonly { name: string; field?: string }[] = viewColumns(kind);
  if (columns.length > columnsMax) {
    const reason = `name so many nested fields that the table would have more than ${columnsMax} columns`;
    return [{ field: 'indexes', reason }];
  }
  const owners = new Map<string, string>();
  const errors: FieldError[] = [];
  for (const { name, field } of columns) {
    if (field === undefined || field === 'ttlMs') continue;
    const owner = RESERVED_COLUMNS.includes(name) ? 'metad itself' : owners.get(name);
    owners.set(name, field);
    const problem =
      owner !== undefined
        ? `which ${owner} already uses`
        : name.length > columnNameBytesMax
          ? `which is longer than ${columnNameBytesMax} characters`
          : null;
    if (problem === null) continue;
    errors.push({
      field: declarationPathOf(kind, field),
      reason: `${field} needs the SQL column ${name}, ${problem}`,
    });
  }
  return errors;
}

function declarationPathOf({ key }: KindDeclaration, path: string): string {
  if (key.includes(path)) return `key.${key.indexOf(path)}`;
  return `fields.${path.replaceAll('.', '.fields.')}`;
}
