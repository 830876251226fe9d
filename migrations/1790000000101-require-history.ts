import type { MigrationInterface, QueryRunner } from 'typeorm';

/** Adds the check with which the `_as_of` functions reject a time or a kind without history. */
export class RequireHistory1790000000101 implements MigrationInterface {
  readonly name = 'RequireHistory1790000000101';

  async up(runner: QueryRunner): Promise<void> {
    await runner.query(REQUIRE_HISTORY);
  }

  async down(): Promise<void> {
    throw new Error('migrations of the read model go forward only');
  }
}

/**
 * `require_history` is STABLE, so it sees the same snapshot as the statement that calls it. It runs
 * with its owner's rights, because a role that may read only `change` can call `record_as_of`. The
 * table definition of a kind without history says so in `recordsOf`. SQLSTATE 55000 is
 * `object_not_in_prerequisite_state`.
 */
const REQUIRE_HISTORY = `
CREATE FUNCTION require_history(kind text, at timestamptz) RETURNS boolean
LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER AS $$
DECLARE
  horizon timestamptz := (SELECT max(h.at) FROM history__horizon h);
BEGIN
  IF EXISTS (SELECT FROM projection_version v
      WHERE v.projection = replace($1, '-', '_') AND v.state IN ('live', 'building')
        AND v.shape::jsonb @> '[{"recordsOf": {"hasNoHistory": true}}]') THEN
    RAISE EXCEPTION 'kind % keeps no history, because it is declared with history: false', $1
      USING ERRCODE = '55000';
  END IF;
  IF $2 < horizon THEN
    RAISE EXCEPTION 'POSITION_COMPACTED: the history before % has been removed', horizon
      USING ERRCODE = '55000', HINT = 'The view history_horizon shows where the history begins.';
  END IF;
  RETURN true;
END $$;
DO $$ BEGIN
  EXECUTE format('ALTER FUNCTION require_history(text, timestamptz) SET search_path = %I, pg_temp',
    current_schema());
END $$;
COMMENT ON FUNCTION require_history(text, timestamptz) IS
  'Raises an error unless the history can show the records of a kind at a time'`;
