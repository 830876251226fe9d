import type { MigrationInterface, QueryRunner } from 'typeorm';

/** Makes `is_whole` return false for a view that was replaced after the caller's snapshot. */
export class ReplacedViews1790000000140 implements MigrationInterface {
  readonly name = 'ReplacedViews1790000000140';

  async up(runner: QueryRunner): Promise<void> {
    await runner.query(IS_WHOLE);
  }

  async down(): Promise<void> {
    throw new Error('migrations of the read model go forward only');
  }
}

/**
 * PostgreSQL resolves a view with its current catalog, whatever the snapshot. An old snapshot may
 * therefore read a table that was still being built then, while it sees the checkpoints of the
 * replaced table. `is_whole` excludes that in two steps:
 *
 * 1. It locks the view until the transaction ends, so that its answer holds for later statements. A
 *    STABLE function may not run LOCK, so it names the view in an unused WITH query. That query is
 *    never planned, and so needs no privilege on the view. A parallel worker would release the lock.
 * 2. It reads the view's rule with the caller's snapshot. The view has been replaced since if that
 *    row is missing, or if the transaction in its `xmax` has committed. `xmax` has only 32 bits, so
 *    it stands for the nearest full transaction ID.
 *
 * All views of a projection are replaced together. If a projection's name is not that of a view,
 * the view of its first table stands for them.
 */
const IS_WHOLE = `
CREATE OR REPLACE FUNCTION is_whole(VARIADIC views text[]) RETURNS boolean
LANGUAGE plpgsql STABLE STRICT PARALLEL RESTRICTED SECURITY DEFINER AS $$
DECLARE
  wanted text;
  live record;
  shown regclass;
  projections text[] := '{}';
  is_replaced boolean := false;
  middle bigint := txid_snapshot_xmax(txid_current_snapshot());
BEGIN
  FOREACH wanted IN ARRAY views LOOP
    SELECT v.projection, v.shape INTO live FROM projection_version v
      WHERE v.state = 'live' AND v.projection = CASE wanted WHEN 'change' THEN 'history' ELSE wanted END;
    IF NOT FOUND THEN
      SELECT v.projection, v.shape INTO live FROM projection_version v
        WHERE v.state = 'live'
          AND v.shape::jsonb @> jsonb_build_array(jsonb_build_object('name', wanted));
    END IF;
    IF NOT FOUND THEN
      RAISE EXCEPTION 'no projection has a view called %', wanted USING ERRCODE = '42P01';
    END IF;
    projections := projections || live.projection;
    shown := coalesce(to_regclass(format('%I.%I', current_schema(), wanted)),
      to_regclass(quote_ident(current_schema()) || '.' || quote_ident(live.shape::jsonb #>> '{0,name}')));
    IF shown IS NOT NULL THEN
      EXECUTE format('WITH unused AS (SELECT FROM %s) SELECT', shown);
    END IF;
    PERFORM FROM pg_rewrite r WHERE r.ev_class = shown AND r.rulename = '_RETURN'
      AND CASE r.xmax::text WHEN '0' THEN true ELSE 'committed' IS DISTINCT FROM txid_status(
        middle - 2147483648 + ((r.xmax::text::bigint - middle + 2147483648) & 4294967295)) END;
    is_replaced := is_replaced OR NOT FOUND;
  END LOOP;
  RETURN NOT is_replaced AND (SELECT coalesce(bool_and(p.is_whole), true) FROM (
    SELECT bool_and(coalesce(c.is_whole OR c.index = 0, false))
        AND min(c.index) = max(c.index) AND min(c.incarnation) = max(c.incarnation) AS is_whole
      FROM projection_version v LEFT JOIN projection_checkpoint c USING (projection, version)
      WHERE v.state = 'live' AND v.projection = ANY (projections) GROUP BY c.partition) p);
END $$;
DO $$ BEGIN
  EXECUTE format('ALTER FUNCTION is_whole(text[]) SET search_path = %I, pg_temp', current_schema());
END $$`;
