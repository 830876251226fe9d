import type { MigrationInterface, QueryRunner } from 'typeorm';

/** Makes `standing` tell a list whether its tables show only whole transactions. */
export class WholeLists1790000000141 implements MigrationInterface {
  readonly name = 'WholeLists1790000000141';

  async up(runner: QueryRunner): Promise<void> {
    await runner.query(STANDING);
  }

  async down(): Promise<void> {
    throw new Error('migrations of the read model go forward only');
  }
}

/**
 * Every list calls `standing`, which already reads the rows that hold the marks, so no list needs a
 * call of `is_whole` for one view. Earlier releases ignore whatever follows a second colon.
 */
const STANDING = `
CREATE OR REPLACE FUNCTION standing(of text) RETURNS text
LANGUAGE plpgsql STABLE PARALLEL SAFE AS $$
BEGIN
  RETURN (SELECT v.version || ':' ||
      string_agg(c.incarnation || '.' || c.partition || '.' || c.index, ',') ||
      CASE WHEN bool_and(c.is_whole OR c.index = 0) THEN '' ELSE ':torn' END
    FROM projection_checkpoint c JOIN projection_version v USING (projection, version)
    WHERE v.projection = standing.of AND v.state = 'live' GROUP BY v.version);
END $$;
ALTER FUNCTION standing(text) SET search_path FROM CURRENT;
COMMENT ON FUNCTION standing(text) IS
  'version:incarnation.partition.index,… of a projection''s live tables, and :torn unless they are whole'`;
