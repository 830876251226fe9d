import type { MigrationInterface, QueryRunner } from 'typeorm';

/** Adds the function with which a view rejects a snapshot from before its table was in use. */
export class SnapshotCheck1790000000150 implements MigrationInterface {
  readonly name = 'SnapshotCheck1790000000150';

  async up(runner: QueryRunner): Promise<void> {
    await runner.query(CHECK_SNAPSHOT);
  }

  async down(): Promise<void> {
    throw new Error('migrations of the read model go forward only');
  }
}

/**
 * PostgreSQL resolves a view with its current catalog, whatever the snapshot. A transaction that is
 * older than a rebuild's switch would therefore read the new table while it was empty or half filled.
 * A query on `pg_depend` does use the snapshot, and so tells whether a view showed the table then.
 *
 * The function is declared IMMUTABLE, so that the planner calls it and leaves it out of the plan. It
 * thus costs nothing at execution, and the nodes of 0.10, which compare plans, accept the view. A cached
 * plan stays right, because the later snapshots of a session are newer, and a switch invalidates it.
 *
 * At READ COMMITTED, a statement takes a new snapshot after it has been planned, and needs no check.
 * PostgreSQL checks the privilege to call a function in a view against the reader of the view.
 */
const CHECK_SNAPSHOT = `
CREATE FUNCTION check_snapshot(shown regclass) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
  IF current_setting('transaction_isolation') IN ('repeatable read', 'serializable') AND NOT EXISTS (
    SELECT FROM pg_depend
    WHERE refclassid = 'pg_class'::regclass AND refobjid = shown AND classid = 'pg_rewrite'::regclass)
  THEN
    RAISE EXCEPTION 'could not serialize access, because the table % came into use after this transaction began', shown
      USING ERRCODE = '40001', HINT = 'Repeat the transaction.';
  END IF;
  RETURN true;
END $$;
GRANT EXECUTE ON FUNCTION check_snapshot(regclass) TO PUBLIC;
COMMENT ON FUNCTION check_snapshot(regclass) IS
  'Raises a serialization failure if the transaction is older than the view that shows this table'`;
