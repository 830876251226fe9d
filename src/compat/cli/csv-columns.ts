import type { FieldDeclaration } from '@metad/kinds';

/** A column in a CSV export of release 0.1. */
export interface FirstReleaseColumn {
  readonly title: string;
  /** The field of a nested record, or of a listed item, that the column shows. */
  readonly field: string;
  /** The type that determines how the cell is written. Absent for strings and numbers. */
  readonly type?: FieldDeclaration;
  /** The cell for a missing value. By default the cell is empty. */
  readonly absent?: string;
}

/** The cell that release 0.1 wrote for an empty list or label map. */
export const EMPTY_COLLECTION_CELL = '-';

/** The cell that release 0.1 wrote in the column `kind` for a resource without a type. */
const UNTYPED_RESOURCE_CELL = 'resource';

const column = (title: string, field = title): FirstReleaseColumn => ({ title, field });
const columns = (...titles: string[]): FirstReleaseColumn[] => titles.map((title) => column(title));
const pairs = (title: string): FirstReleaseColumn => ({
  ...column(title),
  type: { type: 'labels' },
});

/** The CSV columns of release 0.1, by the query that lists the rows. */
export const FIRST_RELEASE_CSV_COLUMNS: ReadonlyMap<string, readonly FirstReleaseColumn[]> =
  new Map([
    [
      'ListTenants',
      [
        column('namespace'),
        column('tenant', 'tenantId'),
        ...columns('cell', 'node', 'tier', 'version'),
        pairs('labels'),
      ],
    ],
    [
      'ListResources',
      [
        column('namespace'),
        column('tenant', 'tenantId'),
        column('resource', 'resourceId'),
        column('node'),
        { ...column('kind', 'type'), absent: UNTYPED_RESOURCE_CELL },
        ...columns('owner', 'version'),
        pairs('labels'),
      ],
    ],
    [
      'ListInstances',
      [
        column('service'),
        column('instance', 'instanceId'),
        ...columns('address', 'port', 'zone'),
        { ...column('tags'), type: { type: 'list', max: 64 } },
        column('version'),
      ],
    ],
    ['ListServices', columns('namespace', 'service', 'instances')],
    ['ListShards', [column('map'), column('shard', 'shardId'), ...columns('start', 'end', 'node')]],
    [
      'ListRoutes',
      [
        column('table'),
        column('route', 'routeId'),
        pairs('match'),
        ...columns('targets', 'priority'),
      ],
    ],
  ]);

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
