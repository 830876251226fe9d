import type { MigrationInterface, QueryRunner } from 'typeorm';

/** Adds what the nodes and the function `is_whole` need to show only whole transactions. */
export class WholeReads1790000000105 implements MigrationInterface {
  readonly name = 'WholeReads1790000000105';

  async up(runner: QueryRunner): Promise<void> {
    await runner.query(
      'ALTER TABLE projection_checkpoint ADD COLUMN is_whole boolean NOT NULL DEFAULT false',
    );
    await runner.query('ALTER TABLE schema_node ADD COLUMN linked_at timestamptz');
    await runner.query(IS_WHOLE);
  }

  async down(): Promise<void> {
    throw new Error('migrations of the read model go forward only');
  }
}

/**
 * `is_whole` is STABLE, so it sees the same snapshot as the statement that calls it. It runs with its
 * owner's rights, because readers may not select from the bookkeeping tables. A view has the name of
 * its projection, or of one of that projection's tables. SQLSTATE 42P01 is `undefined_table`.
 */
const IS_WHOLE = `
CREATE FUNCTION is_whole(VARIADIC views text[]) RETURNS boolean
LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE SECURITY DEFINER AS $$
DECLARE
  wanted text;
  projected text;
  projections text[] := '{}';
BEGIN
  FOREACH wanted IN ARRAY views LOOP
    SELECT v.projection INTO projected FROM projection_version v
      WHERE v.state = 'live' AND v.projection = CASE wanted WHEN 'change' THEN 'history' ELSE wanted END;
    IF NOT FOUND THEN
      SELECT v.projection INTO projected FROM projection_version v
        WHERE v.state = 'live'
          AND v.shape::jsonb @> jsonb_build_array(jsonb_build_object('name', wanted));
    END IF;
    IF NOT FOUND THEN
      RAISE EXCEPTION 'no projection has a view called %', wanted USING ERRCODE = '42P01';
    END IF;
    projections := projections || projected;
  END LOOP;
  RETURN (SELECT coalesce(bool_and(p.is_whole), true) FROM (
    SELECT bool_and(coalesce(c.is_whole OR c.index = 0, false))
        AND min(c.index) = max(c.index) AND min(c.incarnation) = max(c.incarnation) AS is_whole
      FROM projection_version v LEFT JOIN projection_checkpoint c USING (projection, version)
      WHERE v.state = 'live' AND v.projection = ANY (projections) GROUP BY c.partition) p);
END $$;
DO $$ BEGIN
  EXECUTE format('ALTER FUNCTION is_whole(text[]) SET search_path = %I, pg_temp', current_schema());
END $$;
GRANT EXECUTE ON FUNCTION is_whole(text[]) TO PUBLIC;
COMMENT ON FUNCTION is_whole(text[]) IS
  'True if the calling statement sees every transaction in these views completely or not at all'`;
