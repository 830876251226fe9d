import type { StoredRecord } from '@metad/eventsourcing';
import type { ProjectionDefinition } from '../handler/projection-handler.js';
import {
  derivedColumnSql,
  hasColumn,
  type ColumnValue,
  type ProjectionTableDefinition,
} from '../table/table-shape.js';

/** A column whose values in the old table may differ from those that the new declaration gives. */
interface ChangedColumn {
  readonly name: string;
  readonly at: number;
  /** The column's position in the old table, or null if the old table lacks the column. */
  readonly oldAt: number | null;
  readonly missing: ColumnValue;
}

/**
 * A projection's new table declaration, for which tables have not been built yet. Until they are,
 * the projection keeps updating its old tables. It stops at the first record that has a value which
 * the old tables cannot show. Queries then return stale results instead of wrong ones.
 */
export class PendingTableChange {
  private readonly changed = new Map<ProjectionTableDefinition, readonly ChangedColumn[]>();

  constructor(
    private readonly definition: ProjectionDefinition,
    private readonly present: Pick<ProjectionDefinition, 'tables' | 'handler'>,
  ) {
    for (const shape of definition.tables) {
      const held = present.tables.find(({ name }) => name === shape.name)?.columns ?? [];
      const changed = shape.columns.flatMap((column, at): ChangedColumn[] => {
        const { name, past, isLong, missing = null } = column;
        if (derivedColumnSql(held, column) !== null && !hasColumn(held, column)) return [];
        if (!hasColumn(held, column)) return [{ name, at, oldAt: null, missing }];
        const oldAt = held.findIndex((old) => old.name === name);
        // The expression `past` contains the column's defaults.
        const isSame = held[oldAt]?.past === past && held[oldAt]?.isLong === isLong;
        return isSame ? [] : [{ name, at, oldAt, missing }];
      });
      this.changed.set(shape, changed);
    }
  }

  /**
   * Returns the name of a new or changed column for which the record has a value that the old
   * tables cannot store. Returns null if the record fits the old tables.
   */
  columnFor(record: StoredRecord | null): string | null {
    if (record === null) return null;
    const oldTables = this.present.handler.rowsOf?.(record) ?? [];
    for (const { table, rows } of this.definition.handler.rowsOf?.(record) ?? []) {
      const oldRows = oldTables.find((old) => old.table.name === table.name)?.rows ?? [];
      for (const { name, at, oldAt, missing } of this.changed.get(table) ?? []) {
        const shown = (row: number) => (oldAt === null ? missing : (oldRows[row]?.[oldAt] ?? null));
        if (rows.some((row, place) => (row[at] ?? null) !== shown(place))) return name;
      }
    }
    return null;
  }
}
