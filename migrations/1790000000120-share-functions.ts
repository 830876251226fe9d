import type { MigrationInterface, QueryRunner } from 'typeorm';

/**
 * Makes `share_views` grant the functions as well, for databases in which PUBLIC may not execute
 * new functions. Only the owner's functions that metad documents or calls from them are granted.
 */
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
        WHERE c.oid = 'checkpoint'::regclass AND a.privilege_type = 'SELECT')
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
  'Lets every role that may read checkpoint read all other views and call their functions'`;

export class ShareFunctions1790000000120 implements MigrationInterface {
  readonly name = 'ShareFunctions1790000000120';

  async up(runner: QueryRunner): Promise<void> {
    await runner.query(SHARE_VIEWS);
  }

  async down(): Promise<void> {
    throw new Error('migrations of the read model go forward only');
  }
}
