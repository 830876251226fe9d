import type { MigrationInterface, QueryRunner } from 'typeorm';

/** Gives further views only to the roles of `let_read(role)`, and not to every reader of `checkpoint`. */
export class ReadersOfAllViews1790000000151 implements MigrationInterface {
  readonly name = 'ReadersOfAllViews1790000000151';

  async up(runner: QueryRunner): Promise<void> {
    for (const text of [MARK, SHARE_VIEWS, LET_READ, LET_READ_VIEWS]) await runner.query(text);
  }

  async down(): Promise<void> {
    throw new Error('migrations of the read model go forward only');
  }
}

/**
 * A role gets every view while it may read `checkpoint` and use this domain. No `GRANT … ON ALL`
 * includes a domain, and no kind can have this name. Because the mark is a privilege, `DROP OWNED BY`
 * removes it. Default privileges must not set it, and the present readers of `checkpoint` keep all views.
 */
const MARK = `
CREATE DOMAIN "all views" AS boolean;
COMMENT ON DOMAIN "all views" IS 'The privilege USAGE marks the roles of let_read(role)';
REVOKE ALL ON DOMAIN "all views" FROM PUBLIC;
DO $$
DECLARE
  step text;
BEGIN
  FOR step IN
    SELECT text FROM (
      SELECT 1, format('REVOKE ALL ON DOMAIN "all views" FROM %s', a.grantee::regrole)
        FROM pg_type t, aclexplode(t.typacl) a
        WHERE t.oid = '"all views"'::regtype AND a.grantee <> t.typowner
      UNION ALL SELECT 2, format('ALTER DOMAIN "all views" OWNER TO %s', relowner::regrole)
        FROM pg_class WHERE oid = 'checkpoint'::regclass
      UNION ALL SELECT 3, format('GRANT USAGE ON DOMAIN "all views" TO %s', a.grantee::regrole)
        FROM pg_class c, aclexplode(c.relacl) a
        WHERE c.oid = 'checkpoint'::regclass AND a.privilege_type = 'SELECT' AND a.grantee <> 0
    ) steps (place, text) ORDER BY place
  LOOP
    EXECUTE step;
  END LOOP;
END $$`;

const SHARE_VIEWS = `
CREATE OR REPLACE FUNCTION share_views() RETURNS void
LANGUAGE plpgsql VOLATILE AS $$
DECLARE
  share text;
BEGIN
  FOR share IN
    WITH reader AS (
      SELECT r.oid, r.rolname, c.relnamespace, c.relowner
        FROM pg_class c CROSS JOIN aclexplode(c.relacl) a JOIN pg_roles r ON r.oid = a.grantee
        WHERE c.oid = 'checkpoint'::regclass AND a.privilege_type = 'SELECT'
          AND has_type_privilege(r.oid, '"all views"', 'USAGE'))
    SELECT format('GRANT SELECT ON %s TO %I', v.oid::regclass, r.rolname)
      FROM reader r JOIN pg_class v ON v.relnamespace = r.relnamespace AND v.relowner = r.relowner
      WHERE v.relkind = 'v' AND NOT has_table_privilege(r.oid, v.oid, 'SELECT')
    UNION ALL
    SELECT format('GRANT EXECUTE ON FUNCTION %s TO %I', f.oid::regprocedure, r.rolname)
      FROM reader r JOIN pg_proc f ON f.pronamespace = r.relnamespace AND f.proowner = r.relowner
      WHERE (f.proname IN ('wait_for', 'require_history', 'record_as_of') OR EXISTS (
          SELECT FROM pg_class v WHERE v.reltype = f.prorettype AND v.relkind = 'v'
            AND f.proname = v.relname || '_as_of'))
        AND NOT has_function_privilege(r.oid, f.oid, 'EXECUTE')
  LOOP
    EXECUTE share;
  END LOOP;
END $$;
ALTER FUNCTION share_views() SET search_path FROM CURRENT;
COMMENT ON FUNCTION share_views() IS
  'Lets every role of let_read(role) read all views and call their functions'`;

/** The lock keeps a node from creating a view meanwhile, which the role would not get. */
const LET_READ = `
CREATE OR REPLACE FUNCTION let_read(role text) RETURNS void
LANGUAGE plpgsql VOLATILE STRICT AS $$
BEGIN
  LOCK TABLE projection_version IN EXCLUSIVE MODE;
  EXECUTE format('GRANT USAGE ON SCHEMA %I TO %I', current_schema(), role);
  EXECUTE format('GRANT SELECT ON checkpoint TO %I', role);
  EXECUTE format('GRANT USAGE ON DOMAIN "all views" TO %I', role);
  PERFORM share_views();
END $$;
ALTER FUNCTION let_read(text) SET search_path FROM CURRENT`;

const LET_READ_VIEWS = `
CREATE OR REPLACE FUNCTION let_read(role text, views text[]) RETURNS void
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
  IF has_table_privilege(role::name, 'checkpoint'::regclass, 'SELECT')
    AND has_type_privilege(role::name, '"all views"', 'USAGE') THEN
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
  EXECUTE format('REVOKE USAGE ON DOMAIN "all views" FROM %I', role);
  EXECUTE format('GRANT USAGE ON SCHEMA %I TO %I', current_schema(), role);
  EXECUTE format('GRANT SELECT (projection, partition, index, incarnation, log_time, current_at,
    position) ON checkpoint TO %I', role);
  FOR waiter IN SELECT oid FROM pg_proc WHERE pronamespace = home AND proname = 'wait_for' LOOP
    EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO %I', waiter, role);
  END LOOP;
END $$;
ALTER FUNCTION let_read(text, text[]) SET search_path FROM CURRENT`;
