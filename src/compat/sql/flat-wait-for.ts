/**
 * The statement that adapts `wait_for` and the `checkpoint` view to release 0.1. Afterwards
 * `wait_for` also accepts positions of the form `m1.x.1.5,m1.x.2.7`, and `checkpoint` also lists
 * the projection `instance` under the name `service_instance`. Running it again has no effect.
 *
 * These changes are not a schema migration, because nodes whose role does not own the schema cannot
 * run migrations, and clusters in the nested form do not need the changes.
 */
export const FLAT_WAIT_FOR = `DO $flat$ BEGIN
  IF to_regprocedure('wait_for_compact(text, interval, text)') IS NOT NULL THEN RETURN; END IF;
  ALTER FUNCTION wait_for(text, interval, text) RENAME TO wait_for_compact;
  CREATE FUNCTION wait_for(pos text, timeout interval DEFAULT '5 seconds', of text DEFAULT NULL)
  RETURNS boolean LANGUAGE sql VOLATILE SET search_path FROM CURRENT AS $body$
    SELECT wait_for_compact(replace(pos, ',m1.' || split_part(pos, '.', 2) || '.', ','), timeout, of)
  $body$;
  COMMENT ON FUNCTION wait_for(text, interval, text) IS
    'Waits until the views have reached a position; returns false after the timeout';
  EXECUTE format($view$CREATE OR REPLACE VIEW checkpoint AS WITH live AS NOT MATERIALIZED (%s)
    SELECT * FROM live
    UNION ALL SELECT 'service_instance', version, partition, index, term, incarnation, log_time,
      digest, row_count, updated_at, current_at, position FROM live WHERE projection = 'instance'
    $view$, rtrim(pg_get_viewdef('checkpoint'), ';'));
END $flat$`;
