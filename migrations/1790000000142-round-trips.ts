import type { MigrationInterface, QueryRunner } from 'typeorm';

/** Lets each node publish its distance from the database with its heartbeat. */
export class RoundTrips1790000000142 implements MigrationInterface {
  readonly name = 'RoundTrips1790000000142';

  async up(runner: QueryRunner): Promise<void> {
    await runner.query(COLUMNS);
  }

  async down(): Promise<void> {
    throw new Error('migrations of the read model go forward only');
  }
}

const COLUMNS = `
ALTER TABLE schema_node ADD COLUMN round_trip_ms integer, ADD COLUMN measured_at timestamptz;
COMMENT ON COLUMN schema_node.round_trip_ms IS
  'The time that a short statement takes for the node; null while it cannot take over work';
COMMENT ON COLUMN schema_node.measured_at IS
  'When round_trip_ms was written; before seen_at if the node now runs an earlier release'`;
