import type { StoredRecord } from '@metad/eventsourcing';
import type { PartitionId } from '@metad/foundation';
import { KIND_PROJECTIONS } from '@metad/kinds/projections';
import {
  getProjectionDefinition,
  ProjectionVersion,
  upsertStatement,
  type PgDatabase,
  type Row,
} from '@metad/projection';

const batchRows = 2_000;

export interface PlacedRecord {
  readonly partition: PartitionId;
  readonly record: StoredRecord;
}

/**
 * The baseline for a rebuild: builds the same resource rows and writes them with the same upsert
 * into a table with the same indexes, without any other work. Returns the elapsed milliseconds.
 */
export async function bareLoop(
  database: PgDatabase,
  records: Iterable<PlacedRecord>,
): Promise<number> {
  const projection = new KIND_PROJECTIONS[1]();
  const { rows } = await database.run<{ version: number }>({
    text: `SELECT version FROM projection_version WHERE projection = 'resource' AND state = 'live'`,
  });
  const version = new ProjectionVersion(getProjectionDefinition(projection)!, rows[0]!.version);
  const [like] = version.tables;
  await database.run({ text: `CREATE TABLE bare (LIKE ${like!.name} INCLUDING ALL)` });
  const table = { ...like!, name: 'bare' };
  const started = performance.now();
  let batch: { partition: PartitionId; row: Row }[] = [];
  const write = async (): Promise<void> => {
    const written = upsertStatement(table, batch);
    await database.transaction((session) => session.run(written));
    batch = [];
  };
  for (const { partition, record } of records) {
    for (const { rows: made } of projection.rowsOf(record)) {
      for (const row of made) batch.push({ partition, row });
    }
    if (batch.length >= batchRows) await write();
  }
  await write();
  const ms = performance.now() - started;
  await database.run({ text: 'DROP TABLE bare' });
  return ms;
}
