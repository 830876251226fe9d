import type { StoredRecord } from '@metad/eventsourcing';
import type { ProjectionDefinition } from '../handler/projection-handler.js';
import type { TableShape } from '../table/table-shape.js';

interface MissingColumn {
  readonly name: string;
  readonly at: number;
  readonly missing: string | null;
}

/**
 * A changed table declaration for which new tables have not been built yet. Meanwhile the old
 * tables are still updated, until a record needs a column that they lack. Updates stop at that
 * record, so that queries return correct, though older, results.
 */
export class PendingTableDeclaration {
  private readonly lacking = new Map<TableShape, readonly MissingColumn[]>();

  constructor(
    private readonly definition: ProjectionDefinition,
    present: Pick<ProjectionDefinition, 'tables'>,
  ) {
    for (const shape of definition.tables) {
      const held = present.tables.find(({ name }) => name === shape.name)?.columns ?? [];
      const lacking = shape.columns.flatMap(({ name, type, missing = null }, at) =>
        held.some((column) => column.name === name && column.type === type)
          ? []
          : [{ name, at, missing }],
      );
      this.lacking.set(shape, lacking);
    }
  }

  /** Returns a column that the record needs and the old tables lack, or null if there is none. */
  columnFor(record: StoredRecord | null): string | null {
    const made = (record && this.definition.handler.rowsOf?.(record)) ?? [];
    for (const { table, rows } of made) {
      for (const { name, at, missing } of this.lacking.get(table) ?? []) {
        if (rows.some((row) => (row[at] ?? null) !== missing)) return name;
      }
    }
    return null;
  }
}
