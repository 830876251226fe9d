import type { MigrationInterface, QueryRunner } from 'typeorm';

/** Adds the form of `let_read` that takes a list of views. */
export class LetReadViews1790000000130 implements MigrationInterface {
  readonly name = 'LetReadViews1790000000130';

  async up(runner: QueryRunner): Promise<void> {
    await runner.query(LET_READ_VIEWS);
  }

  async down(): Promise<void> {
    throw new Error('migrations of the read model go forward only');
  }
}

/**
 * `share_views` gives every view to the roles that may read the whole view `checkpoint`. This
 * function therefore grants only columns of `checkpoint`, which is enough for `wait_for`. The lock
 * keeps a node from recreating a view meanwhile, which would lose the new privilege.
 */
const LET_READ_VIEWS = `
CREATE FUNCTION let_read(role text, views text[]) RETURNS void
LANGUAGE plpgsql VOLATILE AS $$
DECLARE
  home oid := (SELECT relnamespace FROM pg_class WHERE oid = 'checkpoint'::regclass);
  wanted text;
  waiter regprocedure;
BEGIN
  IF role IS NULL OR coalesce(cardinality(views), 0) = 0 THEN
    RAISE EXCEPTION 'let_read needs a role and at least one view'
      USING ERRCODE = 'invalid_parameter_value';
  END IF;
  LOCK TABLE projection_version IN EXCLUSIVE MODE;
  IF has_table_privilege(role::name, 'checkpoint'::regclass, 'SELECT') THEN
    RAISE EXCEPTION 'role % may already read all views, so a list would not limit it', role
      USING ERRCODE = 'object_not_in_prerequisite_state',
        HINT = 'Use a new role, or revoke the privileges of this one first.';
  END IF;
  FOREACH wanted IN ARRAY views LOOP
    IF NOT EXISTS (SELECT FROM pg_class
        WHERE relnamespace = home AND relname = wanted AND relkind = 'v') THEN
      RAISE EXCEPTION 'schema % has no view called %', current_schema(), wanted
        USING ERRCODE = 'undefined_table';
    END IF;
    CONTINUE WHEN wanted = 'checkpoint';
    EXECUTE format('GRANT SELECT ON %I.%I TO %I', current_schema(), wanted, role);
  END LOOP;
  EXECUTE format('GRANT USAGE ON SCHEMA %I TO %I', current_schema(), role);
  EXECUTE format('GRANT SELECT (projection, partition, index, incarnation, log_time, current_at,
    position) ON checkpoint TO %I', role);
  FOR waiter IN SELECT oid FROM pg_proc WHERE pronamespace = home AND proname = 'wait_for' LOOP
    EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO %I', waiter, role);
  END LOOP;
END $$;
ALTER FUNCTION let_read(text, text[]) SET search_path FROM CURRENT;
COMMENT ON FUNCTION let_read(text, text[]) IS
  'Lets a role read the listed views and call wait_for; it gains no other view later'`;
