/** The cell that release 0.1 wrote for an empty list or label map. */
const EMPTY_COLLECTION_CELL = '-';

/** The cell that release 0.1 wrote in the column `kind` for a resource without a type. */
const UNTYPED_RESOURCE_CELL = 'resource';

/** Returns true if a cell stands for a missing value under release 0.1's column name. */
export function isPlaceholderCell(header: readonly string[], index: number, cell: string): boolean {
  if (cell === UNTYPED_RESOURCE_CELL)
    return header[index] === 'kind' && header.includes('resource');
  return cell === EMPTY_COLLECTION_CELL && header[index] === 'labels' && header.includes('tenant');
}

/** Release 0.1's column names that a CSV import accepts, with their fields, by kind. */
export const COLUMN_ALIASES: ReadonlyMap<string, Readonly<Record<string, string>>> = new Map([
  ['tenant', { tenant: 'tenantId' }],
  ['resource', { tenant: 'tenantId', resource: 'resourceId', kind: 'type' }],
  ['instance', { instance: 'instanceId' }],
  ['routing-table', { route: 'routeId' }],
]);
