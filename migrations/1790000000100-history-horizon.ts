import type { MigrationInterface, QueryRunner } from 'typeorm';

/** Records from which log index each version of the history table is complete. */
export class HistoryHorizon1790000000100 implements MigrationInterface {
  readonly name = 'HistoryHorizon1790000000100';

  async up(runner: QueryRunner): Promise<void> {
    for (const statement of [COLUMNS, INTERNAL_VIEW, PUBLIC_VIEW]) await runner.query(statement);
  }

  async down(): Promise<void> {
    throw new Error('migrations of the read model go forward only');
  }
}

const COLUMNS = `
ALTER TABLE projection_checkpoint
  ADD COLUMN horizon_index bigint, ADD COLUMN horizon_time bigint, ADD COLUMN trimmed_index bigint;
COMMENT ON COLUMN projection_checkpoint.horizon_index IS
  'The history table may lack the changes up to this log index; null or 0 if it lacks none';
COMMENT ON COLUMN projection_checkpoint.horizon_time IS
  'No change up to horizon_index is later than this time, in ms since the epoch';
COMMENT ON COLUMN projection_checkpoint.trimmed_index IS
  'Up to this log index, the history table holds only HistoryBegins rows'`;

/** No kind or custom projection can have a name that contains two consecutive underscores. */
const INTERNAL_VIEW = `
CREATE VIEW history__horizon AS
  SELECT c.partition, c.horizon_index AS index, to_timestamp(c.horizon_time / 1000.0::float8) AS at
  FROM projection_checkpoint c JOIN projection_version v USING (projection, version)
  WHERE c.projection = 'history' AND v.state = 'live' AND c.horizon_index > 0;
COMMENT ON VIEW history__horizon IS 'The rows of history_horizon, under a name that no kind can have'`;

/** Earlier releases allow a kind named `history-horizon`. The view of such a kind keeps its name. */
const PUBLIC_VIEW = `
DO $$ BEGIN
  IF to_regclass('history_horizon') IS NULL THEN
    CREATE VIEW history_horizon AS SELECT partition, index, at FROM history__horizon;
    COMMENT ON VIEW history_horizon IS 'One row for each partition whose history is incomplete';
    COMMENT ON COLUMN history_horizon.index IS 'The changes after this log index are complete';
    COMMENT ON COLUMN history_horizon.at IS 'The earliest time for which the history can answer';
  END IF;
  PERFORM share_views();
END $$`;
