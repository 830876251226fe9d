import type { MigrationInterface, QueryRunner } from 'typeorm';

/**
 * Adds the table that lists the erasures which the projections have seen. No kind or custom
 * projection can have the table's name, because the name contains two consecutive underscores.
 */
export class Erasure1790000000031 implements MigrationInterface {
  readonly name = 'Erasure1790000000031';

  async up(runner: QueryRunner): Promise<void> {
    for (const statement of [TABLE, ...COMMENTS]) await runner.query(statement);
  }

  async down(): Promise<void> {
    throw new Error('migrations of the read model go forward only');
  }
}

const TABLE = `
CREATE TABLE erasure__log (
  incarnation text NOT NULL,
  partition integer NOT NULL,
  index bigint NOT NULL,
  kind text,
  namespace text,
  record_key text,
  PRIMARY KEY (incarnation, partition, index)
);
CREATE INDEX erasure__log_pending ON erasure__log (partition, index) WHERE namespace IS NOT NULL`;

const COMMENTS = [
  `COMMENT ON TABLE erasure__log IS 'The erase entries of the log that the projections have seen'`,
  `COMMENT ON COLUMN erasure__log.kind IS 'The erased kind; null if all kinds were erased'`,
  `COMMENT ON COLUMN erasure__log.namespace IS
    'Set to null, as is record_key, when the copies of the history have been erased'`,
  `COMMENT ON COLUMN erasure__log.record_key IS 'The erased record; null for a whole namespace'`,
];
